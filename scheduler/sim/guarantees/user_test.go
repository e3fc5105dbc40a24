package guarantees

import (
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// user has what the service's owner has done, and therefore expects.
type user struct {
	file       jobFile // as last deployed
	baseline   int     // the number of the last deploy before the phase
	defects    []defect
	isQuiet    bool    // tasks have no work to finish before they stop
	slow       version // whose tasks take long to start
	isReleased bool    // the gate and the phase's update.before let the deploy pass

	mayFail       map[version]bool // versions that have given their deploy a reason to fail
	sizeAtRequest int              // before the last request
	wasSteady     bool             // no deploy or override was in progress then
	isScaling     bool             // a scale is being requested
	isUndoing     bool             // a cancellation or rollback is being requested

	recounted  version // of the last file in which only the count was edited
	scale      *temporaryScale
	skipsUntil time.Time // the end of the last skip-health
}

type temporaryScale struct {
	from, to int
	until    time.Time
}

// refusal ends a sequence whose last disturbance Perigee has rejected, as the value of a panic.
type refusal struct{}

func (w *world) skipsHealth() bool { return w.now.Before(w.skipsUntil) }

func (w *world) submit(op core.Op) core.Reply {
	w.deliver()
	w.tracef("request %T", op)
	w.sizeAtRequest = int(w.job.GetInstances())
	w.wasSteady = w.rollout == nil && w.job.GetTimed() == nil
	w.send(core.Request{ID: 1, Actor: "ann", Op: op})
	reply := w.step()[0]
	if reply.Err != nil {
		w.tracef("  refused: %s %v", reply.Err.Detail, reply.Err.Fields)
	}
	return reply
}

// request submits an operation that Perigee must accept.
func (w *world) request(op core.Op) core.Result {
	reply := w.submit(op)
	if reply.Err != nil {
		w.fail(violation{0, "a valid request is refused: " + reply.Err.Detail})
	}
	return reply.Result
}

// attempt submits an operation that Perigee may refuse.
func (w *world) attempt(op core.Op) core.Result {
	reply := w.submit(op)
	if reply.Err != nil {
		panic(refusal{})
	}
	return reply.Result
}

func (w *world) deployFile() core.Result {
	return w.request(core.PutJob{Job: w.parse(w.file), Supersede: true})
}

func (w *world) deployNext(hasMigration bool) {
	w.file.version++
	w.file.hasMigration = hasMigration
	if w.sidecar == brokenSidecar && !w.hasSidecarBaseline() {
		w.mayFail[w.file.version] = true
	}
	w.deployFile()
}

func (w *world) steer(action core.Steer) {
	w.request(core.SteerDeploy{Job: serviceKey, Action: action})
}

func (w *world) undo(op core.Op) core.Result {
	if w.recounted != noVersion { // undoing that changes instances, too
		w.scale = nil
	}
	w.isUndoing = true
	defer func() { w.isUndoing = false }()
	return w.attempt(op)
}

// scaleTo acts as the user, or as the autoscaler if the service has one.
func (w *world) scaleTo(n int) {
	if w.service.isAutoscaled {
		w.resize(core.Autoscale{Job: serviceKey, Revision: w.job.Revision, From: w.size(), To: n, Reason: "load"})
		return
	}
	w.scale = nil
	w.resize(core.ScaleJob{Job: serviceKey, Instances: n})
}

func (w *world) resize(op core.Op) {
	w.isScaling = true
	w.latest().restoresSize = false
	w.attempt(op)
	w.isScaling = false
}
