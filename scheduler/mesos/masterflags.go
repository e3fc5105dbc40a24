package mesos

import (
	"context"
	"errors"
	"strconv"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/master"

	"github.com/perigee-sched/perigee/internal/libprocess"
)

// masterFlags are the flags of a master that the driver depends on.
type masterFlags struct {
	reregisterTimeout time.Duration // how long agents may take to reregister
	offerTimeout      time.Duration // 0 if offers do not time out
	pingTimeout       time.Duration
	maxPingTimeouts   int
	// mayLimitRemovals means that --agent_removal_rate_limit is set, or that the master does not tell.
	mayLimitRemovals bool
	// mayHideRoles means that the master has an authorizer, or does not tell.
	mayHideRoles bool
}

// defaultMasterFlags has Mesos's defaults.
var defaultMasterFlags = masterFlags{
	reregisterTimeout: 10 * time.Minute, pingTimeout: 15 * time.Second, maxPingTimeouts: 5, mayLimitRemovals: true,
	mayHideRoles: true,
}

func parseMasterFlags(all []mesos.Flag) masterFlags {
	f := defaultMasterFlags
	f.mayLimitRemovals, f.mayHideRoles = false, false
	durations := map[string]*time.Duration{
		"agent_reregister_timeout": &f.reregisterTimeout, "offer_timeout": &f.offerTimeout,
		"agent_ping_timeout": &f.pingTimeout,
	}
	for _, flag := range all {
		if d, err := libprocess.ParseDuration(flag.GetValue()); err == nil && d > 0 && durations[flag.Name] != nil {
			*durations[flag.Name] = d
		}
		if n, err := strconv.Atoi(flag.GetValue()); err == nil && n > 0 && flag.Name == "max_agent_ping_timeouts" {
			f.maxPingTimeouts = n
		}
		if flag.Name == "agent_removal_rate_limit" && flag.GetValue() != "" {
			f.mayLimitRemovals = true
		}
		hasACLs := flag.Name == "acls" && flag.GetValue() != ""
		if hasACLs || flag.Name == "authorizers" && flag.GetValue() != "local" {
			f.mayHideRoles = true
		}
	}
	return f
}

// reregisterDeadline adds a tenth, because the master gives up on agents one at a time.
func (f masterFlags) reregisterDeadline() time.Duration {
	return f.reregisterTimeout + f.reregisterTimeout/10
}

// disconnectedDeadline returns how long an agent may stay disconnected. With a limit on removals, that is the longest
// that the master's pings take to fail. Otherwise the master decides first, and it gives more time to an agent that
// responds to pings while it recovers.
func (f masterFlags) disconnectedDeadline() time.Duration {
	if f.mayLimitRemovals {
		return time.Duration(f.maxPingTimeouts+1) * f.pingTimeout
	}
	return f.reregisterDeadline()
}

// masterFlags returns the flags of the master, or their defaults. It asks until the master has responded once.
func (s *session) masterFlags(ctx context.Context) masterFlags {
	s.flagsMu.Lock()
	defer s.flagsMu.Unlock()
	if s.flags != nil {
		return *s.flags
	}
	response, err := s.driver.operatorCall(ctx, s.master, master.Call_GET_FLAGS)
	if err == nil {
		s.flags = new(parseMasterFlags(response.GetGetFlags().GetFlags()))
		return *s.flags
	}
	s.logFailure(readMasterFlags, err)
	if errors.As(err, new(*libprocess.Rejection)) {
		s.flags = &defaultMasterFlags
	}
	return defaultMasterFlags
}
