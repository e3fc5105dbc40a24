package core

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/probation"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A task that a deploy starts is on probation from when its main process is ready. A crashing sidecar then keeps it
// from becoming ready, and counts against the deploy. It never makes a ready task unready.

// processes returns the last reported states of a task's sidecars and hooks, by name. It returns nil until one has
// ended, so that scans of a healthy service decode nothing.
func (t *task) processes() map[string]api.Process {
	var all []api.Process
	hasEnded := strings.Contains(t.rec.GetProcesses(), `"message":`)
	if !hasEnded || json.Unmarshal([]byte(*t.rec.Processes), &all) != nil {
		return nil
	}
	byName := make(map[string]api.Process, len(all))
	for _, p := range all {
		byName[p.Name] = p
	}
	return byName
}

// judgesSidecars reports whether a rollout moves a service away from a version that has worked, other than back.
func (r *jobRollout) judgesSidecars() bool {
	d := r.deploy
	movesForward := d.rec.State == deployInProgress && d.rec.Kind != record.DeployKind_DEPLOY_KIND_ROLLBACK
	if len(d.class.spec.Sidecars) == 0 || !movesForward {
		return false
	}
	return r.fallback() != nil && r.fallback().class.version() != d.class.version()
}

// isJudged reports whether the task's sidecars matter to a deploy in progress.
func (t *task) isJudged() bool {
	r := t.job.rollout
	return r != nil && t.class.version() == r.deploy.class.version() && r.judgesSidecars()
}

func (t *task) judgedSidecars() []api.Sidecar {
	return slices.DeleteFunc(probation.Judged(t.class.spec), func(s api.Sidecar) bool {
		return t.job.excusesSidecar(s.Name, t.rec.Instance)
	})
}

// sidecarTrial returns how long a task must run to show that its sidecars do, in ms. A deploy spends that time until
// one task has passed, and a health check of the sidecar shows it sooner.
func (t *task) sidecarTrial() int64 {
	if !t.isJudged() || t.job.rollout.rec.SidecarsProven {
		return 0
	}
	isUnchecked := func(s api.Sidecar) bool { return s.Health == nil }
	// An excused sidecar is watched too, since the old one may recover in that time.
	if slices.ContainsFunc(probation.Judged(t.class.spec), isUnchecked) {
		return probation.Startup.Millis()
	}
	return 0
}

// beginProbation starts to count the crashes of a task's sidecars, if a deploy judges them.
func (ts *tasks) beginProbation(t *task) {
	if t.rec.Waits.GetProbation() == nil && t.isJudged() {
		since := max(ts.now, ts.countsFrom(t.rec.RunningAt)+probation.Startup.Millis())
		ts.editTask(t).EditWaits().Probation = &record.Probation{Since: since}
	}
}

// judgeSidecars returns the verdict on a task's worst sidecar, and describes it unless it passes.
func (s *state) judgeSidecars(t *task) (worst probation.Verdict, problem string) {
	rec := t.rec.Waits.GetProbation()
	if rec == nil {
		return probation.Pass, ""
	}
	processes := t.processes()
	elapsed := time.Duration(s.now-rec.Since) * time.Millisecond
	for _, spec := range t.judgedSidecars() {
		p := processes[spec.Name]
		sidecar := probation.Sidecar{Spec: spec, Process: p, Crashes: rec.Crashes[spec.Name], Elapsed: elapsed}
		if verdict := sidecar.Verdict(); verdict > worst {
			worst = verdict
			problem = fmt.Sprintf("sidecar %s has crashed %s: %s", p.Name, times(p.Failures), p.Message)
		}
	}
	return worst, problem
}

// sidecarWait returns why its sidecars keep a task from becoming ready, or "". After its deploy, they do so only while
// the task would displace one of the stable version.
func (s *state) sidecarWait(t *task) string {
	if t.rec.Waits.GetProbation() == nil || !t.isUnproven() {
		return ""
	}
	displacesStable := !t.isOnStable() && t.hasServingSibling()
	if !t.isJudged() && !displacesStable {
		return ""
	}
	_, problem := s.judgeSidecars(t)
	return problem
}

// countSidecarCrashes compares the new states of a task's sidecars with those before.
func (s *state) countSidecarCrashes(t *task, before map[string]api.Process) {
	rec := t.rec.Waits.GetProbation()
	if rec == nil || !t.isJudged() {
		return
	}
	s.touch(t.job)
	if s.now < rec.Since {
		return
	}
	next := &record.Probation{Since: rec.Since, Crashes: map[string]uint32{}}
	hasCrashed, beginsSeries, wasFailing := false, false, false
	after := t.processes()
	for _, sidecar := range t.judgedSidecars() {
		name := sidecar.Name
		next.Crashes[name] = probation.CountCrashes(rec.Crashes[name], before[name], after[name])
		hasCrashed = hasCrashed || next.Crashes[name] > rec.Crashes[name]
		beginsSeries = beginsSeries || probation.BeginsSeries(rec.Crashes[name], before[name], after[name])
		wasFailing = wasFailing || probation.IsFailing(before[name])
	}
	if beginsSeries && !wasFailing { // a task's sidecars share one clock
		next.Since = s.now
	}
	s.editTask(t).EditWaits().Probation = next
	if verdict, problem := s.judgeSidecars(t); hasCrashed && verdict == probation.Fail {
		s.exhaustRetries(t.job.rollout, t.rec.Instance, problem)
	}
}

// describeSidecars adds what the sidecars of a stable step have shown.
func (ro *rollouts) describeSidecars(r *jobRollout, step steps.Step, c *rollout.Conditions) {
	if !r.judgesSidecars() {
		return
	}
	for instance := range r.instancesOf(step) {
		t := r.job.slot(instance).ready(r.deploy.class.version())
		if t == nil || r.isOutOfRetries(instance) {
			continue
		}
		c.TrialEnd = max(c.TrialEnd, ro.countsFrom(t.rec.RunningAt)+t.sidecarTrial())
		if verdict, _ := ro.judgeSidecars(t); verdict == probation.Pass {
			c.HasPassed = true
			c.HasProof = c.HasProof || !t.hasOwnExcuse()
		} else {
			c.HasCrashed = true
		}
	}
}
