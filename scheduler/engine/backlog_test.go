package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// A small write, and a large one of another caller, overtake a burst of large requests.
func TestBacklog_LetsOthersOvertakeABurst(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		for _, job := range []string{"etl/prod/burst", "web/prod/small", "ml/prod/large"} {
			w.do(batch(w, job))
		}
		before := len(w.journal.written())
		w.journal.close()
		var all []*response
		for range 8 {
			all = append(all, w.submit(w.Context(), runs("etl/prod/burst", 1100)))
		}
		all = append(all, w.submit(w.Context(), runs("web/prod/small", 1)),
			w.submitRequest(w.Context(), core.Request{Actor: "ml", Op: runs("ml/prod/large", 1100)}))
		w.journal.open()
		w.advance(time.Minute) // later steps create the runs
		for _, a := range all {
			require.True(w, a.done)
			require.NoError(w, a.err)
		}
		appendOf := func(job string) int {
			return slices.IndexFunc(w.journal.written()[before:], func(group []*record.Entry) bool {
				return slices.ContainsFunc(group, func(e *record.Entry) bool {
					return slices.ContainsFunc(e.Puts, func(p *record.Put) bool { return strings.Contains(p.Key, job) })
				})
			})
		}
		require.Equal(w, 1, appendOf("web/prod/small"))
		require.Equal(w, 2, appendOf("ml/prod/large"))
		accepted, appends := map[string]bool{}, 0
		for _, group := range w.journal.written()[before:] {
			known := len(accepted)
			for _, p := range group[0].Puts {
				if strings.HasPrefix(p.Key, record.PrefixAccepted) {
					accepted[p.Key] = true
				}
			}
			appends += min(len(accepted)-known, 1)
		}
		require.Equal(w, 9, appends, "one large request in each append")
	})
}

// A reply that exceeds a journal entry is stored in several, and replayed as a whole by the next leader.
func TestReply_MayExceedAnEntry(t *testing.T) {
	inBubble(t, func(w *world) {
		const job = "etl/prod/load"
		w.start()
		w.do(batch(w, job))
		for range 5 {
			w.submit(w.Context(), runs(job, 4200))
			w.advance(10 * time.Second)
		}
		cancel := core.Request{IdempotencyKey: "k", Digest: "d", Op: core.CancelRuns{Job: job}}
		first := w.submitRequest(w.Context(), cancel)
		w.advance(time.Minute)
		require.NoError(w, first.err)
		require.Greater(w, len(fmt.Sprintf("%q", first.result.Runs)), journal.MaxEntryBytes)
		require.NoError(w, w.stop())
		w.start()
		second := w.submitRequest(w.Context(), cancel)
		require.NoError(w, second.err)
		require.True(w, second.result.Repeated)
		second.result.Repeated = false
		require.Equal(w, first.result, second.result)

		w.advance(25 * time.Hour)
		for key := range w.engine.View().Keys() {
			require.NotContains(w, []string{record.IdempotencyKey("k"), record.ReplyChunkKey("k", 1)}, key)
		}
	})
}

// Removing a job that thousands of workflow tasks run gives a short reply, and the same one again.
func TestReply_HasBoundedWarnings(t *testing.T) {
	inBubble(t, func(w *world) {
		const job = "etl/prod/load"
		w.start()
		w.do(batch(w, job))
		tasks := map[string]*api.WorkflowTask{}
		for i := range 1000 {
			tasks[fmt.Sprint("t", i)] = &api.WorkflowTask{Run: job}
		}
		for i := range 7 {
			w.do(putAsIs(w, api.Spec{Job: fmt.Sprint("etl/prod/flow", i), Kind: api.KindWorkflow, Tasks: tasks}))
		}
		remove := core.Request{IdempotencyKey: "k", Digest: "d", Op: core.RemoveJob{Job: job}}
		first, second := w.submitRequest(w.Context(), remove), w.submitRequest(w.Context(), remove)
		require.NoError(w, first.err)
		require.NotEmpty(w, first.result.Warnings)
		require.LessOrEqual(w, len(first.result.Warnings), 101)
		require.True(w, second.result.Repeated)
		require.Equal(w, first.result.Warnings, second.result.Warnings)
		require.Zero(w, w.engine.Stats.Failures.Load())
	})
}

// No text makes an event too big or unencodable.
func TestEvents_AreBounded(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		w.do(batch(w, "etl/prod/load"))
		paused := w.submitRequest(w.Context(), core.Request{Actor: "\xff" + strings.Repeat("a", 600<<10),
			By: core.By{Operation: "pause-job", From: strings.Repeat("b", 600<<10)},
			Op: core.PauseJob{Job: "etl/prod/load"}})
		require.NoError(w, paused.err)
		require.Subset(w, eventTypes(w, "etl/prod/load"), []string{"job.paused", "audit.write"})
	})
}
