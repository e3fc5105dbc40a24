package httpapi

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/discovery/directory"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/freshness"
	"github.com/perigee-sched/perigee/scheduler/query/attention"
	"github.com/perigee-sched/perigee/scheduler/tasks/taskexec"
	"github.com/perigee-sched/perigee/scheduler/verify/resolve"
	"github.com/perigee-sched/perigee/scheduler/verify/sources"
)

// handlerDeps holds the state and dependencies that all handlers share.
type handlerDeps struct {
	Options
	specs    *directory.Specs
	metrics  *metrics
	streams  *openStreams
	ctx      context.Context // ends when the server stops, and all streams with it
	monitor  *freshness.Monitor
	pulls    *pulls
	browser  *taskexec.Browser
	resolver *resolve.Resolver
	sources  *sources.Checker
	finder   *attention.Finder
	// permissions has those of the operations in the OpenAPI document, by ID.
	permissions map[string]permission

	// beforeLogs caches a func() string by task, since live pages read the same failed deploys many times.
	beforeLogs sync.Map
}

// hasObservations reports whether the view has the observations of the cluster, or no other scheduler could have
// them.
func (s *handlerDeps) hasObservations(v *engine.View) bool { return v.Leads || !s.Scheduler.Standby() }

// streamContext returns a context that ends with the request, when the server stops, or when the caller's
// credentials become invalid. In the last case, its cause is a *problem. A stream that trackStream has counted also
// ends when another scheduler should serve it.
func (s *handlerDeps) streamContext(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, release := s.credentialContext(ctx)
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(s.ctx, cancel)
	rerouted := context.Background()
	if w := writerOf(ctx); w != nil && w.stream && w.rerouted != nil {
		rerouted = w.rerouted
	}
	detach := context.AfterFunc(rerouted, cancel)
	return ctx, func() { detach(); stop(); cancel(); release() }
}

// credentialContext is like streamContext, but does not end when the server stops.
func (s *handlerDeps) credentialContext(ctx context.Context) (context.Context, context.CancelFunc) {
	c := callerOf(ctx)
	ctx, cancel := context.WithCancelCause(ctx)
	release := func() { cancel(nil) }
	if c.expiresAt != 0 {
		var cancelDeadline context.CancelFunc
		ctx, cancelDeadline = context.WithDeadlineCause(ctx, time.UnixMilli(c.expiresAt), errTokenExpired(c))
		release = func() { cancelDeadline(); cancel(nil) }
	}
	if !c.token && c.task == nil {
		return ctx, release
	}
	entry := &openStream{c, cancel}
	s.streams.add(entry)
	return ctx, func() { s.streams.remove(entry); release() }
}

// problemCause returns the problem that ended a context from streamContext, or nil if the caller's credentials are
// still valid.
func problemCause(ctx context.Context) *problem {
	if p, ok := errors.AsType[*problem](context.Cause(ctx)); ok {
		return p
	}
	return nil
}

// setRoleHeaders sets the headers with this scheduler's role and version, the index of its state, and the leader.
func (s *handlerDeps) setRoleHeaders(w *responseWriter) {
	v, leader := s.Scheduler.View(), s.Scheduler.Leader()
	w.setIndex(v)
	w.Header().Set(api.HeaderVersion, s.Version)
	w.Header().Set(api.HeaderRole, api.RoleStandby)
	if s.Scheduler.Leads() {
		w.Header().Set(api.HeaderRole, api.RoleLeader)
	}
	if leader != "" {
		w.Header().Set(api.HeaderLeader, leader)
	}
}

// Freshness returns whether this scheduler's state is current. Run keeps it up to date.
func (s *handlerDeps) Freshness() freshness.Verdict {
	verdict, _ := s.monitor.Verdict()
	verdict.Unconfirmed = s.IsUnconfirmed != nil && s.IsUnconfirmed()
	return verdict
}
