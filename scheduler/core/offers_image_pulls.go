package core

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// PullImage requests a task that only makes an agent's Docker engine pull an image. The Docker containerizer pulls for
// nothing but tasks, and a task needs an offer. Core does not record the task: the driver waits for its end, and the
// next leader kills it as a stray.
type PullImage struct{ Task, Agent, Job, Image string }

func (PullImage) isInput() {}

// PullOfferTimeout is how long a PullImage waits for an offer, in ms.
const PullOfferTimeout = 60_000

type pendingPull struct {
	PullImage
	role     string // of its job
	deadline int64  // Unix ms
}

func (o *offers) enqueuePull(p PullImage) {
	pull := pendingPull{PullImage: p, deadline: o.now + PullOfferTimeout}
	if j := o.jobByKey[p.Job]; j != nil {
		pull.role = j.role()
	}
	o.pulls = append(o.pulls, pull)
	o.placer.WantsOffers = true
}

// launchPulls launches the pulls whose agents have made offers, and drops those that have timed out.
func (o *offers) launchPulls() {
	o.pulls = slices.DeleteFunc(o.pulls, func(p pendingPull) bool {
		if o.checkDue(p.deadline) {
			return true
		}
		need := o.cfg.Overhead // for the task, and again for its executor
		ids := o.placer.Take(p.Agent, p.role, need.Plus(need))
		if ids != nil {
			o.call(Accept{Agent: p.Agent, Offers: ids, Launches: []Launch{{
				Task: p.Task, Name: "image pull", Needs: need, Docker: true, PullOnly: true,
				Spec: &api.Spec{Job: p.Job, Image: p.Image},
			}}})
		}
		return ids != nil
	})
}
