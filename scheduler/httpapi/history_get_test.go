package httpapi_test

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/store/history"
)

// historyProxy passes finished records to the history, once there is one.
type historyProxy struct {
	mu      sync.Mutex
	history atomic.Pointer[history.History]
	stopped bool
	waiting []engine.Durable
}

func (s *historyProxy) Record(d engine.Durable) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.stopped:
		s.waiting = append(s.waiting, d)
	case s.history.Load() != nil:
		s.history.Load().Record(d)
	}
}

// pause holds records back from the history until resume is called.
func (s *historyProxy) pause() (resume func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.stopped = false
		for _, d := range s.waiting {
			s.history.Load().Record(d)
		}
	}
}

func (s *historyProxy) Last() api.SeenEntry { return api.SeenEntry{} }

func (s *historyProxy) Behind() bool { return false }

func (s *historyProxy) Through() (uint64, bool) {
	h := s.history.Load() // without the lock, since Engine.Held calls this
	if h == nil {
		return 0, false
	}
	return h.Through()
}

// withHistory gives a world a real history.
func withHistory(w *world) { withHistoryAt(w, filepath.Join(w.TempDir(), "history.db")) }

func withHistoryAt(w *world, path string) {
	h, err := history.New(history.Options{URL: "sqlite://" + path, Cluster: "test",
		Held: w.engine.Held, Log: slog.New(slog.DiscardHandler)})
	require.NoError(w, err)
	require.NoError(w, h.Open(w.Context()))
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- h.Run(ctx) }()
	w.closeHistory = sync.OnceFunc(func() {
		cancel()
		require.NoError(w, <-ended)
	})
	w.Cleanup(w.closeHistory)
	w.shelf.mu.Lock()
	defer w.shelf.mu.Unlock()
	if held := w.engine.Held(); held.Incarnation != "" { // or else the engine has yet to load its journal
		h.Record(held)
	}
	w.shelf.history.Store(h)
	w.options.History = h
}

// awaitHistory waits until history contains everything so far.
func (w *world) awaitHistory() {
	w.Helper()
	index := w.engine.View().Index
	w.eventually("history has all that happened", func() bool {
		through, _ := w.shelf.Through()
		return through >= index
	})
}
