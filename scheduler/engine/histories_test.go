package engine_test

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// fakeHistory is a history in memory that stores records only when the test allows it.
type fakeHistory struct {
	mu       sync.Mutex
	reported []engine.Durable
	through  uint64
	behind   atomic.Bool
}

func (s *fakeHistory) Record(d engine.Durable) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reported = append(s.reported, d)
}

func (s *fakeHistory) Last() api.SeenEntry { return api.SeenEntry{} }

func (s *fakeHistory) Behind() bool { return s.behind.Load() }

func (s *fakeHistory) Through() (uint64, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.through, false
}

// flush makes the history store everything it has received. It returns the last version of each finished
// record, and the ids of the events.
func (s *fakeHistory) flush() (finished map[string]record.Message, events []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	finished = map[string]record.Message{}
	for _, d := range s.reported {
		if d.Reloaded {
			events = nil
		}
		for _, m := range d.Finished {
			finished[record.KeyOf(m)] = m
		}
		for _, p := range d.Events {
			events = append(events, p.ID.String())
		}
		s.through = d.Index
	}
	return finished, events
}

// configure configures an engine to use the history.
func (s *fakeHistory) configure(o *engine.Options) {
	o.History = s
	o.Core = core.Config{History: true, FinishedFor: 60_000}
}

func TestHistoryReceivesFinishedRecordsAndEvents(t *testing.T) {
	inBubble(t, func(w *world) {
		t := w.T
		s := new(fakeHistory)
		w.start(s.configure)
		follower, err := w.engine.Follow("")
		require.NoError(t, err)
		at := follower.At()
		w.do(batch(w, "ci/prod/sum"))
		result := w.do(core.StartRuns{Job: "ci/prod/sum", Runs: make([]core.NewRun, 3)})
		for _, run := range result.Runs {
			w.do(core.CancelRun{Job: "ci/prod/sum", Run: run})
		}
		finished, events := s.flush()
		require.Len(t, finished, 7, "three runs, three tasks that waited, a deploy")
		f, err := w.engine.Follow(at.String())
		require.NoError(t, err)
		published, err := f.Next(t.Context())
		require.NoError(t, err)
		ids := []string{}
		for _, p := range published {
			ids = append(ids, p.ID.String())
		}
		require.Equal(t, ids, events[len(events)-len(ids):])

		w.advance(3 * time.Minute)
		require.Zero(t, count(w.engine.View()), "history has them, and they are old")

		// A task that ends and is deleted in one step is recorded too.
		result = w.do(core.StartRuns{Job: "ci/prod/sum", Runs: make([]core.NewRun, 2)})
		w.do(core.RemoveJob{Job: "ci/prod/sum"})
		require.Zero(t, count(w.engine.View()))
		finished, _ = s.flush()
		for _, run := range result.Runs {
			m, _ := finished[record.RunKey("ci/prod/sum", run)].(*record.Run)
			require.NotNil(t, m)
			require.Equal(t, record.RunState_RUN_STATE_CANCELLED, m.State)
		}

		// A scheduler that rereads the journal records everything in it.
		require.NoError(t, w.stop())
		second := new(fakeHistory)
		w.start(second.configure)
		require.True(t, second.reported[0].Reloaded)
		anew, same := second.flush()
		require.Subset(t, slices.Collect(maps.Keys(anew)),
			[]string{record.RunKey("ci/prod/sum", result.Runs[0]), record.RunKey("ci/prod/sum", result.Runs[1])})
		_, before := s.flush()
		require.Subset(t, same, before)
	})
}

// count returns the number of finished tasks and runs in a view.
func count(v *engine.View) (n int) {
	v.Tasks("", func(t *record.Task) bool {
		if t.State.Terminal() {
			n++
		}
		return true
	})
	v.Runs("ci/prod/sum", "", func(r *record.Run) bool {
		if r.State.Terminal() {
			n++
		}
		return true
	})
	return n
}
