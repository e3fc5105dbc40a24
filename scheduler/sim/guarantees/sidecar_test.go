package guarantees

import (
	"time"

	"github.com/perigee-sched/perigee/api"
)

const (
	sidecarName = "proxy"
	// maxSidecarExits ends the restarts of a sidecar, which would otherwise take most of the time.
	maxSidecarExits = 8
)

// sidecar is how the sidecar of all versions behaves.
type sidecar int

const (
	noSidecar       sidecar = iota
	steadySidecar           // it keeps running, unless its version has a defect
	brokenSidecar           // it crashes at every start
	periodicSidecar         // it keeps exiting with status 0
)

func (p *process) startSidecar() {
	if p.w.sidecar == brokenSidecar || p.w.sidecar == periodicSidecar || p.w.has(breaksSidecar, p.task) {
		p.w.after(startTime/4, p.exitSidecar)
	}
}

func (p *process) exitSidecar() {
	if !p.isRunning() || p.sidecarExits == maxSidecarExits {
		return
	}
	p.sidecarExits++
	if p.hasStarted {
		p.reportReadiness()
	} else {
		p.reportRunning(nil)
	}
	p.w.after(time.Second, p.exitSidecar)
}

func (p *process) sidecarStates() *[]api.Process {
	if p.task == nil || p.w.sidecar == noSidecar {
		return nil
	}
	if p.sidecarExits == 0 {
		return &[]api.Process{{Name: sidecarName, State: api.ProcessRunning}}
	}
	status := 1
	if p.w.sidecar == periodicSidecar {
		status = 0
	}
	return &[]api.Process{
		{Name: sidecarName, State: api.ProcessRestarting, Restarts: p.sidecarExits - 1, ExitCode: &status}}
}
