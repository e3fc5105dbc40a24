// Package allow decides from records whether an object's state lets a request act. Core refuses requests with these
// rules, and the API lists an object's actions with them. It leaves out the request's own input, and what takes
// admission or placement to decide.
//
// Each rule returns nil if the request acts, ErrNoEffect if it succeeds and changes nothing, and otherwise the refusal.
package allow

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

var (
	// ErrNoEffect means that the object already is as the request would leave it.
	ErrNoEffect = errors.New("the request would change nothing")
	// ErrDeploying means that the request has to wait for the job's deploy in progress.
	ErrDeploying = errors.New("a deploy is in progress")
)

// Job is a job with its current deploy.
type Job struct {
	*record.Job
	Current     *record.Deploy
	Spec        *api.Spec // of Current
	IsDeploying bool
}

// Change is the rule for all changes of a job and its runs. The other rules assume that it has passed.
func Change(j *record.Job) error {
	if j.Removing {
		return fmt.Errorf("%s is being removed", j.Key)
	}
	return nil
}

func (j Job) hasTimed(action record.TimedAction) bool {
	return slices.ContainsFunc(j.Timed, func(t *record.Timed) bool { return t.Action == action })
}

// StartWork is the rule for everything that starts tasks at once.
func (j Job) StartWork() error {
	if j.Paused {
		return fmt.Errorf("%s is paused: resume it first", j.Key)
	}
	return nil
}

func (j Job) requireService(reason string) error {
	if j.Spec.Kind != api.KindService {
		return fmt.Errorf("%s is a %s job: %s", j.Key, j.Spec.Kind, reason)
	}
	return nil
}

// Pause is the rule for a pause. A temporary pause may get another end.
func (j Job) Pause() error {
	return effectIf(!j.Paused || j.hasTimed(record.TimedAction_TIMED_ACTION_PAUSE))
}

// Resume is the rule for the end of a pause.
func (j Job) Resume() error { return effectIf(j.Paused) }

// Scale is the rule for a new number of instances.
func (j Job) Scale() error {
	if j.Spec.PerAgent {
		return fmt.Errorf("%s has one instance on each matching agent, and cannot be scaled: "+
			"change its constraints, pause it, or deploy it with instances in place of per_agent", j.Key)
	}
	return j.requireService("only services have instances")
}

// Autoscale is the rule for all requests about autoscaling.
func (j Job) Autoscale() error {
	if j.Spec.Autoscale == nil {
		return fmt.Errorf("%s is not autoscaled: add autoscale to its spec", j.Key)
	}
	return nil
}

// ResumeAutoscaling is the rule for the end of a manual scale.
func (j Job) ResumeAutoscaling() error {
	return cmp.Or(j.Autoscale(), effectIf(j.hasTimed(record.TimedAction_TIMED_ACTION_SCALE)))
}

// IgnoreHealth is the rule for skipping health checks.
func (j Job) IgnoreHealth() error { return j.requireService("health checks matter only for services") }

// HeedHealth is the rule for applying health checks again.
func (j Job) HeedHealth() error { return cmp.Or(j.IgnoreHealth(), effectIf(j.SkipHealth)) }

// Bounce is the rule for replacing all tasks.
func (j Job) Bounce() error {
	if err := cmp.Or(j.requireService("only services can be bounced"), j.StartWork()); err != nil {
		return err
	}
	if j.IsDeploying {
		return ErrDeploying
	}
	return runSpecOf(j.Current)
}

// runSpecOf is the rule for starting instances with the spec of a deploy.
func runSpecOf(d *record.Deploy) error {
	if d.AwaitsBefore() {
		return fmt.Errorf("update.before of deploy %d of %s has not succeeded: deploy its spec again", d.Number, d.Job)
	}
	return nil
}

// RestartInstance is the rule for restarting any instance that the job has.
func (j Job) RestartInstance() error {
	return cmp.Or(j.requireService("only services have instances"), j.StartWork())
}

func effectIf(hasEffect bool) error {
	if hasEffect {
		return nil
	}
	return ErrNoEffect
}
