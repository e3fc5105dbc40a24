package httpapi

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// replay compares the stored response to a repeated request with the present, so that a retried build does not report
// success for a version that no longer runs.
type replay struct {
	view *engine.View
	at   int64 // when the request was executed, Unix ms
}

func replayOf(ctx context.Context, v *engine.View) replay {
	in := writeRequestOf(ctx)
	return replay{view: v, at: v.StoredReply(record.ScopedKey(in.keyOwner, in.key)).GetAt()}
}

const replayPrefix = "this repeats an earlier request with the same idempotency key, and changes nothing: "

// deploy returns a deploy of the stored response, or nil if it is gone. A new job of the same name reuses its number.
func (r replay) deploy(job string, number uint32) *record.Deploy {
	if d := r.view.Deploy(job, number); d != nil && d.CreatedAt <= r.at {
		return d
	}
	return nil
}

// current returns the deploy that a job runs or is moving to, or nil if it has been removed.
func (r replay) current(job string) *record.Deploy {
	j := r.view.Job(job)
	if j == nil || j.Removing {
		return nil
	}
	return r.view.Deploy(job, j.RequestedDeploy(r.view.Rollout(job)))
}

// difference says what a job has instead of the request's version, or returns "". own is the request's deploy, and spec
// its spec. Either may be nil.
func (r replay) difference(job string, own *record.Deploy, spec *api.Spec) string {
	now := r.current(job)
	if now == nil {
		return job + " has been removed"
	}
	isSame := own.GetDigest() == now.Digest || own == nil && deploysSpec(now, spec)
	if !isSame {
		notes := slices.DeleteFunc([]string{record.StateName(now.State), now.Author, now.Message},
			func(note string) bool { return note == "" })
		return fmt.Sprintf("%s now has another spec, from deploy %d (%s)", job, now.Number, strings.Join(notes, ", "))
	}
	j := r.view.Job(job)
	hasOtherCount := spec != nil && spec.Instances != nil && *spec.Instances != int(j.Instances)
	if hasOtherCount && j.Intent.GetAt() > r.at && j.TimedScale() == nil && now.State.Terminal() {
		return job + " now has " + english.Count(int(j.Instances), "instance")
	}
	return ""
}

// deploysSpec reports whether a deploy has a spec, apart from its number of instances and the pinning of its images.
func deploysSpec(d *record.Deploy, spec *api.Spec) bool {
	stored, err := api.ParseSpec(d.Spec)
	if err != nil || spec == nil {
		return false
	}
	return !slices.ContainsFunc(api.DiffOf(d.Edition(), *stored, *spec), func(c api.SpecChange) bool {
		isPinned := strings.HasPrefix(fmt.Sprint(c.Old), fmt.Sprint(c.New)+"@sha256:")
		return c.Field != "instances" && !isPinned
	})
}

// correctDeploy updates the repeated response to a deploy or rollback.
func (r replay) correctDeploy(out *api.WrittenDeploy, op core.Op, began bool) {
	var spec *api.Spec
	if put, ok := op.(core.PutJob); ok {
		spec = put.Job.Spec()
	} else if _, isRollback := op.(core.RollBack); !isRollback || !began {
		return
	}
	own := r.deploy(out.Job, out.Number)
	difference := r.difference(out.Job, own, spec)
	if difference == "" {
		if own == nil {
			out.Deploy = deployOf(r.current(out.Job))
		}
		if own == nil && out.Scaling == nil {
			out.Outcome = out.AsOutcome()
		}
		return
	}
	if showsFailure := own != nil && began && out.State != api.DeploySucceeded; showsFailure {
		out.Warnings = append(out.Warnings, replayPrefix+difference)
		return
	}
	if own == nil {
		out.Deploy = api.Deploy{Job: out.Job, Number: out.Number, Kind: api.DeployOfSpec, CreatedAt: millis(r.at)}
	}
	out.State = api.DeploySuperseded
	out.Reason = replayPrefix + difference
	out.Failures = []string{out.Reason}
	out.Scaling = nil
	out.Outcome = out.AsOutcome()
}

// correctPut updates the repeated response to a PUT of a job.
func (r replay) correctPut(out *api.Written, spec *api.Spec) {
	own := r.deploy(out.Job, out.Deploy)
	if difference := r.difference(out.Job, own, spec); difference != "" {
		out.Failures = append(out.Failures, replayPrefix+difference)
		out.Outcome.State, out.Outcome.Reason = api.OutcomeSuperseded, replayPrefix+difference
	} else if own == nil {
		current := deployOf(r.current(out.Job))
		out.Outcome = current.AsOutcome()
	}
}

// correctGroup updates the repeated response to a deploy group that has succeeded, or is no longer kept.
func (r replay) correctGroup(out *api.WrittenGroup, specs []api.Spec) {
	g := r.view.Group(out.ID)
	if g != nil && out.State != api.DeploySucceeded {
		return
	}
	var differences []string
	for i := range specs {
		job := specs[i].Job
		if difference := r.difference(job, r.memberDeploy(g, job), &specs[i]); difference != "" {
			differences = append(differences, difference)
		}
	}
	if len(differences) > 0 {
		out.State = api.DeploySuperseded
		out.Reason = replayPrefix + strings.Join(differences, "; ")
		out.Failures = []string{out.Reason}
	} else if g == nil {
		out.Reason = replayPrefix + "the group's outcome is no longer kept, but its jobs have these specs"
	}
}

// memberDeploy returns the deploy that a group has started for a job, or nil. g may be nil.
func (r replay) memberDeploy(g *record.Group, job string) *record.Deploy {
	if g == nil {
		return nil
	}
	if d := r.view.Deploy(job, g.Member(job).GetDeploy()); d.GetGroup() == g.Id {
		return d
	}
	return nil
}
