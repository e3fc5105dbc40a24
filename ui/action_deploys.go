package ui

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
)

func (s *Server) addDeployActions() {
	s.addActions(deployRoute,
		steerAction(&action{name: "pause", operation: "pause-deploy", label: "Pause",
			explain: "Replacements in progress finish, and no other instance is replaced until somebody resumes " +
				"the deploy."},
			"Paused", (*client.Client).PauseDeploy),
		steerAction(&action{name: "resume", operation: "resume-deploy", label: "Resume",
			explain: "Continues the deploy. If failures have paused it, they no longer count."},
			"Resumed", (*client.Client).ResumeDeploy),
		promoteAction(),
		steerAction(&action{name: "cancel", operation: "cancel-deploy", label: "Cancel and roll back", danger: true,
			explain: "Ends the deploy. Instances return to the last deploy that succeeded, if there is one. " +
				"A rollback only stops."},
			"Cancelled", (*client.Client).CancelDeploy),
	)
	s.addActions(deployGroupRoute, cancelDeployGroupAction())
}

// deployBasis is the basis of an action on the deploy in the path. Its progress is no fact, since that must not hold up
// a cancel.
func deployBasis(v *visit, _ url.Values) (subject, error) {
	d, err := v.selectedDeploy()
	if err != nil {
		return subject{}, err
	}
	s := subject{Name: fmt.Sprintf("deploy %d of %s", d.Number, d.Job), object: d, Facts: []fact{
		{"Deploy", describeDeploy(d)},
		{"Started", factTime(&d.CreatedAt)},
		{"State", strings.ReplaceAll(string(d.State), "_", " ")},
	}}
	s.version = d.CreatedAt.String() // a job that is created again reuses the number
	if d.Rollout != nil && d.Rollout.Paused {
		s.Facts = append(s.Facts, fact{"Paused", cmp.Or(d.Rollout.Pause, "yes")})
	}
	return s, nil
}

// deploy returns the deploy that a form with a deployBasis was compared with.
func (s submission) deploy() *api.Deploy { return s.subject.object.(*api.Deploy) }

type deployChange func(
	c *client.Client, ctx context.Context, job string, number uint32, reason string, o client.WriteOptions,
) (*api.WrittenDeploy, error)

// steerAction completes an action that changes a deploy and takes a reason. verb says what it did.
func steerAction(a *action, verb string, change deployChange) *action {
	a.basis = deployBasis
	a.fields = staticFields(reasonField())
	a.do = func(v *visit, in submission) (result, error) {
		_, err := change(v.Client, v.ctx(), v.job(), in.deploy().Number, in.Get("reason"), in.options())
		return result{text: verb + " the deploy."}, err
	}
	return a
}

// promoteAction promotes only the step that its form has shown.
func promoteAction() *action {
	return &action{name: "promote", operation: "promote-deploy", label: "Promote",
		explain: "Ends the wait of this step, and begins the next.",
		basis: func(v *visit, values url.Values) (subject, error) {
			s, err := deployBasis(v, values)
			if d, ok := s.object.(*api.Deploy); ok && d.Rollout != nil {
				s.Facts = append(s.Facts, fact{"Step", fmt.Sprintf("%d of %d", d.Rollout.Step, d.Rollout.Steps)})
			}
			return s, err
		},
		do: func(v *visit, in submission) (result, error) {
			d, step := in.deploy(), 0
			if d.Rollout != nil {
				step = d.Rollout.Step
			}
			_, err := v.PromoteStep(v.ctx(), d.Job, d.Number, uint32(step), in.options())
			return result{text: fmt.Sprintf("Promoted step %d.", step)}, err
		}}
}

func cancelDeployGroupAction() *action {
	return &action{name: "cancel", operation: "cancel-deploy-group", label: "Cancel and roll back", danger: true,
		explain: "Ends the group. Jobs that it has deployed are rolled back, and those that it has created are removed.",
		fields:  staticFields(reasonField()),
		basis: func(v *visit, _ url.Values) (subject, error) {
			g, err := v.Group(v.ctx(), v.arg("group"))
			if err != nil {
				return subject{}, err
			}
			const maxJobsNamed = 5
			var jobs []string
			for _, m := range g.Members {
				jobs = append(jobs, m.Job)
			}
			return subject{Name: "deploy group " + g.ID, jobs: jobs, Facts: []fact{
				{"Jobs", english.List(jobs, maxJobsNamed)},
				{"Started", withRemark("by "+g.Author, g.Message)},
				{"State", strings.ReplaceAll(string(g.State), "_", " ")},
			}}, nil
		},
		do: func(v *visit, in submission) (result, error) {
			_, err := v.CancelGroup(v.ctx(), v.arg("group"), in.Get("reason"), in.options())
			return result{text: "Cancelled the group."}, err
		}}
}
