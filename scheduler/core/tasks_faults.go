package core

import "github.com/perigee-sched/perigee/scheduler/record"

const (
	noFault       = record.Fault_FAULT_UNSPECIFIED
	faultJob      = record.Fault_FAULT_JOB
	faultMachine  = record.Fault_FAULT_MACHINE
	faultDownload = record.Fault_FAULT_DOWNLOAD
)

// maxExcused is how many failures in a row an instance or run may blame on the disks of agents. More are the job's own:
// its artifacts may fit on no disk.
const maxExcused = 5

// faultOf decides whose fault the end of a task is: the job's, the machine's, or that of the system that has its
// artifacts or images. Retries, deploys and placement all follow it.
func faultOf(t *task, u *Update, cause Cause) record.Fault {
	rec, spec := t.rec, t.class.spec
	if t.stopping() && !t.hasFailedByItself(u) {
		return noFault
	}
	if cause.blamesAgent(u.State) {
		mayBePull := u.Reason == "CONTAINER_LAUNCH_FAILED" || u.Reason == registrationTimeout
		if mayBePull && spec.NeedsImages() {
			return faultDownload
		}
		return faultMachine
	}
	hasFailed := u.State == MesosFailed && cause.By != ByCluster
	hasQuit := u.State == MesosFinished && t.run == nil
	wasFetching := rec.StartupStage == record.StartupStage_STARTUP_STAGE_FETCH && len(spec.Artifacts) > 0
	switch {
	case !hasFailed && !hasQuit:
		return noFault
	case u.reportsMachineFault() && rec.Retry.GetExcused() < maxExcused:
		return faultMachine
	case wasFetching && u.Source == SourceExecutor && !u.reportsMachineFault():
		return faultDownload
	}
	return faultJob
}

func (u *Update) reportsMachineFault() bool {
	return u.Source == SourceExecutor && u.Report != nil && u.Report.MachineFault
}

// fault returns the result of faultOf, unless an outcome that the executor had reported has overruled the last update.
func (t *task) fault() record.Fault {
	if t.run != nil && t.rec.State == taskFinished {
		return noFault
	}
	return t.rec.Fault
}

// mayWorkElsewhere reports whether a task has failed in a way that its agent could have caused. Its own limits are the
// same on all.
func (t *task) mayWorkElsewhere() bool {
	return t.fault() != noFault && !isOutOfMemory(t.rec) && t.rec.Reason != reasonDisk
}
