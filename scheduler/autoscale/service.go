package autoscale

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/autoscale/policy"
	"github.com/perigee-sched/perigee/scheduler/core"
	description "github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// These times are in intervals of the autoscaler.
const (
	// pendingIntervals is how long an instance waits for an agent before the cluster counts as the limit.
	pendingIntervals = 2
	// limitIntervals is how long a limit must be absent to end, so that a noisy demand causes one event. Its
	// message is updated as often.
	limitIntervals = 4
	// gapIntervals is the longest time between evaluations, besides their queries, that keeps a stabilization window.
	gapIntervals = 4
)

// service is the state of one autoscaled service during a leadership.
type service struct {
	*Autoscaler
	job          string
	createdAt    int64 // of the job, whose name a new job may take
	leadingSince time.Time
	latest       atomic.Pointer[api.AutoscaleEvaluation]

	// These belong to takeDue.
	next, seenAt time.Time

	// busy is set during an evaluation, which owns the fields after it.
	busy       atomic.Bool
	spec       *api.Autoscale // of the last evaluation
	window     policy.Window
	instances  int // the most that the last evaluation has found or wanted
	hadProblem bool
	limitedAt  time.Time
	reportedAt time.Time
}

// evaluate reads the signals of the service, and submits what has changed.
func (s *service) evaluate(ctx context.Context) {
	in := policy.Input{Spec: s.specIn(s.Engine.View())}
	if in.Spec == nil {
		return
	}
	if q := in.Spec.Query; q != nil {
		in.Query = s.query(ctx, s.job, q.PromQL)
	}
	v := s.Engine.View() // the query may have taken a while
	if ctx.Err() != nil || !reflect.DeepEqual(in.Spec, s.specIn(v)) {
		return
	}
	r := v.Job(s.job)
	in.Now, in.Instances, in.Deploying = time.Now(), int(r.Instances), isDeploying(v, r)
	pending := s.observeTasks(v, r, &in)
	d := s.decide(r, in)

	op := core.Autoscale{Job: s.job, Revision: r.Revision, From: in.Instances, To: d.Instances, Reason: d.Reason,
		Problem: s.problemToReport(r, in, d)}
	op.Limit, op.LimitMessage = s.limitToReport(r, in, d, pending)
	isCurrent := string(op.Limit) == r.Autoscaling.Limit &&
		(op.LimitMessage == r.Autoscaling.LimitMessage || in.Now.Sub(s.reportedAt) < limitIntervals*s.Interval)
	if op.To == op.From && op.Problem == r.Autoscaling.Problem && isCurrent {
		return
	}
	s.reportedAt = in.Now
	_, after, err := s.Engine.Do(ctx, core.Request{Op: op})
	switch {
	case err != nil:
		s.Log.Debug("cannot autoscale; retrying at the next evaluation", "job", s.job, "error", err)
	case op.To > op.From && after.Job(s.job).GetAutoscaling().GetLimit() != "":
		s.limitedAt = in.Now
	}
}

// specIn returns the settings of the service, or nil if it is no longer autoscaled.
func (s *service) specIn(v *engine.View) *api.Autoscale {
	r := v.Job(s.job)
	if r.GetAutoscaling() == nil {
		return nil
	}
	if p := s.specs.Get(v.Deploy(s.job, r.Deploy)); p != nil {
		return p.Spec.Autoscale
	}
	return nil
}

func isDeploying(v *engine.View, r *record.Job) bool {
	d := v.Deploy(r.Key, r.LastDeploy)
	return d != nil && !d.State.Terminal()
}

// decide applies the policy, unless a user has paused or scaled the service. The stabilization window starts over if a
// user has added instances or changed the settings.
func (s *service) decide(r *record.Job, in policy.Input) policy.Decision {
	last := s.latest.Load()
	hasGap := last == nil || in.Now.Sub(last.At) > gapIntervals*s.Interval+queryTimeout
	if hasGap || in.Instances > s.instances || !reflect.DeepEqual(in.Spec, s.spec) {
		s.window, s.spec = nil, in.Spec
	}
	var d policy.Decision
	d, s.window = policy.Decide(in, s.window)
	s.Evaluations.Add(1)
	switch {
	case r.Paused:
		d, s.window = policy.Decision{Instances: in.Instances, Reason: "the job is paused"}, nil
	case r.TimedScale() != nil:
		d.Reason += fmt.Sprintf("; without the manual scale, it would have %d", d.Instances)
		d.Instances, d.OverMax = in.Instances, ""
	}
	s.instances = max(in.Instances, d.Instances)
	if d.Problem != "" {
		s.Incomplete.Add(1)
	}
	s.latest.Store(&api.AutoscaleEvaluation{At: in.Now, Instances: d.Instances, Demand: d.Demand,
		Message: d.Reason})
	return d
}

