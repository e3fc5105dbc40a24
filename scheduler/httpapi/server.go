// Package httpapi implements the HTTP API: its routes, their input, and the format of responses.
//
// It owns the translation between HTTP and the scheduler: from request bodies to core operations, from
// records to the types of package api, from errors to statuses (only in problemOf), and from events and
// states to streams. It also checks before a rollback that the artifacts still exist, which the core cannot
// do without I/O.
//
// It makes no decisions: core defines the effect of a write, package api the valid specs, and the engine when a write
// is durable. Package attention finds the problems that responses report.
//
// Files are named AREA_topic.go, and AREA.go has an area's main part. These areas apply to every request:
//
//   - server: startup, options, middleware, probes, and what handlers share
//   - routes: the table of operations
//   - openapi: the OpenAPI description
//   - auth: who the caller is, and what it may do and see
//   - limits: rate and concurrency limits
//   - peers: the other schedulers, forwarding to the leader, and stale reads
//   - request: parsing input, and executing writes
//   - response: conversion of records, errors, and streams
//
// The other areas have the handlers: jobs, deploys, runs, workflows, tasks, exec, agents, cluster, secrets, events,
// history, usage, and executor, which serves executors and Mesos's fetcher.
package httpapi

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/gorilla/mux"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/discovery/directory"
	"github.com/perigee-sched/perigee/scheduler/query/attention"
	"github.com/perigee-sched/perigee/scheduler/store/lease"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
	"github.com/perigee-sched/perigee/scheduler/tokenuse"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
	"github.com/perigee-sched/perigee/scheduler/verify/signature"
	"github.com/perigee-sched/perigee/scheduler/verify/sources"
)

// Server serves the HTTP API of one scheduler.
type Server struct {
	*relay
	handler http.Handler
	api     *lazyAPI
	cancel  context.CancelFunc // cancels handlerDeps.ctx
}

