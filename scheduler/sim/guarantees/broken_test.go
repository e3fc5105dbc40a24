package guarantees

import (
	"slices"
	"time"

	mesosapi "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/api"
)

var fullDiskReport = encode(api.Report{Phase: api.PhaseEnd, MachineFault: true,
	Startup: &api.StartupTimes{Unfinished: api.StartupFetch}})

// breakage is a machine that is up, but fails its tasks.
type breakage struct {
	fullUntil time.Time
	victims   []*task // those that it has failed
}

// fillDisk crashes a task, and lets no other start on its agent for a while.
func fillDisk(w *world, t *task) {
	t.agent.fullUntil = w.now.Add(outageTime)
	returnsToImage := w.usesImages && t.ReadyAt != 0 // once, since that needs no registry
	if w.since(t.process.launchedAt) < api.DefaultRestartReset.Std() && !returnsToImage {
		t.agent.victims = append(t.agent.victims, t)
	}
	crash(w, t)
}

// deployOntoFullDisk deploys a healthy version while the first free agent can start no task.
func deployOntoFullDisk(w *world) {
	find(w.agents, w.isIdle).fullUntil = w.now.Add(outageTime)
	w.deployNext(false)
}

func hasIdleAgent(w *world) bool { return slices.ContainsFunc(w.agents, w.isIdle) }

// failOnFullDisk ends a task of the service before its process starts if its agent's disk is full, and reports that.
func (p *process) failOnFullDisk() bool {
	if p.task == nil || !p.w.now.Before(p.agent.fullUntil) {
		return false
	}
	p.w.checkRetry(p.task)
	if p.w.service.hasVolumes { // an executor opens them before it writes artifacts
		in := &p.w.instances[p.task.Instance]
		in.lastLaunched, in.floor = p.version, p.version
	}
	p.agent.victims = append(p.agent.victims, p.task)
	p.end(mesosapi.TASK_FAILED, fullDiskReport)
	return true
}

// checkRetry checks a task that has been sent to a broken agent.
func (w *world) checkRetry(t *task) {
	isLastAttempt := func(o *task) bool {
		return o.Instance == t.Instance && o.Deploy == t.Deploy && o.Attempt+1 == t.Attempt && !o.isStopping()
	}
	isUnused := func(a *agent) bool { return a.isUsable() && !a.wasUsed }
	if slices.ContainsFunc(t.agent.victims, isLastAttempt) && !w.service.isPinned() &&
		count(w.agents, isUnused) > count(w.tasks, (*task).isPending)+count(w.tasks, w.keepsOtherAgent) {
		w.fail(violation{10, "a retry returns to a broken agent although another is idle"})
	}
}

// checkBlame checks a task whose end counts as its own failure.
func (w *world) checkBlame(t *task) {
	const excused = 5
	failures := 0
	for _, a := range w.agents {
		failures += count(a.victims, func(o *task) bool { return o.Instance == t.Instance })
	}
	if t.process == nil && failures <= excused {
		w.fail(violation{10, "a full disk counts as the failure of a task"})
	}
}
