package sim

import (
	"fmt"
	"time"

	"github.com/mesos/mesos-go/api/v1/lib/scheduler"

	"github.com/perigee-sched/perigee/devcluster/model"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// sendNextCall sends the next call to Mesos. SUBSCRIBE, and calls that no write precedes, are sent only while no
// other scheduler can have been elected.
func (s *schedulerProcess) sendNextCall() bool {
	if len(s.calls) == 0 || s.isMasterBusy() {
		return false
	}
	c := s.calls[0]
	sub, isSubscribe := c.Call.(core.Subscribe)
	leaseExpired := !s.mono().Before(s.renewed.Add(sessionTimeout))
	if leaseExpired && (c.bare || isSubscribe) && s.w.opts.Mutant != MutantDeadline {
		s.w.cover("calls withheld after the lease's deadline")
		return false
	}
	s.calls = s.calls[1:]
	if isSubscribe {
		s.subscribe(sub)
	} else {
		s.sendCall(c)
		s.reportResponse(c)
	}
	return true
}

// sendCall sends one call to Mesos. Without a subscription, calls are dropped, and dropped launches are
// reported.
func (s *schedulerProcess) sendCall(c queuedCall) {
	accept, isAccept := c.Call.(core.Accept)
	report := func(err string) {
		if isAccept {
			s.inbox = append(s.inbox, accept.Response(err))
		}
	}
	if s.stream == 0 {
		report("not subscribed")
		return
	}
	if isCall[core.ListAgents](c.Call) {
		s.listAgents()
		return
	}
	s.w.checks.observeCall(c.Call)
	message, err := s.translator.Call(c.Call)
	if err != nil {
		if isAccept {
			s.w.cover("launch withheld, its offer is gone")
		}
		report(err.Error())
	}
	if message == nil {
		return
	}
	if s.mesosPartitioned {
		s.disconnect("no answer")
		report("no answer")
		return
	}
	if s.maybeDropCall(c.Call) {
		return
	}
	s.disturbOperations(accept, message.Accept)
	resp := s.w.model.Call(s.w.now, s.uuid, message)
	s.w.trace("scheduler %d: call %s %s: %d %s", s.number, message.Type, callTarget(c.Call), resp.Code, resp.Text)
	if resp.Code == 200 || resp.Code == 202 {
		s.w.checks.roles.observeMessage(message)
		s.w.checks.checkAcceptedCall(s, c)
		if len(accept.Operations) > 0 {
			s.listAgents()
		}
	}
	if update, isUpdate := c.Call.(core.UpdateRoles); isUpdate && s.reportUpdate(update, resp) {
		return
	}
	switch {
	case err != nil:
	case resp.Code == 202:
		report("")
	default:
		if isAccept {
			s.w.cover("launch gets no 202")
		}
		report(resp.Text)
		s.disconnect(resp.Text)
	}
}

// reportUpdate passes on the response to a change of roles, and reports whether the subscription continues.
func (s *schedulerProcess) reportUpdate(update core.UpdateRoles, resp model.Response) bool {
	e, isFinal := s.translator.UpdateResponse(update, resp.Code, resp.Text)
	if !isFinal {
		return false
	}
	if e.Refusal == "" {
		s.w.cover("roles changed in place")
	} else {
		s.w.cover("change of roles refused")
	}
	s.inbox = append(s.inbox, e)
	return true
}

func (w *world) losesMessages() bool { return !w.calm && w.uses(withLostMessages) }

// maybeDropCall silently drops some calls between the master and an agent, and reports whether it dropped this one.
func (s *schedulerProcess) maybeDropCall(call core.Call) bool {
	point, oneIn := "", 0
	switch call.(type) {
	case core.Kill:
		point, oneIn = "KILL lost", 8
	case core.Acknowledge:
		point, oneIn = "acknowledgement lost", 30
	}
	if point == "" || !s.w.losesMessages() || !s.w.chance(oneIn) {
		return false
	}
	s.w.cover(point)
	s.w.trace("scheduler %d: %s: %s", s.number, point, callTarget(call))
	return true
}

// callTarget names the task or the role of a call, for the trace.
func callTarget(c core.Call) string {
	switch c := c.(type) {
	case core.Accept:
		return fmt.Sprint(taskIDs(c))
	case core.Kill:
		return c.Task
	case core.Acknowledge:
		return c.Task
	case core.Suppress:
		return c.Role
	case core.Revive:
		return c.Role
	}
	return ""
}

func taskIDs(a core.Accept) []string {
	ids := make([]string, len(a.Launches))
	for i, l := range a.Launches {
		ids[i] = l.Task
	}
	return ids
}

func (s *schedulerProcess) subscribe(sub core.Subscribe) {
	if !s.w.masterUp || s.mesosPartitioned {
		s.reconnect = true
		return
	}
	if s.stream != 0 {
		s.w.model.Closed(s.w.now, s.stream)
		s.stream = 0
	}
	s.w.checks.checkSubscribe(s)
	clear(s.w.checks.offers.held)
	message := s.translator.Subscribe(sub)
	resp := s.w.model.Subscribe(s.w.now, message)
	s.w.trace("scheduler %d: SUBSCRIBE: %d %s", s.number, resp.Code, resp.Text)
	if resp.Code != 200 {
		panic(violation(fmt.Sprintf("SUBSCRIBE was rejected: %d %s", resp.Code, resp.Text)))
	}
	s.w.checks.roles.observeMessage(message)
	s.stream, s.uuid = resp.Stream, resp.StreamUUID
}

// whenRunning calls do, which delivers an external event to the process. If the process is paused, do runs when it
// resumes.
func (s *schedulerProcess) whenRunning(do func()) {
	if s.paused {
		s.missed = append(s.missed, do)
		return
	}
	do()
}

// handleEvent handles an event from Mesos. Some events are delayed, duplicated or lost.
func (s *schedulerProcess) handleEvent(e model.SchedulerEvent) {
	if !s.up || e.Stream != s.stream || s.mesosPartitioned {
		return
	}
	if s.maybeDelayEvent(e) {
		return
	}
	switch e.Event.Type {
	case scheduler.Event_SUBSCRIBED:
		id := e.Event.Subscribed.FrameworkID.Value
		s.translator.Subscribed(id)
		s.listing.since = s.w.now
		s.inbox = append(s.inbox, core.Subscribed{FrameworkID: id, Master: "master:5050", Window: s.w.initialWindow()})
		s.listAgents()
		return
	case scheduler.Event_ERROR:
		end := s.translator.Rejection(e.Event.Error.Message)
		if end.RefusesRoles {
			s.w.cover("subscription refused for a role")
		} else {
			s.w.cover("subscription taken over by another scheduler")
		}
		s.endSubscription(end)
		return
	}
	event := s.translator.Event(e.Event)
	if event == nil {
		return
	}
	if in, ok := event.(core.Offers); ok {
		for i, o := range in.Offers {
			in.Offers[i].Barred = barredFor(o.Maintenance, o.Barred)
		}
	}
	s.w.checks.observeEvent(s, event)
	if s.translator.AgentsDue() {
		s.listAgents()
	}
	if removed, ok := event.(core.AgentRemoved); ok {
		s.w.observeAgentRemoved(removed.Agent)
	}
	if u, isUpdate := event.(core.Update); isUpdate && s.w.losesMessages() {
		event = s.perturbUpdate(u)
		if event == nil {
			return
		}
	}
	s.inbox = append(s.inbox, event)
}

// maybeDelayEvent delays some RESCIND and ERROR events while the scheduler keeps running. It reports whether it delayed
// e.
func (s *schedulerProcess) maybeDelayEvent(e model.SchedulerEvent) bool {
	switch e.Event.Type {
	case scheduler.Event_RESCIND, scheduler.Event_ERROR:
	default:
		return false
	}
	if s.late == e.Event || !s.w.losesMessages() || !s.w.chance(3) {
		return false
	}
	s.w.after(s.w.randDuration(3*time.Second), func() {
		s.whenRunning(func() {
			s.late = e.Event
			s.handleEvent(e)
			s.late = nil
		})
	})
	return true
}

// perturbUpdate returns the next update to deliver: it may drop an update (nil), duplicate it, redeliver it later, or
// swap it with the previous one.
func (s *schedulerProcess) perturbUpdate(u core.Update) core.Input {
	switch {
	case len(u.UUID) > 0 && s.w.chance(25):
		s.w.trace("  lost")
		s.w.cover("update lost")
		return nil
	case s.w.chance(25):
		s.w.cover("update repeated")
		s.inbox = append(s.inbox, u)
	case s.w.chance(15):
		s.w.cover("update late")
		stream := s.stream
		s.w.timers.add(s.w.now.Add(time.Duration(s.w.rng.IntN(8000))*time.Millisecond), func() {
			// Updates of one task arrive in order: the next one only after this one was acknowledged.
			if last := s.w.checks.tasks.lastUpdate[u.Task]; s.up && s.stream == stream && len(u.UUID) > 0 &&
				last == string(u.UUID) {
				s.inbox = append(s.inbox, u)
			}
		})
	}
	if n := len(s.inbox); n > 0 && s.w.chance(10) {
		if other, ok := s.inbox[n-1].(core.Update); ok && other.Task != u.Task {
			s.inbox[n-1] = u
			s.w.cover("update overtakes another")
			return other
		}
	}
	return u
}

func (s *schedulerProcess) disconnect(reason string) {
	s.endSubscription(core.Disconnected{Reason: reason})
}

// endSubscription informs the core that the subscription has ended.
func (s *schedulerProcess) endSubscription(end core.Disconnected) {
	if !s.up || s.stream == 0 {
		return
	}
	s.w.trace("scheduler %d is disconnected: %s", s.number, end.Reason)
	s.w.model.Closed(s.w.now, s.stream)
	s.stream = 0
	s.reconnect = true
	clear(s.w.checks.offers.held)
	var kept []queuedCall
	for _, c := range s.calls {
		switch call := c.Call.(type) {
		case core.Accept:
			s.inbox = append(s.inbox, call.Response("disconnected"))
		case core.Subscribe:
			kept = append(kept, c)
			s.reconnect = false
		}
	}
	s.calls = kept
	s.inbox = append(s.inbox, end)
}
