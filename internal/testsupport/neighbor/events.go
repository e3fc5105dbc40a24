package neighbor

import (
	"errors"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler/calls"
)

// handleEvents runs until the stream ends or a call fails.
func (f *Framework) handleEvents(events *stream) {
	defer events.body.Close()
	for {
		e, err := events.next()
		f.mu.Lock()
		if err == nil {
			err = f.handleEvent(e)
		}
		f.err = err
		f.mu.Unlock()
		if err != nil {
			return
		}
	}
}

func (f *Framework) handleEvent(e *scheduler.Event) error {
	if e.Update != nil {
		return f.handleUpdate(e.Update.Status)
	}
	var errs []error
	for _, o := range e.Offers.GetOffers() {
		errs = append(errs, f.handleOffer(&o))
	}
	return errors.Join(errs...)
}

func (f *Framework) handleUpdate(s mesos.TaskStatus) error {
	f.tasks[s.TaskID.Value] = s
	if s.UUID == nil {
		return nil
	}
	return f.call(calls.Acknowledge(s.AgentID.GetValue(), s.TaskID.Value, s.UUID))
}

func (f *Framework) handleOffer(o *mesos.Offer) error {
	var operations []mesos.Offer_Operation
	if f.request != nil && f.request.host == o.Hostname {
		operations = f.request.plan(o)
	}
	if operations == nil {
		// The filter lets larger offers pass, and the next request's REVIVE clears it.
		return f.call(calls.Decline(o.ID).With(calls.RefuseSeconds(time.Hour)))
	}
	f.request = nil
	accept := &scheduler.Call{Type: scheduler.Call_ACCEPT,
		Accept: &scheduler.Call_Accept{OfferIDs: []mesos.OfferID{o.ID}, Operations: operations}}
	return errors.Join(f.call(calls.Suppress()), f.call(accept))
}
