package model

import (
	"errors"
	"fmt"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
)

type connState int

const (
	connected    connState = iota
	disconnected           // its scheduler disconnected, and may return within failover_timeout
	recovered              // known only from agents since the master restarted
)

// framework is the master's state of a framework.
type framework struct {
	id             string
	info           *mesos.FrameworkInfo // replaced, never modified
	roles          []string
	suppressed     map[string]bool
	partitionAware bool // PARTITION_AWARE
	state          connState
	active         bool // receives offers
	stream         StreamID
	streamUUID     string

	registered, reregistered, unregistered time.Time

	tasks       *ordered[string, *task]
	unreachable *ordered[string, *task]
	done        []*task // completed tasks, oldest first
	offers      *ordered[string, *offer]
	inverse     *ordered[string, *inverseOffer]

	filters        map[filterKey][]filter
	inverseFilters map[string]time.Time // agent id: expiry

	failover, heartbeat *timer
}

// task is the master's state of a task.
type task struct {
	taskState
	framework *framework
	slave     *slave // nil once the agent was removed
}

// Subscribe handles a scheduler's SUBSCRIBE call. If the response's code is 200, its stream is open. A rejected
// subscription gets an ERROR event, and its stream is closed.
func (m *Model) Subscribe(now time.Time, c *scheduler.Call) (resp Response) {
	m.step(now, func() {
		if m.master == nil {
			resp = reject(503, "No master")
		} else if err := ValidateScheduler(c); err != nil {
			resp = badRequest("Failed to validate scheduler::Call: %v", err)
		} else {
			resp = Response{Code: 200, Stream: m.newStream(), StreamUUID: m.uuid()}
			m.master.subscribe(c.Subscribe, resp)
		}
	})
	return resp
}

func (ma *master) subscribe(c *scheduler.Call_Subscribe, resp Response) {
	info := *c.FrameworkInfo
	err := ma.validateFramework(&info)
	if err == nil {
		err = validateSuppressed(&info, c.SuppressedRoles)
	}
	if err == nil {
		err = ma.m.authorizeRoles(&info)
	}
	if err != nil {
		ma.rejectStream(resp.Stream, err.Error())
		return
	}
	if info.GetID().GetValue() == "" {
		info.ID = &mesos.FrameworkID{Value: fmt.Sprintf("%s-%04d", ma.id, ma.nextFramework)}
		ma.nextFramework++
		f := ma.addFramework(&info, c.SuppressedRoles)
		f.registered, f.reregistered = ma.m.now, ma.m.now
		ma.connect(f, resp)
		ma.publishFrameworkAdded(f)
		return
	}
	f := ma.frameworks.get(info.ID.Value)
	if f == nil {
		f = ma.addFramework(&info, c.SuppressedRoles)
		f.state = recovered
	}
	// As in Mesos, changes of a framework's user and checkpoint are silently ignored.
	info.User, info.Checkpoint = f.info.User, f.info.Checkpoint
	if err := validateFrameworkChange(f.info, &info); err != nil {
		ma.rejectStream(resp.Stream, err.Error())
		return
	}
	ma.changeFramework(f, &info, c.SuppressedRoles)
	ma.resubscribe(f, resp)
}

// resubscribe gives a known framework a new stream. The latest subscription always wins.
func (ma *master) resubscribe(f *framework, resp Response) {
	if f.state == recovered {
		f.registered = ma.m.now
	}
	f.reregistered = ma.m.now
	if f.state == connected {
		ma.closeScheduler(f, "Framework failed over")
	}
	for _, o := range f.offers.values() {
		ma.discardOffer(o, noFilter)
	}
	for _, o := range f.inverse.values() {
		ma.removeInverseOffer(o, false)
	}
	ma.connect(f, resp)
	ma.publishFrameworkUpdated(f)
	ma.notifyAgents(f)
}

func (ma *master) validateFramework(info *mesos.FrameworkInfo) error {
	if err := validateFrameworkInfo(info); err != nil {
		return err
	}
	if err := ma.m.validateListed(info); err != nil {
		return err
	}
	if ma.completed.has(info.GetID().GetValue()) {
		return errors.New("Framework has been removed")
	}
	return nil
}

func (ma *master) rejectStream(stream StreamID, reason string) {
	ma.m.emit(SchedulerEvent{stream, &scheduler.Event{Type: scheduler.Event_ERROR,
		Error: &scheduler.Event_Error{Message: reason}}})
	ma.m.emit(CloseStream{stream})
}

func (ma *master) addFramework(info *mesos.FrameworkInfo, suppressed []string) *framework {
	f := &framework{
		id: info.ID.Value, tasks: newOrdered[string, *task](), unreachable: newOrdered[string, *task](),
		offers: newOrdered[string, *offer](), inverse: newOrdered[string, *inverseOffer](),
		suppressed: map[string]bool{}, filters: map[filterKey][]filter{}, inverseFilters: map[string]time.Time{},
	}
	f.setInfo(info)
	for _, role := range suppressed {
		f.suppressed[role] = true
	}
	ma.frameworks.set(f.id, f)
	return f
}

func (f *framework) setInfo(info *mesos.FrameworkInfo) {
	f.info = info
	f.roles = rolesOf(info)
	f.partitionAware = hasCapability(info, mesos.FrameworkInfo_Capability_PARTITION_AWARE)
}

// recoverFramework adds a framework that an agent reported and the master did not know. It is removed
// unless its scheduler subscribes within failover_timeout.
func (ma *master) recoverFramework(info *mesos.FrameworkInfo) *framework {
	f := ma.addFramework(info, nil)
	f.state = recovered
	ma.startFailover(f)
	return f
}

// connect opens the framework's new stream, which starts with SUBSCRIBED and a heartbeat.
func (ma *master) connect(f *framework, resp Response) {
	ma.m.stop(f.failover)
	ma.m.stop(f.heartbeat)
	f.state, f.stream, f.streamUUID = connected, resp.Stream, resp.StreamUUID
	ma.schedulers[resp.Stream] = f
	interval := ma.m.opts.HeartbeatInterval.Seconds()
	info := ma.info
	ma.send(f, &scheduler.Event{Type: scheduler.Event_SUBSCRIBED, Subscribed: &scheduler.Event_Subscribed{
		FrameworkID: &mesos.FrameworkID{Value: f.id}, HeartbeatIntervalSeconds: &interval, MasterInfo: &info}})
	ma.heartbeat(f)
	f.active = true
	ma.alloc.scheduleNow()
}

var heartbeat = &scheduler.Event{Type: scheduler.Event_HEARTBEAT}

func (ma *master) heartbeat(f *framework) {
	ma.send(f, heartbeat)
	f.heartbeat = ma.m.after(ma.m.opts.HeartbeatInterval, func() { ma.heartbeat(f) })
}

// send sends an event to the framework. As in Mesos, the event is lost if the framework is not
// connected.
func (ma *master) send(f *framework, e *scheduler.Event) {
	if f.state == connected {
		ma.m.emit(SchedulerEvent{f.stream, e})
	}
}

// closeScheduler closes a framework's stream. Unless reason is "", it first sends it in an ERROR event.
func (ma *master) closeScheduler(f *framework, reason string) {
	if reason != "" {
		ma.send(f, &scheduler.Event{Type: scheduler.Event_ERROR, Error: &scheduler.Event_Error{Message: reason}})
	}
	ma.m.emit(CloseStream{f.stream})
	delete(ma.schedulers, f.stream)
	ma.m.stop(f.heartbeat)
}
