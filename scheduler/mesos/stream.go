package mesos

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/mesos/mesos-go/api/v1/lib/scheduler"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// readEvents passes events to core until the stream ends, and returns the reason.
func (s *session) readEvents(ctx context.Context, records *recordReader) error {
	for {
		e, err := s.nextEvent(records)
		if err != nil {
			return err
		}
		if err := s.handle(ctx, e); err != nil {
			return err
		}
	}
}

// nextEvent reads the next event. It skips events that cannot be decoded: Mesos repeats updates, and a new
// subscription would only bring the same event again.
func (s *session) nextEvent(records *recordReader) (*scheduler.Event, error) {
	for {
		record, err := records.next()
		var timeout net.Error
		switch {
		case errors.Is(err, io.EOF):
			return nil, disconnectf("the master closed the stream")
		case errors.As(err, &timeout) && timeout.Timeout():
			return nil, disconnectf("the master was silent for too long: no heartbeat, no event")
		case err != nil:
			return nil, disconnectf("read events: %v", err)
		}
		e, err := s.decoder.decode(record)
		if err != nil {
			s.driver.stats.malformed.Add(1)
			s.driver.log.Error("malformed event from mesos", "error", err, "bytes", len(record))
			continue
		}
		count(&s.driver.stats.events, int32(e.Type))
		return e, nil
	}
}

// handle processes one event.
func (s *session) handle(ctx context.Context, e *scheduler.Event) error {
	switch e.Type {
	case scheduler.Event_HEARTBEAT:
		s.heartbeats++
	case scheduler.Event_ERROR:
		return classifyRejection(e.GetError().GetMessage())
	}
	if event := s.translate(e); event != nil && !s.delayStartFailure(event) {
		return s.driver.outbox.putBlocking(ctx, event)
	}
	return nil
}

// translate returns the input for core that an event results in. It returns nil for types that core does
// not use, and if the field for the event's type is missing.
func (s *session) translate(e *scheduler.Event) core.Input {
	switch {
	case e.Type == scheduler.Event_OFFERS && e.Offers != nil:
		e.Offers.Offers = s.withoutOverdue(e.Offers.Offers)
		return s.handleOffers(e.Offers)
	case e.Type == scheduler.Event_RESCIND && e.Rescind != nil:
		id := e.Rescind.OfferID.Value
		s.driver.offers.take([]string{id})
		return core.Rescinded{Offer: id}
	case e.Type == scheduler.Event_INVERSE_OFFERS && e.InverseOffers != nil:
		return s.handleInverseOffers(e.InverseOffers)
	case e.Type == scheduler.Event_RESCIND_INVERSE_OFFER && e.RescindInverseOffer != nil:
		id := e.RescindInverseOffer.InverseOfferID.Value
		s.driver.maintenance.rescind(id)
		signal(s.driver.agentsDue) // the new list has the current schedule
		return core.InverseRescinded{Offer: id}
	case e.Type == scheduler.Event_UPDATE && e.Update != nil:
		u, err := coreUpdate(&e.Update.Status)
		if err != nil {
			s.driver.log.Warn("malformed report from an executor", "error", err)
		}
		s.driver.unlisted.observeUpdate(&u)
		if u.Report != nil && u.Report.Program != s.driver.o.Executor.cachedPath() {
			u.Report.Program = ""
		}
		u.Message = s.driver.o.Executor.explainFetchError(s.driver.slow.observeUpdate(u, &s.driver.agentFlags))
		u.Message += dockerVersionAdvice(u)
		s.correctIfOverdue(&u)
		if s.driver.dockerPulls.observeUpdate(u) {
			return nil
		}
		return u
	case e.Type == scheduler.Event_FAILURE && e.Failure != nil:
		return s.handleFailure(e.Failure)
	}
	return nil
}

func (s *session) handleOffers(e *scheduler.Event_Offers) core.Offers {
	framework := s.framework()
	for i := range e.Offers {
		dropForeign(&e.Offers[i], framework)
	}
	s.driver.offers.put(e.Offers)
	out := core.Offers{Offers: make([]placement.Offer, len(e.Offers))}
	for i := range e.Offers {
		out.Offers[i] = coreOffer(&e.Offers[i], *framework)
		out.Offers[i].Maintenance = windowOf(e.Offers[i].Unavailability)
		out.Offers[i].Barred = offerBarReason(&e.Offers[i], s.region, time.Now())
		out.Offers[i].URL = s.driver.withAgentScheme(out.Offers[i].URL)
		agent := out.Offers[i].Agent
		if changed := s.driver.maintenance.put(agent, out.Offers[i].Maintenance, ""); changed || !s.seenAgents[agent] {
			s.seenAgents[agent] = true
			if s.hasListed.Load() { // else the first list will have it
				signal(s.driver.agentsDue)
			}
		}
	}
	return out
}

func (s *session) handleInverseOffers(e *scheduler.Event_InverseOffers) core.InverseOffers {
	out := core.InverseOffers{Offers: make([]core.InverseOffer, len(e.InverseOffers))}
	for i := range e.InverseOffers {
		o := &e.InverseOffers[i]
		out.Offers[i] = core.InverseOffer{
			ID: o.OfferID.Value, Agent: o.AgentID.GetValue(), Maintenance: windowOf(&o.Unavailability),
		}
		if s.driver.maintenance.put(out.Offers[i].Agent, out.Offers[i].Maintenance, out.Offers[i].ID) {
			signal(s.driver.agentsDue)
		}
	}
	return out
}

// handleFailure handles the failure of an agent or executor.
func (s *session) handleFailure(e *scheduler.Event_Failure) core.Input {
	if e.AgentID == nil {
		return nil
	}
	if e.ExecutorID != nil {
		s.driver.log.Info("executor ended", "executor", e.ExecutorID.Value, "agent", e.AgentID.Value,
			"wait_status", e.GetStatus())
		return core.ExecutorExited{Agent: e.AgentID.Value, Executor: e.ExecutorID.Value,
			Clean: e.Status != nil && *e.Status == 0}
	}
	delete(s.seenAgents, e.AgentID.Value)
	s.driver.maintenance.put(e.AgentID.Value, placement.Window{}, "")
	signal(s.driver.agentsDue)
	return core.AgentRemoved{Agent: e.AgentID.Value}
}