// New builds the API. It fails if metrics with the same names are already registered.
func New(o Options) (*Server, error) {
	if o.Scheduler == nil {
		return nil, errors.New("the API needs a scheduler")
	}
	if o.Version == "" {
		o.Version = "dev"
	}
	if o.Cluster == "" {
		o.Cluster = "default"
	}
	if o.Production == nil {
		o.Production = core.DefaultProduction
	}
	if o.Metrics == nil {
		o.Metrics = prometheus.NewRegistry()
	}
	if o.Log == nil {
		o.Log = slog.Default()
	}
	if o.FailoverTimeout == 0 {
		o.FailoverTimeout = 10 * time.Second
	}
	if o.Heartbeat == 0 {
		o.Heartbeat = 15 * time.Second
	}
	if o.Stores == nil {
		o.Stores = http.DefaultTransport.(*http.Transport).Clone()
	}
	if o.Images == nil {
		o.Images = registry.New(registry.Options{Transport: o.Stores})
	}
	if o.Keys == nil {
		o.Keys = func() *secrets.Keys { return new(secrets.Keys) }
	}
	if o.TokensIssued == nil {
		o.TokensIssued = func(string) {}
	}
	if o.PastUsage == nil {
		o.PastUsage = &rollup.Archive{Store: new(rollup.Memory), Now: func() int64 { return time.Now().UnixMilli() }}
	}
	if o.Signatures == nil {
		o.Signatures = new(signature.Verifier) // which has no keys
	}
	metrics, err := newMetrics(o.Metrics)
	if err != nil {
		return nil, fmt.Errorf("register the API's metrics: %w", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	shared := &handlerDeps{
		Options:     o,
		specs:       directory.NewSpecs(),
		permissions: map[string]permission{},
		metrics:     metrics,
		streams:     newOpenStreams(ctx, o.Scheduler),
		ctx:         ctx,
		pulls:       &pulls{ctx: ctx, active: map[pullKey]*pull{}},
	}
	shared.finder = &attention.Finder{Specs: shared.specs, Policy: o.Policy, Issuer: o.Issuer,
		MarathonProblem: o.MarathonProblem}
	shared.resolver = shared.newResolver()
	shared.sources = sources.New(o.Scheduler, shared.resolver, o.Log)
	others := &peers{shared, peerTransport(o.PeerTLS)}
	shared.monitor = others.newMonitor()
	shared.browser = newBrowser(others)
	s := &Server{cancel: cancel,
		relay: &relay{&admission{authenticator: &authenticator{peers: others, uses: newTokenUses(others)},
			operations: operations{}, limits: newLimits(o.Limits),
			rejections: newRejections(), largeBodies: newConcurrencyLimiter(1)}}}
	router := mux.NewRouter()
	r := routes{relay: s.relay, router: router, api: &lazyAPI{config: apiConfig(o.Version)},
		bodyBudget: semaphore.NewWeighted(maxRunsBody), errs: new(error),
		pages: newConcurrencyLimiter(maxConcurrentPages)}
	if err := r.register(); err != nil {
		return nil, err
	}
	s.api, s.handler = r.api, s.baseMiddleware(router)
	if o.Front != nil {
		s.handler, err = o.Front(s.handler)
		if err != nil {
			return nil, err
		}
	}
	s.handler = s.checkHost(s.handler)
	return s, nil
}

// Handler returns the handler of the whole API.
func (s *Server) Handler() http.Handler { return s.handler }

// Finder returns the source of the problems that the API reports.
func (s *Server) Finder() *attention.Finder { return s.finder }

// AbsentSchedulers returns the schedulers that were known recently, and are not among members.
func (s *Server) AbsentSchedulers(members []lease.Member) []lease.Member {
	return s.monitor.Absent(members)
}

// UsagePeers returns the other live schedulers, as sources of past usage.
func (s *Server) UsagePeers() (all []rollup.Source) {
	status := s.Scheduler.Status()
	for _, m := range status.Schedulers {
		if m.Address != status.Address {
			all = append(all, usagePeer{s.peers, m.Address})
		}
	}
	return all
}

// shutdownGrace is how long requests in progress may take when the server stops.
const shutdownGrace = 10 * time.Second

// Run serves on l, which it closes, until ctx ends. Then it ends all streams, finishes the other
// requests, and returns nil.
func (s *Server) Run(ctx context.Context, l net.Listener) error {
	server := &http.Server{
		Handler:           s.Handler(),
		ReadHeaderTimeout: 10 * time.Second,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    64 << 10,
		ErrorLog:          slog.NewLogLogger(s.Log.Handler(), slog.LevelDebug),
		TLSConfig:         s.TLS,
	}
	served := make(chan error, 1)
	go func() {
		if s.TLS != nil {
			served <- server.ServeTLS(l, "", "") // the certificate is in TLSConfig
		} else {
			served <- server.Serve(l)
		}
	}()
	var wg sync.WaitGroup
	defer s.streams.work.Wait()
	defer wg.Wait()
	wg.Go(tokenHandlers{s.handlerDeps}.logInitCode)
	wg.Go(func() { s.monitor.Run(s.ctx) })
	select {
	case err := <-served:
		s.cancel()
		return fmt.Errorf("serve the API on %s: %w", l.Addr(), err)
	case <-ctx.Done():
	}
	s.cancel()
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownGrace)
	defer cancel()
	if err := server.Shutdown(grace); err != nil {
		server.Close() // cut off the remaining requests
	}
	<-served
	s.transport.CloseIdleConnections()
	(&http.Client{Transport: s.Stores}).CloseIdleConnections()
	return nil
}

// RoleOf returns the role that an operation requires.
func (s *Server) RoleOf(operation string) access.Role { return s.operations.roleOf(operation) }

// TokenUses returns the saver that the API tells of each use of a token. The caller runs it.
func (s *Server) TokenUses() *tokenuse.Saver { return s.uses.saver }

// Sources returns the checker of images and artifacts that the API asks. The caller runs it.
func (s *Server) Sources() *sources.Checker { return s.sources }

// PeerStatus requests the status of another scheduler of this cluster.
func (s *Server) PeerStatus(ctx context.Context, address string) (*api.Scheduler, error) {
	return s.monitor.Status(ctx, address)
}
