package daemon

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
	"github.com/perigee-sched/perigee/scheduler/store/lease"
	leases "github.com/perigee-sched/perigee/scheduler/store/lease/memory"
)

// OnWork makes the scheduler call hook whenever core turns to other work.
func (o *Options) OnWork(hook core.Tracer) { o.onWork = hook }

// MemoryStorage is a journal and an election that schedulers share instead of a ZooKeeper.
type MemoryStorage struct {
	journal  memory.Storage
	election leases.Election
}

// SetLag makes standbys see each write that much later than the leader.
func (s *MemoryStorage) SetLag(d time.Duration) { s.journal.SetFollowDelay(d) }

// Elect makes whatever listens at an address the leader.
func (s *MemoryStorage) Elect(ctx context.Context, address string) error {
	_, err := s.election.Open(address).Acquire(ctx)
	return err
}

// UseStorage makes the scheduler ignore journal.url.
func (o *Options) UseStorage(s *MemoryStorage) {
	o.openStorage = func(address string, features []string) (journal.Journal, lease.Lease) {
		l := s.election.Open(address)
		l.SetFeatures(features...)
		return s.journal.Open(), l
	}
}

// PagesOf returns the web interface that Run puts in front of an engine's API. The function run follows
// changes for open tabs.
func PagesOf(e *engine.Engine) (front func(http.Handler) (http.Handler, error), run func(context.Context) error) {
	p := &process{Options: Options{Config: new(config.Server)}, engine: e}
	p.Log, p.Now = slog.New(slog.DiscardHandler), time.Now
	return p.withUI, func(ctx context.Context) error { return p.ui.Run(ctx) }
}
