package mesos

import (
	"errors"
	"fmt"
	"strings"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// frameworkInfo describes a framework with further roles. id is "" before Mesos has assigned one.
func frameworkInfo(o *FrameworkOptions, id string, roles []string) *mesos.FrameworkInfo {
	timeout, checkpoint := o.FailoverTimeout.Seconds(), true
	framework := &mesos.FrameworkInfo{
		Name:            o.Name,
		User:            o.User,
		Roles:           append([]string{o.Role}, roles...),
		FailoverTimeout: &timeout,
		Checkpoint:      &checkpoint,
		Principal:       optional(o.Principal),
		WebUiURL:        optional(o.WebUI),
		Hostname:        optional(o.Hostname),
	}
	for _, c := range []mesos.FrameworkInfo_Capability_Type{
		mesos.FrameworkInfo_Capability_MULTI_ROLE,
		mesos.FrameworkInfo_Capability_PARTITION_AWARE,
		mesos.FrameworkInfo_Capability_TASK_KILLING_STATE,
		mesos.FrameworkInfo_Capability_RESERVATION_REFINEMENT,
		mesos.FrameworkInfo_Capability_REGION_AWARE,
	} {
		framework.Capabilities = append(framework.Capabilities, mesos.FrameworkInfo_Capability{Type: c})
	}
	if o.GPUs {
		framework.Capabilities = append(framework.Capabilities,
			mesos.FrameworkInfo_Capability{Type: mesos.FrameworkInfo_Capability_GPU_RESOURCES})
	}
	if id != "" {
		framework.ID = &mesos.FrameworkID{Value: id}
	}
	return framework
}

// subscribeCall returns the SUBSCRIBE message of a framework.
func subscribeCall(o FrameworkOptions, s core.Subscribe) *scheduler.Call {
	framework := frameworkInfo(&o, s.FrameworkID, s.Roles)
	call := &scheduler.Call{
		Type:        scheduler.Call_SUBSCRIBE,
		FrameworkID: framework.ID,
		Subscribe:   &scheduler.Call_Subscribe{FrameworkInfo: framework, SuppressedRoles: s.Roles},
	}
	if s.Suppressed {
		call.Subscribe.SuppressedRoles = framework.Roles
	}
	return call
}

// message converts a call to its Mesos message. An error means that an Accept is impossible; the message, if not nil,
// then declines its offers.
func (s *session) message(c core.Call) (*scheduler.Call, error) {
	m := &scheduler.Call{FrameworkID: &s.launcher.framework, Type: callType(c)}
	switch c := c.(type) {
	case core.Accept:
		return s.acceptMessage(m, c)
	case core.UpdateRoles:
		m.UpdateFramework = s.updateMessage(c)
	case core.Suppress:
		m.Suppress = &scheduler.Call_Suppress{Roles: []string{s.framework().nameOf(c.Role)}}
	case core.Revive:
		m.Revive = &scheduler.Call_Revive{Roles: []string{s.framework().nameOf(c.Role)}}
	case core.Decline:
		s.driver.offers.take(c.Offers)
		m.Decline = &scheduler.Call_Decline{OfferIDs: offerIDs(c.Offers), Filters: refuseFilter(c.RefuseSeconds)}
	case core.RespondInverse:
		ids, filters := offerIDs(c.Offers), refuseFilter(c.RefuseSeconds)
		if c.Accept {
			m.AcceptInverseOffers = &scheduler.Call_AcceptInverseOffers{InverseOfferIDs: ids, Filters: filters}
		} else {
			m.DeclineInverseOffers = &scheduler.Call_DeclineInverseOffers{InverseOfferIDs: ids, Filters: filters}
		}
	case core.Kill:
		m.Kill = &scheduler.Call_Kill{TaskID: mesos.TaskID{Value: c.Task}, AgentID: agentID(c.Agent)}
	case core.ForceKill:
		m.Kill = &scheduler.Call_Kill{TaskID: mesos.TaskID{Value: c.Task}, AgentID: agentID(c.Agent),
			KillPolicy: &mesos.KillPolicy{
				GracePeriod: &mesos.DurationInfo{Nanoseconds: c.Grace * int64(time.Millisecond)},
			}}
	case core.Dismiss:
		m.Shutdown = &scheduler.Call_Shutdown{
			ExecutorID: mesos.ExecutorID{Value: c.Executor}, AgentID: mesos.AgentID{Value: c.Agent},
		}
	case core.MessageExecutor:
		m.Message = &scheduler.Call_Message{
			ExecutorID: mesos.ExecutorID{Value: c.Executor}, AgentID: mesos.AgentID{Value: c.Agent}, Data: c.Data,
		}
	case core.Acknowledge:
		m.Acknowledge = &scheduler.Call_Acknowledge{
			AgentID: mesos.AgentID{Value: c.Agent}, TaskID: mesos.TaskID{Value: c.Task}, UUID: c.UUID}
	case core.Reconcile:
		m.Reconcile = &scheduler.Call_Reconcile{}
		for _, t := range c.Tasks {
			m.Reconcile.Tasks = append(m.Reconcile.Tasks, scheduler.Call_Reconcile_Task{
				TaskID: mesos.TaskID{Value: t.Task}, AgentID: agentID(t.Agent)})
		}
	}
	return m, nil
}

func (s *session) acceptMessage(m *scheduler.Call, c core.Accept) (*scheduler.Call, error) {
	known, offers, missing := s.driver.offers.take(c.Offers)
	launcher := s.launcher.forOffers(offers)
	tasks, err := launcher.taskInfos(c.Agent, c.Launches, offers)
	operations, operationsErr := launcher.operations(c.Operations, offers)
	if len(c.Operations) > 0 {
		s.watchOperations()
	}
	if err = errors.Join(err, operationsErr); len(missing) > 0 {
		err = fmt.Errorf("offer %s is not outstanding (any more)", strings.Join(missing, ", "))
	}
	if err != nil {
		if len(known) == 0 {
			return nil, err
		}
		// Core counts all of the offers as used, so nothing would ever use them if they were kept.
		m.Type = scheduler.Call_DECLINE
		m.Decline = &scheduler.Call_Decline{OfferIDs: offerIDs(known), Filters: refuseFilter(0)}
		return m, err
	}
	s.driver.slow.recordLaunches(c.Launches)
	s.driver.dockerPulls.markLaunched(c)
	if len(tasks) > 0 {
		operations = append(operations, mesos.Offer_Operation{
			Type: mesos.Offer_Operation_LAUNCH, Launch: &mesos.Offer_Operation_Launch{TaskInfos: tasks}})
	}
	m.Accept = &scheduler.Call_Accept{OfferIDs: offerIDs(known), Operations: operations, Filters: refuseFilter(0)}
	return m, nil
}

func callType(c core.Call) scheduler.Call_Type {
	switch c := c.(type) {
	case core.Subscribe:
		return scheduler.Call_SUBSCRIBE
	case core.UpdateRoles:
		return scheduler.Call_UPDATE_FRAMEWORK
	case core.Accept:
		return scheduler.Call_ACCEPT
	case core.Decline:
		return scheduler.Call_DECLINE
	case core.RespondInverse:
		if c.Accept {
			return scheduler.Call_ACCEPT_INVERSE_OFFERS
		}
		return scheduler.Call_DECLINE_INVERSE_OFFERS
	case core.Kill, core.ForceKill:
		return scheduler.Call_KILL
	case core.Dismiss:
		return scheduler.Call_SHUTDOWN
	case core.MessageExecutor:
		return scheduler.Call_MESSAGE
	case core.Acknowledge:
		return scheduler.Call_ACKNOWLEDGE
	case core.Reconcile:
		return scheduler.Call_RECONCILE
	case core.Suppress:
		return scheduler.Call_SUPPRESS
	case core.Revive:
		return scheduler.Call_REVIVE
	}
	panic(fmt.Sprintf("mesos: no such call: %T", c))
}

// isOfferControl reports whether a call changes which offers Mesos makes. Such calls undo each other, so they must
// stay in order.
func isOfferControl(c core.Call) bool {
	switch c.(type) {
	case core.Decline, core.Suppress, core.Revive, core.UpdateRoles:
		return true
	}
	return false
}

func isListAgents(c core.Call) bool {
	_, ok := c.(core.ListAgents)
	return ok
}

// isQuery reports whether a call only requests information. A query changes nothing, so it needs no ordering, and no
// call waits for its response, which can be slow. Core reconciles a task explicitly only after its ACCEPT has a
// response.
func isQuery(c core.Call) bool {
	_, ok := c.(core.Reconcile)
	return ok
}

// laneKey returns the same key for calls that must stay in order: those of one agent.
func laneKey(c core.Call) string {
	switch c := c.(type) {
	case core.Accept:
		return c.Agent
	case core.Kill:
		return c.Agent
	case core.ForceKill:
		return c.Agent
	case core.Dismiss:
		return c.Agent
	case core.MessageExecutor:
		return c.Agent
	case core.Acknowledge:
		return c.Agent
	case core.RespondInverse: // for any number of agents; the order of offers does not matter
		if len(c.Offers) > 0 {
			return c.Offers[0]
		}
	}
	return ""
}

// maxReconcileTasks limits the tasks in one RECONCILE, because the master responds for all of them before it does
// anything else.
const maxReconcileTasks = 1000

// splitCall divides a call that would be too large.
func splitCall(c core.Call) []core.Call {
	r, ok := c.(core.Reconcile)
	if !ok || len(r.Tasks) <= maxReconcileTasks {
		return []core.Call{c}
	}
	var out []core.Call
	for len(r.Tasks) > 0 {
		n := min(maxReconcileTasks, len(r.Tasks))
		out = append(out, core.Reconcile{Tasks: r.Tasks[:n]})
		r.Tasks = r.Tasks[n:]
	}
	return out
}

func offerIDs(ids []string) []mesos.OfferID {
	out := make([]mesos.OfferID, len(ids))
	for i, id := range ids {
		out[i].Value = id
	}
	return out
}

// refuseFilter returns a filter with refuse_seconds. It is set even if 0, since the default is 5 seconds.
func refuseFilter(seconds float64) *mesos.Filters { return &mesos.Filters{RefuseSeconds: &seconds} }

func agentID(id string) *mesos.AgentID {
	if id == "" {
		return nil
	}
	return &mesos.AgentID{Value: id}
}

func optional(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
