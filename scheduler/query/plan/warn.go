package plan

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func (p *planner) warnf(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}

// addWarnings adds the warnings that a user should read before deploying the spec.
func (p *planner) addWarnings() {
	if p.Action == api.PlanNone {
		return
	}
	switch {
	case p.Stops == 0:
	case p.spec.PerAgent, p.old != nil && p.old.PerAgent:
		p.warnf("%s by the end of the deploy", english.Plural(p.Stops, "instance stops", "instances stop"))
	default:
		p.warnf("scales down from %d to %d instances: %s",
			p.currentInstances(), p.desiredInstances(), describeStops(p.desiredInstances(), p.currentInstances()-1))
	}
	if p.Action == api.PlanScale {
		p.checkCluster()
		return
	}
	if p.old != nil && p.old.Health != nil && p.spec.Health == nil {
		p.warnf("the health check is removed: %s", p.readinessWithoutHealth())
	}
	if p.old != nil && p.old.Ready.HasCheck() && !p.spec.Ready.HasCheck() {
		p.warnf("the readiness check is removed: instances that would fail it get traffic")
	}
	p.Warnings = append(p.Warnings, steps.HealthSkipWarnings(p.job, &p.spec)...)
	p.checkKeptSet()
	p.checkAutoscale()
	p.checkDeadline()
	p.checkRoutes()
	p.checkImageSettings()
	p.Warnings = append(p.Warnings, p.submitted.Warnings()...)
	p.checkCluster()
	if p.mixed {
		p.warnf("some instances run another version than deploy %d, so this deploy replaces all instances", p.From)
		p.checkDowngrade()
	}
	switch {
	case !p.isPaused():
	case p.Action == api.PlanDeploy && p.spec.Kind == api.KindService:
		p.warnf("the job is paused: this is rolled out when it is resumed, all instances at once")
	default:
		p.warnf("the job is paused: nothing starts until it is resumed")
	}
}

func (p *planner) readyInstances() map[int]bool {
	ready := map[int]bool{}
	p.state.JobTasks(p.Job, "", func(t *record.Task) bool { // the trial has emptied the slots
		if t.Ready && t.StopAt == 0 && !t.State.Terminal() {
			ready[int(t.Instance)] = true
		}
		return true
	})
	return ready
}

// checkKeptSet warns if a deploy stops the old set of a blue-green deploy, and users may not expect that.
func (p *planner) checkKeptSet() {
	rollout := p.state.Rollout(p.Job)
	if rollout.GetPhase() != record.RolloutPhase_ROLLOUT_PHASE_KEEPING || !p.runsAllInstances(rollout.Back) {
		return
	}
	if p.Action == api.PlanInPlace {
		p.warnf("this stops the tasks of deploy %d that update.keep keeps running, so a rollback can no longer "+
			"switch back to them", rollout.Back)
	}
	canonical, err := p.submitted.Canonical()
	if err == nil && bytes.Equal(canonical, p.state.Deploy(p.Job, rollout.Back).GetSpec()) {
		p.warnf("the tasks of deploy %d still run with this spec: a deploy stops them and starts new ones, "+
			"whereas `perigee rollback` switches back to them at once", rollout.Back)
	}
}

// runsAllInstances reports whether each instance has a running task with the spec of a deploy.
func (p *planner) runsAllInstances(deploy uint32) bool {
	running := map[uint32]bool{}
	p.state.JobTasks(p.Job, "", func(t *record.Task) bool {
		isRunning := t.State == record.TaskState_TASK_STATE_RUNNING && t.StopAt == 0
		if isRunning && p.generation(t.Deploy) == p.generation(deploy) {
			running[t.Instance] = true
		}
		return true
	})
	return len(running) >= p.currentInstances()
}

func describeStops(first, last int) string {
	if first == last {
		return fmt.Sprintf("instance %d stops", first)
	}
	return fmt.Sprintf("instances %d to %d stop", first, last)
}

// readinessWithoutHealth describes what readiness means without a health check.
func (p *planner) readinessWithoutHealth() string {
	if p.spec.Ready.HasCheck() {
		return "a hung instance will not be restarted"
	}
	if p.spec.Ready == nil {
		return "a hung task will not be detected"
	}
	return fmt.Sprintf("an instance counts as ready once it has run for %s, whether or not it responds",
		*p.spec.Ready.After)
}