// problemToReport ignores a single failure. It keeps what the last leader has reported until this one could know better.
func (s *service) problemToReport(r *record.Job, in policy.Input, d policy.Decision) string {
	isRepeated := s.hadProblem
	s.hadProblem = d.Problem != ""
	awaitsUsage := !r.Paused && in.Spec.CPU != "" && in.Now.Sub(s.leadingSince) <= s.staleAfter() &&
		in.CPU.Measured < in.Instances
	if s.hadProblem && !isRepeated || !s.hadProblem && awaitsUsage {
		return r.Autoscaling.Problem
	}
	// Each new text is a write to the journal, and some servers put the time or a port into their errors.
	if withoutDigits(d.Problem) == withoutDigits(r.Autoscaling.Problem) {
		return r.Autoscaling.Problem
	}
	return d.Problem
}

func withoutDigits(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsDigit), "")
}

// limitToReport returns what keeps the service below its demand. Core finds out whether a quota does.
func (s *service) limitToReport(
	r *record.Job, in policy.Input, d policy.Decision, pending int,
) (api.AutoscaleLimit, string) {
	switch recorded := api.AutoscaleLimit(r.Autoscaling.Limit); {
	case r.Paused || r.TimedScale() != nil:
	case pending > 0:
		s.limitedAt = in.Now
		return api.AutoscaleLimitCluster, fmt.Sprintf("no agent can run %d of its %s", pending,
			english.Count(in.Instances, "instance"))
	case d.OverMax != "":
		s.limitedAt = in.Now
		return api.AutoscaleLimitMax, d.OverMax
	case d.Instances == in.Instances && in.Now.Sub(s.limitedAt) < limitIntervals*s.Interval:
		return recorded, r.Autoscaling.LimitMessage
	}
	return "", ""
}

// staleAfter returns the age at which a measurement is stale.
func (a *Autoscaler) staleAfter() time.Duration { return 4 * a.Usage.Period() }

// observeTasks adds the readiness and the CPU usage of the instances to an input. It returns how many have waited too
// long for an agent.
func (s *service) observeTasks(v *engine.View, r *record.Job, in *policy.Input) (pending int) {
	d := description.Describe(v, r)
	for t, route := range d.LiveTasks() {
		switch {
		case route.IsSurplus, route.IsWithheld:
		case route.CountsAsReady():
			s.addUsage(&in.CPU, v, t, in.Now)
		case t.IsUnready():
			s.addUsage(&in.UnreadyCPU, v, t, in.Now)
		}
	}
	for position, instance := range d.Instances() {
		if !instance.Route.Serves() {
			in.Unready = append(in.Unready, position)
		}
		since := instance.UnplacedSince()
		if since != 0 && in.Now.Sub(time.UnixMilli(since)) >= pendingIntervals*s.Interval {
			pending++
		}
	}
	return pending
}

// addUsage counts a task that has been ready. A measurement is an average since the one before, so the first includes
// the startup.
func (s *service) addUsage(cpu *policy.CPU, v *engine.View, t *record.Task, now time.Time) {
	warmAt := time.UnixMilli(t.ReadyAt).Add(s.Usage.Period())
	sample, at, measured := s.Usage.Latest(t.Id)
	switch p := s.specs.Get(v.Deploy(s.job, t.Deploy)); {
	case p != nil && measured && !at.Before(warmAt) && now.Sub(at) <= s.staleAfter():
		cpu.Measured++
		cpu.Utilization += float64(sample.CPUs) / (p.Spec.Resources.CPUs + p.Spec.SidecarResources().CPUs)
	case now.Sub(warmAt) > s.staleAfter() && now.Sub(s.leadingSince) > s.staleAfter():
		cpu.Stale++
	}
}
