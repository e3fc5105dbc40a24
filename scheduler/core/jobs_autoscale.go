package core

import (
	"cmp"
	"fmt"
	"sort"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Autoscale is a decision of the autoscaler. It is admitted like ScaleJob, but takes as many instances as it can get,
// and keeps the job's revision, which counts the changes by users.
type Autoscale struct {
	Job string
	// Revision and From are the job's revision and instances that the decision is based on.
	Revision uint64
	From, To int
	Reason   string // the arithmetic

	Limit        api.AutoscaleLimit
	LimitMessage string
	Problem      string
}

func (op Autoscale) cost() int                    { return max(op.To, 1) }
func (op Autoscale) subject(rq *requests) subject { return rq.jobSubject(op.Job) }

func (op Autoscale) apply(rq *requests) (Result, *Error) {
	return rq.withJob(op.Job, &op.Revision, func(j *job) (Result, *Error) { return rq.jobs.autoscale(j, op) })
}

// ResumeAutoscaling ends the manual scale of an autoscaled service.
type ResumeAutoscaling struct {
	Job     string
	IfMatch *uint64
}

func (ResumeAutoscaling) cost() int                       { return 1 }
func (op ResumeAutoscaling) subject(rq *requests) subject { return rq.jobSubject(op.Job) }

func (op ResumeAutoscaling) apply(rq *requests) (Result, *Error) {
	return rq.withJob(op.Job, op.IfMatch, func(j *job) (Result, *Error) {
		if err := j.allows().ResumeAutoscaling(); err != nil {
			return skipped(j, err)
		}
		rq.dropTimed(j, timedScale)
		rq.emit(&record.Event{Type: "job.reverted", Job: j.rec.Key, Actor: rq.actor, Reason: "autoscaling resumes",
			Message: string(api.TimedScale)})
		return rq.bumpRevision(j), nil
	})
}

func errNotAutoscaled(j *job) *Error {
	return conflictOf(j.allows().Autoscale())
}

// autoscale returns the settings of the job's current deploy, or nil.
func (j *job) autoscale() *api.Autoscale { return j.target().class.spec.Autoscale }

func (js *jobs) autoscale(j *job, op Autoscale) (Result, *Error) {
	switch {
	case j.autoscale() == nil || j.rec.Autoscaling == nil:
		return Result{}, errNotAutoscaled(j)
	case op.From != int(j.rec.Instances):
		return Result{}, &Error{Kind: Stale, Detail: fmt.Sprintf("%s was scaled in the meantime", j.rec.Key)}
	}
	to := j.autoscale().Clamp(op.To)
	if j.rec.Paused || j.hasTimed(timedScale) {
		to = op.From
	}
	if to > op.From {
		if admitted, err := js.admitGrowth(j, to); err != nil {
			op.Limit, op.LimitMessage = api.AutoscaleLimitQuota,
				fmt.Sprintf("%d of %d instances are admitted: %s", admitted, to, err.Detail)
			to, op.Reason = admitted, op.Reason+"; "+op.LimitMessage
		}
	}
	if to != op.From {
		js.setAutoscaled(j, to, validText(op.Reason))
	}
	js.recordAutoscaleStatus(j, op)
	return unchanged(j), nil
}

// setAutoscaled changes the number of instances of an autoscaled service, and records why.
func (s *state) setAutoscaled(j *job, instances int, reason string) {
	state := s.editJob(j).Autoscaling
	state.ScaledAt, state.Decision = s.now, fmt.Sprintf("from %d to %d instances: %s", j.rec.Instances, instances, reason)
	s.setInstancesBecause(j, uint32(instances), byPerigee, reason)
}

// admitGrowth returns the highest number of instances up to n that a service may have, and why n is not admitted.
func (js *jobs) admitGrowth(j *job, n int) (int, *Error) {
	check := func(n int) *Error {
		js.charge(1)
		return js.admitInstances(j, admit.Request{Action: admit.Scale, Instances: &n, Brief: true})
	}
	err := check(n)
	if err == nil {
		return n, nil
	}
	from := int(j.rec.Instances)
	return from + sort.Search(n-from, func(i int) bool { return check(from+i+1) != nil }), err
}

// recordAutoscaleStatus records a limit and a problem that have changed.
func (js *jobs) recordAutoscaleStatus(j *job, op Autoscale) {
	if problem := validText(op.Problem); problem != j.rec.Autoscaling.Problem {
		js.editJob(j).Autoscaling.Problem = problem
	}
	isNew, message := string(op.Limit) != j.rec.Autoscaling.Limit, validText(op.LimitMessage)
	if !isNew && message == j.rec.Autoscaling.LimitMessage {
		return
	}
	state := js.editJob(j).Autoscaling
	state.Limit, state.LimitMessage = string(op.Limit), message
	if isNew && op.Limit != "" {
		js.emit(&record.Event{Type: "job.autoscale_limited", Job: j.rec.Key, Actor: byPerigee, Reason: state.Limit,
			Message: state.LimitMessage})
	}
}

// applyAutoscale keeps the number of instances within the bounds of a service's current spec, and begins or ends
// autoscaling if that spec has changed.
func (s *state) applyAutoscale(j *job) {
	a := j.autoscale()
	if a != nil && j.rec.Autoscaling == nil {
		s.editJob(j).Autoscaling = &record.Autoscaling{}
	}
	switch n := steps.KeptInstances(j.rec, j.target().class.spec); {
	case a == nil && j.rec.Autoscaling != nil:
		s.setInstancesBecause(j, uint32(n), byPerigee, "autoscaling has ended")
		j.rec.Autoscaling = nil
		if timed := j.rec.TimedScale(); timed != nil {
			timed.Instances = max(timed.Instances, uint32(j.target().class.spec.InitialInstances()))
		}
	case n != int(j.rec.Instances):
		s.setAutoscaled(j, n, fmt.Sprintf("autoscale.min is %d, and autoscale.max is %d", a.MinInstances(), a.Max))
	}
}

// overrideAutoscale scales an autoscaled service by hand, which always has an end.
func (js *jobs) overrideAutoscale(j *job, op ScaleJob, actor string) Result {
	op.Until = cmp.Or(op.Until, js.now+api.DefaultManualScale.Milliseconds())
	result := js.setScale(j, op, actor)
	result.Warnings = append(result.Warnings, fmt.Sprintf(
		"this overrides autoscaling for %s; `perigee scale %s auto` resumes it sooner",
		api.Duration((time.Duration(op.Until-js.now)*time.Millisecond).Round(time.Second)), j.rec.Key))
	return result
}