func (p *planner) checkDeadline() {
	u, ready := p.spec.Update, p.spec.Ready
	switch {
	case u == nil:
	case u.Deadline <= *ready.After:
		p.warnf("update.deadline is %s: no instance can be ready before ready.after, %s, so every deploy fails",
			u.Deadline, *ready.After)
	case p.spec.Health != nil && u.Deadline < p.spec.Health.Startup:
		p.warnf("update.deadline is %s, shorter than health.startup, %s: an instance that needs its full startup "+
			"time fails the deploy",
			u.Deadline, p.spec.Health.Startup)
	}
}

// checkUnavailable warns if a deploy that stops first cannot spare a serving instance.
func (p *planner) checkUnavailable() {
	if p.Action != api.PlanDeploy || p.spec.Kind != api.KindService || !p.policy().StopFirst {
		return
	}
	n, ready := min(p.currentInstances(), p.desiredInstances()), 0
	for _, s := range p.slots[:min(n, len(p.slots))] {
		if slices.ContainsFunc(s.tasks, (*record.Task).GetReady) {
			ready++
		}
	}
	if 0 < ready && ready < n && ready <= p.spec.Keeps(n) {
		p.warnf("only %d of %d instances are ready: the others are replaced first, and the deploy fails unless that "+
			"repairs them", ready, n)
	}
}

// checkCluster warns about requirements that no agent meets, even when idle.
func (p *planner) checkCluster() {
	f, err := p.newTrial()
	if err != nil || len(p.observed.Agents) == 0 {
		return // reported in Fit
	}
	for _, v := range p.attachedVolumes() { // their instances may stay on agents that are dedicated to others
		f.CountReservation(v)
	}
	unmet := f.Unmet()
	for _, text := range unmet {
		p.warnf("none of the %d known agents satisfies %q", len(p.observed.Agents), text)
	}
	if len(unmet) == 0 {
		p.Warnings = append(p.Warnings, f.Warnings()...)
	}
	p.checkCompetingTasks()
	mayPreempt := p.isProduction() && p.spec.MesosRole == "" // an agent's status does not say in which role tasks run
	if !p.Fit.Fits && len(unmet)+len(f.Warnings()) == 0 && mayPreempt && p.mayFitByPreemption() {
		p.warnf("the job does not fit in the resources that are free now, but the deploy may make room by " +
			"preempting tasks outside production")
	}
}

// mayFitByPreemption reports whether the tasks that start together would fit if the agents with preemptible tasks were
// empty.
func (p *planner) mayFitByPreemption() bool {
	o := p.observed
	if !slices.ContainsFunc(o.Agents, func(a placement.Status) bool { return a.Preemptible }) {
		return false
	}
	agents := slices.Clone(o.Agents)
	for i := range agents {
		if a := &agents[i]; a.Preemptible {
			a.Holds, a.Used = false, placement.Amounts{}
			a.Roles = slices.Clone(a.Roles)
			for j := range a.Roles {
				a.Roles[j].Used = placement.Amounts{}
			}
		}
	}
	t, err := placement.NewTrial(agents, nil, o.Overhead, &p.spec, p.runtime())
	if err != nil {
		return false
	}
	p.addAffinityTasks(t)
	for range max(p.Fit.Needs, 1) {
		if !t.Place() {
			return false
		}
	}
	return true
}

// checkCompetingTasks warns about pending tasks of other jobs. Placement decides task by task which one comes
// first, so a plan cannot account for them.
func (p *planner) checkCompetingTasks() {
	if p.spec.Kind != api.KindService {
		return // the deploy needs no capacity, and runs are expected to queue
	}
	waiting, jobs := 0, 0
	for job, reasons := range p.observed.Pending {
		competing := 0
		for _, r := range reasons {
			fitsNowhere := len(r.Refused) > 0 && !r.Fits // so it cannot take what is free now
			if !fitsNowhere {
				competing += r.Tasks
			}
		}
		if job != p.Job && competing > 0 {
			jobs++
			waiting += competing
		}
	}
	switch {
	case !p.Fit.Fits || p.Fit.Needs == 0 || waiting == 0:
	case waiting == 1:
		p.warnf("a task of another job is pending too, and may take this capacity first")
	case jobs == 1:
		p.warnf("%d tasks of another job are pending too, and may take this capacity first", waiting)
	default:
		p.warnf("%d tasks of %d other jobs are pending too, and may take this capacity first",
			waiting, jobs)
	}
}
