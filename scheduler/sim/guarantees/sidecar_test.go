package guarantees

import (
	"time"

	"github.com/perigee-sched/perigee/api"
)

const (
	sidecarName    = "proxy"
	sidecarBackoff = 4 * time.Second
	fewCrashes     = 3 // of a sidecar, which must not fail a deploy
)

// sidecar is how the sidecar of a service behaves.
type sidecar int

const (
	noSidecar        sidecar = iota
	steadySidecar            // it keeps running, unless its version has a defect
	brokenSidecar            // it crashes at every start, in all versions
	ignoredSidecar           // likewise, but not in the first version, and the job can do without it
	periodicSidecar          // it keeps exiting with status 0
	impatientSidecar         // it crashes once, before the server has started
)

// maxSidecarExits returns how often a task's sidecar exits. Endless restarts would take most of the checker's time.
func (p *process) maxSidecarExits() int {
	const enoughToFail, untilTheEnding = 6, 100
	switch kind := p.w.sidecar; {
	case p.w.hasBadSidecar(p.task):
		return untilTheEnding
	case kind == brokenSidecar:
		return enoughToFail
	case kind == noSidecar, kind == steadySidecar, p.version == firstVersion:
		return 0
	case kind == impatientSidecar:
		return 1
	}
	return enoughToFail
}

// hasSidecarBaseline reports whether half of the instances have shown how the sidecar behaves before a deploy.
func (w *world) hasSidecarBaseline() bool {
	hasShown := func(in instance) bool { return in.readyOn == w.lastSuccessful() }
	return w.job == nil || 2*count(w.instances[:], hasShown) >= w.size()
}

func (p *process) startSidecar() {
	if p.w.has(breaksSidecarLate, p.task) {
		p.w.after(lateExitTime, p.advanceSidecar)
	} else if p.w.sidecar != noSidecar {
		p.w.after(startTime/4, p.advanceSidecar)
	}
}

func (p *process) advanceSidecar() {
	switch s := &p.sidecar; {
	case !p.isRunning():
		return
	case p.agent.isPartitioned: // or it would use up its exits unseen
		p.agent.tell(p.advanceSidecar)
		return
	case s.Restarts < p.maxSidecarExits():
		p.exitSidecar()
	case s.Failures > 0 && p.w.sidecar == impatientSidecar:
		s.State = api.ProcessRunning
		s.Recovered = true
	default:
		return
	}
	if p.hasStarted {
		p.reportReadiness()
	} else {
		p.reportRunning(nil)
	}
}

func (p *process) exitSidecar() {
	next := api.Process{Name: sidecarName, State: api.ProcessRestarting, Restarts: p.sidecar.Restarts + 1,
		ExitCode: new(0), Message: "exited"}
	if p.w.sidecar != periodicSidecar {
		next.ExitCode = new(1)
		next.Failures = next.Restarts
	}
	p.sidecar = next
	if d := p.w.latest(); p.w.hasBadSidecar(p.task) && d.owns(p.task) && next.Failures > fewCrashes {
		d.failures[p.task.Instance] = p.w.retries + 1 // the executor has done the retrying
	}
	p.w.after(sidecarBackoff, p.advanceSidecar)
}

// sidecarStates returns nil while there is nothing to report.
func (p *process) sidecarStates() []api.Process {
	if p.sidecar.Restarts == 0 {
		return nil
	}
	return []api.Process{p.sidecar}
}
