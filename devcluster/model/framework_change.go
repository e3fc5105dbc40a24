package model

import (
	"slices"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
)

// Closed reports that a client closed a stream or that its connection broke.
func (m *Model) Closed(now time.Time, stream StreamID) {
	m.step(now, func() {
		if m.master != nil && m.master.streamClosed(stream) {
			return
		}
		for _, h := range m.hosts.all() {
			if h.agent != nil && h.agent.streamClosed(stream) {
				return
			}
		}
	})
}

func (ma *master) streamClosed(stream StreamID) bool {
	if f := ma.schedulers[stream]; f != nil {
		ma.disconnect(f)
		return true
	}
	if o := ma.operators.get(stream); o != nil {
		ma.m.stop(o.heartbeat)
		ma.operators.delete(stream)
		return true
	}
	return false
}

func (ma *master) disconnect(f *framework) {
	delete(ma.schedulers, f.stream)
	ma.m.stop(f.heartbeat)
	f.state, f.stream, f.streamUUID = disconnected, 0, ""
	ma.deactivateFramework(f)
	ma.startFailover(f)
}

func (ma *master) deactivateFramework(f *framework) {
	f.active = false
	clear(f.filters)
	clear(f.inverseFilters)
	for _, o := range f.offers.values() {
		ma.discardOffer(o, noFilter)
	}
	for _, o := range f.inverse.values() {
		ma.removeInverseOffer(o, false)
	}
}

func (ma *master) startFailover(f *framework) {
	timeout := time.Duration(min(f.info.GetFailoverTimeout(), 1e9) * float64(time.Second))
	f.failover = ma.m.after(max(timeout, 0), func() {
		if ma.isAlive() && f.state != connected {
			ma.removeFramework(f)
		}
	})
}

// removeFramework handles TEARDOWN and an expired failover_timeout. It marks the framework's tasks as
// killed before their executors have exited.
func (ma *master) removeFramework(f *framework) {
	m := ma.m
	ma.deactivateFramework(f)
	for _, s := range ma.slaves.all() {
		ma.sendToAgent(s, func(a *agent) { a.shutdownFramework(f.id) })
	}
	for _, t := range append(f.tasks.values(), f.unreachable.values()...) {
		s := m.status(statusFields{task: t.id, agent: t.agentID, state: mesos.TASK_KILLED,
			source: mesos.SOURCE_MASTER, reason: mesos.REASON_FRAMEWORK_REMOVED,
			message: "Framework " + f.id + " removed", executor: t.executorID})
		ma.updateTask(t, s, mesos.TASK_KILLED)
		ma.removeTask(t, false)
	}
	for _, s := range ma.slaves.all() {
		for _, e := range s.executors.values() {
			if e.framework == f {
				ma.removeExecutor(s, e)
			}
		}
		ma.maybeFinishDrain(s)
	}
	if f.state == connected {
		ma.closeScheduler(f, "")
	}
	m.stop(f.failover)
	f.state, f.unregistered = disconnected, m.now
	ma.frameworks.delete(f.id)
	ma.alloc.removeFramework(f)
	ma.completed.set(f.id, f)
	if ma.completed.len() > maxCompleted {
		ma.completed.deleteOldest()
	}
	ma.publishFrameworkRemoved(f)
}

// updateFramework handles UPDATE_FRAMEWORK. Unlike with other calls, the response reports whether it succeeded.
func (ma *master) updateFramework(f *framework, c *scheduler.Call_UpdateFramework) Response {
	info := c.FrameworkInfo
	if err := ma.validateFramework(&info); err != nil {
		return badRequest("Supplied FrameworkInfo is not valid: %v", err)
	}
	if err := validateFrameworkChange(f.info, &info); err != nil {
		return badRequest("FrameworkInfo update is not valid: %v", err)
	}
	if err := validateSuppressed(&info, c.SuppressedRoles); err != nil {
		return badRequest("'UpdateFramework' call is not valid: %v", err)
	}
	if err := ma.m.authorizeRoles(&info); err != nil {
		return reject(403, err.Error())
	}
	changed := !f.info.Equal(&info)
	ma.changeFramework(f, &info, c.SuppressedRoles)
	if changed {
		ma.publishFrameworkUpdated(f)
		ma.notifyAgents(f)
	}
	return okResponse()
}

// changeFramework applies a new FrameworkInfo. For roles that the framework leaves, it rescinds offers
// and drops filters.
func (ma *master) changeFramework(f *framework, info *mesos.FrameworkInfo, suppressed []string) {
	prevRoles, prevSuppressed := f.roles, f.suppressed
	f.setInfo(info)
	clear(f.inverseFilters)
	f.suppressed = map[string]bool{}
	for _, role := range suppressed {
		f.suppressed[role] = true
	}
	for _, role := range prevRoles {
		if !slices.Contains(f.roles, role) || prevSuppressed[role] && !f.suppressed[role] {
			f.clearFilters(role)
		}
	}
	for _, o := range f.offers.values() {
		if !slices.Contains(f.roles, o.role) {
			ma.rescindOffer(o)
		}
	}
	ma.alloc.scheduleAfter(ma.m.now)
}

// notifyAgents sends a framework's new info to all agents.
func (ma *master) notifyAgents(f *framework) {
	info := f.info
	for _, s := range ma.slaves.all() {
		ma.sendToAgent(s, func(a *agent) { a.updateFramework(info) })
	}
}

// revive, like suppress, ignores calls that name a role the framework does not have.
func (ma *master) revive(f *framework, roles []string) {
	roles, ok := f.resolveRoles(roles)
	if !ok {
		return
	}
	for _, role := range roles {
		delete(f.suppressed, role)
		f.clearFilters(role)
	}
	clear(f.inverseFilters) // for all roles
	ma.alloc.scheduleNow()
}

func (ma *master) suppress(f *framework, roles []string) {
	roles, _ = f.resolveRoles(roles)
	for _, role := range roles {
		f.suppressed[role] = true
	}
}

// resolveRoles returns the roles that a call applies to: all of the framework's if roles is empty. It returns false if
// the framework lacks one of them.
func (f *framework) resolveRoles(roles []string) ([]string, bool) {
	if len(roles) == 0 {
		return f.roles, true
	}
	for _, role := range roles {
		if !slices.Contains(f.roles, role) {
			return nil, false
		}
	}
	return roles, true
}
