package attention

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/discovery/directory"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Every change of a service has waits, since a task stops only once its successor serves. They need attention if they
// last.

// waitGrace is how long a job may wait without progress.
const waitGrace = time.Minute

// keepsOldTask is the consequence of a wait for a stop.
const keepsOldTask = "The old task keeps running meanwhile."

// waitProblems returns the lasting wait of a service, unless one of the known problems is that wait.
func (s *Finder) waitProblems(
	v *engine.View, r *record.Job, f *Facts, known []api.Attention, now time.Time,
) []api.Attention {
	isWait := func(a api.Attention) bool {
		return a.Reason == api.AttentionDependencyFailing || a.Task != "" && a.Task == f.credentials.waiting.GetId()
	}
	if !f.mayWait || f.Kind != api.KindService || slices.ContainsFunc(known, isWait) {
		return nil
	}
	w := waits{v: v, specs: s.Specs, service: service.Describe(v, r), now: now}
	w.timing = service.Timing{Now: now.UnixMilli(), Deadline: w.specOf(r.Deploy).Update.Deadline.Millis()}
	for _, find := range []func() *api.Attention{w.forRouters, w.forReplacement, w.forStop} {
		if problem := find(); problem != nil {
			return []api.Attention{*problem}
		}
	}
	return nil
}

// waits finds the lasting waits of one service.
type waits struct {
	v       *engine.View
	specs   *directory.Specs
	service *service.Description
	timing  service.Timing
	now     time.Time
}

// specOf returns the spec that routes the tasks of a deploy, or else the current one.
func (w waits) specOf(deploy uint32) *api.Spec {
	job := w.service.Job
	routing := w.specs.Get(service.RoutingDeploy(w.v, job, deploy))
	return &cmp.Or(routing, w.specs.Get(w.v.Deploy(job.Key, job.Deploy))).Spec
}

func (w waits) hasLasted(since int64) bool { return w.now.Sub(millis(since)) >= waitGrace }

func (w waits) healthOf(t *record.Task) instance.Health {
	health, _ := service.HealthOf(t, w.service.Route(t), w.timing)
	return health
}

// forRouters finds a healthy task that its ServerSet or its load balancer does not get.
func (w waits) forRouters() *api.Attention {
	for t, route := range w.service.LiveTasks() {
		since := max(t.Waits.GetProvenAt(), t.RunningAt)
		if !route.IsJoining || !w.hasLasted(since) {
			continue
		}
		wait, nextStep := w.describeJoining(t, route)
		problem := fmt.Sprintf("instance %d is healthy, but %s", t.Instance, wait)
		return &api.Attention{Reason: api.AttentionDependencyFailing, Task: t.Id, At: record.OptionalTime(since),
			Message: problem, Diagnosis: api.Diagnosis{Cause: diagnose.Sentence(problem),
				Consequence: "The task gets no traffic, and replaces no other task.",
				NextStep:    nextStep, Command: "perigee explain " + t.Job}}
	}
	return nil
}

func (w waits) describeJoining(t *record.Task, route service.Route) (wait, nextStep string) {
	switch {
	case route.IsUnconfirmed():
		return "its agent is not connected to the Mesos master", "Check the agent and its network."
	case route.GetsTraffic && w.specOf(t.Deploy).Balancer != nil && !w.v.Upstreams(t.Job).Has(t.Id):
		return "is waiting for its load balancer", "Check the load balancer, and the job's `balancer` settings."
	}
	return "is waiting to be announced in ZooKeeper", diagnose.CheckServerSet
}

// forReplacement finds a restart or drain whose new task has had its time. A deploy has its own deadline for that.
func (w waits) forReplacement() *api.Attention {
	for old := range w.service.LiveTasks() {
		if !old.Replace || old.StopAt != 0 {
			continue
		}
		next := w.service.Successor(old)
		if next == nil || !w.hasLasted(next.CreatedAt) || !w.healthOf(next).IsBroken() {
			continue
		}
		evidence := evidenceOf(w.service.Instance(next.Instance), next)
		evidence.Pending = diagnosePending(w.v, next, w.now)
		problem := fmt.Sprintf("instance %d keeps its old task, since its replacement is %s",
			old.Instance, InstanceStatus(w.v, w.service.Job, next))
		cause := cmp.Or(evidence.Diagnose(w.timing.Now), diagnose.Unexplained(old.Job, problem))
		return &api.Attention{Reason: api.AttentionChangeWaiting, Task: next.Id, At: record.OptionalTime(next.CreatedAt),
			Message: Message(problem, describeWait(w.v, next)), Diagnosis: diagnose.Because(cause, keepsOldTask)}
	}
	return nil
}

// forStop finds a stop that has been refused while nothing else has moved.
func (w waits) forStop() *api.Attention {
	job := w.service.Job
	problem, since := job.Wait.Describe(), int64(0)
	if problem != "" {
		since = job.StopWaitSince
	}
	for t := range w.service.LiveTasks() {
		isRoutineStart := t.QuickFailures == 0 && t.ReadyAt == 0 && w.healthOf(t) == instance.Starting
		if isRoutineStart {
			return nil
		}
		if problem == "" && t.Replace && t.GetReplaceWait() != "" {
			problem = fmt.Sprintf("instance %d keeps its old task: %s", t.Instance, t.GetReplaceWait())
		}
	}
	since = max(since, w.service.LastStopAt())
	if problem == "" || !w.hasLasted(since) {
		return nil
	}
	return &api.Attention{Reason: api.AttentionChangeWaiting, At: record.OptionalTime(since), Message: Message(problem),
		Diagnosis: api.Diagnosis{Cause: diagnose.Sentence(problem), Consequence: "The tasks keep running meanwhile.",
			NextStep: "Remove the cause. To stop a task anyway, pass its ID to `perigee kill`.",
			Command:  "perigee explain " + job.Key}}
}
