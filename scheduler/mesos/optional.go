package mesos

import (
	"context"
	"errors"

	"github.com/mesos/mesos-go/api/v1/lib/master"

	"github.com/perigee-sched/perigee/internal/libprocess"
)

// optionalCall is a call to the master that Perigee can schedule without.
type optionalCall struct {
	name        string
	consequence string // if it fails
}

var (
	readSchedule    = optionalCall{"GET_MAINTENANCE_SCHEDULE", "Perigee knows only the maintenance that offers announce"}
	readMasterFlags = optionalCall{"GET_FLAGS", "Perigee assumes the defaults of the master's timeouts"}
	readHiddenUse   = optionalCall{"/slaves", "Perigee calls no machine idle or empty"}
	readQuota       = optionalCall{"/roles", "Perigee does not report an exhausted quota"}
)

// logFailure logs the error of an optional call. A rejection lasts until an operator acts, so it is a warning, once per
// subscription. Other errors are transient.
func (s *session) logFailure(call optionalCall, err error) {
	if errors.As(err, new(*libprocess.Rejection)) && s.isFirstRejection(call) {
		s.driver.log.Warn("the mesos master rejects a call", "call", call.name,
			"consequence", call.consequence, "error", err)
		return
	}
	s.driver.log.Debug("a call to the mesos master failed", "call", call.name, "error", err)
}

func (s *session) isFirstRejection(call optionalCall) bool {
	_, wasRejected := s.rejected.Swap(call, true)
	return !wasRejected
}

// RejectedCall is a call to the operator API that a master rejects.
type RejectedCall struct {
	Call        string
	Consequence string
	*libprocess.Rejection
}

// RejectedCalls tries the calls that a scheduler sends to a master's operator API, and returns those that it rejects.
// It changes nothing.
func (d *Driver) RejectedCalls(ctx context.Context, address string) (rejected []RejectedCall) {
	record := func(call optionalCall, err error) {
		if r := (*libprocess.Rejection)(nil); errors.As(err, &r) {
			rejected = append(rejected, RejectedCall{call.name, call.consequence, r})
		}
	}
	_, err := d.operatorCall(ctx, address, master.Call_GET_AGENTS)
	record(optionalCall{"GET_AGENTS", "Perigee knows agents only from their offers, and starts no container images"},
		err)
	if rejected != nil {
		return rejected // the other calls only add to that list
	}
	_, err = d.operatorCall(ctx, address, master.Call_GET_MAINTENANCE_SCHEDULE)
	record(readSchedule, err)
	_, err = d.operatorCall(ctx, address, master.Call_GET_FLAGS)
	record(readMasterFlags, err)
	_, err = d.roles(ctx, address)
	record(readQuota, err)
	return rejected
}
