package core

import (
	"bytes"
	"encoding/json"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// launch assigns a pending task to an agent, and returns the Launch for Mesos.
func (o *offers) launch(t *task, place placement.Place) Launch {
	cl := t.class
	rec := o.editTask(t)
	rec.Agent, rec.Host, rec.AgentUrl = place.Agent, place.Host, place.URL
	rec.LaunchedAt, rec.NotBefore = o.now, 0
	rec.Ports, rec.PlacedOn, rec.Docker = place.Ports, place.Attributes, place.Docker
	skip := o.healthSkipOf(t)
	rec.ChecksReadiness, rec.SkipHealthUntil = cl.spec.Ready.HasCheck(), skip.Until
	// handleAccepted sets a timer to query it, so this round need not.
	t.updateRound = o.mesos.round
	o.running++
	o.countLaunch(t)
	o.dropReusedEndpoints(t)
	o.setTaskState(t, taskLaunching, "", "")
	if t.run == nil {
		o.recordInstanceLaunch(t)
	}
	program := o.placer.Program(place.Agent)
	t.executor, t.usesCachedExecutor = place.Executor, place.Executor == nil && program != ""
	if t.executor == nil && t.Class().ReusesExecutors() {
		t.executor = &placement.Executor{ID: rec.Id}
	}
	if t.executor != nil {
		t.executor.Task = t
	}
	key, execKey := o.keyForSecrets(t), ExecKey(o.cluster, rec.Id)
	rec.ServesExec = execKey != ""
	volumes := o.attachVolumes(t)
	def := o.definitions.encode(t, skip, volumes, o.uploadConfig(t), key, execKey, o.trust)
	if len(def) > largeDefinition {
		o.large.add(rec.Id, len(def), o.now)
	}
	return Launch{
		Key:      key,
		Executor: t.executor, Program: program, Volumes: volumes,
		Task: rec.Id, Name: rec.Name(), Needs: t.Class().Requests(), Ports: rec.Ports,
		Spec: cl.spec, Image: cl.image, Docker: rec.Docker, Definition: def, ShutdownGrace: shutdownGrace(cl.spec),
	}
}

// beginPass starts a placement pass, unless the launch window is too full for one. While the window is what limits
// launches, production gets seven eighths of it first. The rest goes by priority and fair share, so that a single run
// need not wait until a whole cluster has started.
func (o *offers) beginPass() bool {
	w := &o.mesos.windows.launches
	if !w.isOpen() {
		if o.placer.Queued() > 0 {
			o.throttledAt, o.paced = o.now, false
		}
		return false
	}
	o.room, o.placer.ProductionFirst = w.room(), 0
	if o.room != unlimited {
		launches, interval := o.passLimits()
		if !o.checkDue(o.passedAt + interval) {
			return false
		}
		o.room, o.paced, o.passedAt = min(o.room, launches), o.room > launches, o.now
	}
	if o.isStillThrottled(o.throttledAt) {
		o.placer.ProductionFirst = o.room - (o.room+7)/8
	}
	if o.now < o.recoveringUntil && o.placer.QueuedInstances() > 0 {
		o.placer.ProductionFirst = o.room
	}
	return true
}

// countLaunch counts a task against the launch window.
func (o *offers) countLaunch(t *task) {
	o.room--
	t.acceptingIn = o.mesos.number
	if th := &t.job.throttling; th.waiting {
		th.waiting = false
		if !t.isRelaunch() { // a loop of crashes or preemptions must not postpone its deploy's deadline
			th.launchedAt = o.now
		}
	}
}

// Launches with definitions above largeDefinition bytes are rate-limited: to maxLaunched bytes per launchInterval ms,
// and to maxUnaccepted bytes that Mesos has not yet accepted. More would only pile up in the driver's queue.
const (
	largeDefinition = 4 << 10
	maxLaunched     = 2 << 20
	launchInterval  = 100
	maxUnaccepted   = 8 << 20
)

// largeLaunches counts the bytes of large definitions.
type largeLaunches struct {
	bytes int   // in the current interval
	until int64 // its end, Unix ms

	unaccepted map[string]int // by task
	inFlight   int            // their sum
}

func (l *largeLaunches) add(task string, bytes int, now int64) {
	if now >= l.until {
		l.bytes, l.until = 0, now+launchInterval
	}
	if l.unaccepted == nil {
		l.unaccepted = map[string]int{}
	}
	l.bytes, l.inFlight, l.unaccepted[task] = l.bytes+bytes, l.inFlight+bytes, bytes
}

// markAccepted records that the launch of a task has left the driver.
func (l *largeLaunches) markAccepted(task string) {
	l.inFlight -= l.unaccepted[task]
	delete(l.unaccepted, task)
}

// retryAt returns when to try again to launch a large task, or 0 if one may be launched now.
func (l *largeLaunches) retryAt(now int64) int64 {
	switch {
	case l.bytes >= maxLaunched && now < l.until:
		return l.until
	case l.inFlight >= maxUnaccepted:
		return now + launchInterval
	}
	return 0
}

// shouldDefer reports whether a pending task must wait for a later step: its run is about to be cancelled or moved to
// another deploy, the launch window is full, or enough large tasks were launched for now.
func (o *offers) shouldDefer(pending placement.Task) bool {
	t, ok := pending.(*task)
	if !ok {
		return false
	}
	if t.run != nil && t.run.awaitsSweep() {
		return true
	}
	if o.room <= 0 {
		o.throttledAt, t.job.throttling.waiting, t.job.throttling.at = o.now, true, o.now
		o.placer.Full = true
		if o.paced {
			o.checkDue(o.now + 1)
		}
		return true
	}
	retry := o.large.retryAt(o.now)
	if retry == 0 {
		return false
	}
	size := len(t.class.encodedSpec()) + len(t.class.deploy.rec.Image)
	if t.run != nil {
		size += t.run.inputSize()
	}
	if size <= largeDefinition/2 {
		return false
	}
	o.checkDue(retry)
	return true
}

// shutdownGrace returns the time for an orderly stop, plus 5 s, in ms.
func shutdownGrace(spec *api.Spec) int64 {
	const httpCall, margin = 5_000, 5_000
	grace := spec.StopTime().Millis() + margin
	if spec.Stop.HTTP != nil {
		grace += httpCall
	}
	return grace
}

// definitionEncoder reuses the buffers for encoding definitions, which would otherwise be most of a launch's garbage.
type definitionEncoder struct {
	fields definitionFields
	buf    bytes.Buffer
}

type definitionFields struct {
	api.Definition
	Image json.RawMessage `json:"image,omitempty"`
	Spec  *struct{}       `json:"spec,omitempty"` // appended, since it is already encoded
}

// encode returns a task's api.Definition for its executor, as JSON.
func (e *definitionEncoder) encode(
	t *task, skip api.HealthSkip, volumes []api.AttachedVolume, upload *api.Upload, key, execKey string,
	trust api.Trust,
) []byte {
	d := &e.fields
	*d = definitionFields{
		Image: t.class.deploy.rec.Image,
		Definition: api.Definition{
			Task: t.rec.Id, Job: t.rec.Job, Deploy: t.rec.Deploy, Instance: t.rec.Instance, Run: t.rec.Run,
			Attempt: t.rec.Attempt, Host: t.rec.Host, Upload: upload, ExecKey: execKey, Volumes: volumes,
			SkipHealth: skip, Protocol: api.ProtocolCurrent, Defaults: t.class.unit.Defaults, User: t.class.stageUser,
		},
	}
	if upload != nil || key != "" || execKey != "" {
		d.CA, d.ExtraCA = trust.CA, trust.ExtraCA
	}
	if len(t.class.spec.Files)+len(t.class.spec.EnvTemplates) > 0 {
		d.Attributes = t.rec.PlacedOn
	}
	if t.run != nil {
		d.Parameters, d.Resources = t.run.binding().all(), t.mainResources()
		d.Workflow, d.HasTeardowns = t.run.workflowContext(), t.run.rec.Parent.GetHasTeardowns()
	}
	if t.Class().ReusesExecutors() {
		d.Linger = api.Duration(placement.Linger * time.Millisecond)
		d.Coalesce, d.CoalesceRunning = t.coalescing()
	}
	if len(t.rec.Ports) > 0 {
		d.Ports = make(map[string]uint32, len(t.rec.Ports))
		for i, name := range t.class.spec.Ports {
			d.Ports[name] = t.rec.Ports[i]
		}
	}
	e.buf.Reset()
	if err := json.NewEncoder(&e.buf).Encode(d); err != nil {
		panic(err) // strings and numbers
	}
	open := e.buf.Bytes()[:e.buf.Len()-len("}\n")]
	return slices.Concat(open, []byte(`,"spec":`), t.class.specOf(t), []byte("}"))
}

// uploadConfig returns the upload configuration for a task's executor, nil if there is nothing to upload.
func (s *state) uploadConfig(t *task) *api.Upload {
	u := s.cfg.Upload
	if u == nil || len(t.class.spec.Outputs) == 0 && !u.Logs {
		return nil
	}
	own := *u
	own.Key = TaskKey(s.cluster, t.rec.Id)
	return &own
}
