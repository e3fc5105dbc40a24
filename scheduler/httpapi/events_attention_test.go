package httpapi_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/problemscan"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// recentEvents returns the events whose type has a prefix.
func (w *world) recentEvents(prefix string) (all []*record.Event) {
	for _, p := range w.engine.Recent(0) {
		if strings.HasPrefix(p.Event.Type, prefix) {
			all = append(all, p.Event)
		}
	}
	return all
}

// reportAttention runs the reporter for some time, and returns its events.
func (w *world) reportAttention(d time.Duration) (all []string) {
	before := w.engine.View().Index
	ctx, cancel := context.WithTimeout(ctx, d+time.Second)
	defer cancel()
	scanner := problemscan.Scanner{
		Scheduler: w.options.Scheduler, Finder: w.server.Finder(), Renewals: &w.renewals,
		Absent: w.server.AbsentSchedulers, Log: w.options.Log,
	}
	require.NoError(w, scanner.Run(ctx))
	for _, p := range w.engine.Recent(before) {
		if e := p.Event; strings.HasPrefix(e.Type, "attention.") {
			all = append(all, e.Type+" "+e.Reason)
		}
	}
	return all
}

func TestAttentionEvents_AreSentOnce(t *testing.T) { bubble.Run(t, testAttentionEvents_AreSentOnce) }
func testAttentionEvents_AreSentOnce(t *testing.T) {
	const job = "ci/prod/test"
	w := begin(t)
	w.put(job, batch)
	w.runOnce(job, 1)
	require.Empty(t, w.reportAttention(15*time.Second), "a brief problem")
	require.Equal(t, []string{"attention.raised run_failed"}, w.reportAttention(2*time.Minute))
	w = w.restart()
	index := w.engine.View().Index
	require.Empty(t, w.reportAttention(2*time.Minute), "after a failover")
	require.Equal(t, index, w.engine.View().Index)
	w.runOnce(job, 0)
	require.Empty(t, w.reportAttention(time.Minute), "a brief recovery")
	require.Equal(t, []string{"attention.resolved run_failed"}, w.reportAttention(2*time.Minute))

	w.runOnce(job, 1)
	require.Len(t, w.reportAttention(time.Minute), 1)
	resolved := len(w.recentEvents("attention.resolved"))
	w.do("DELETE", "/v1/jobs/"+job, "")
	require.Len(t, w.recentEvents("attention.resolved"), resolved+1)
}

func TestAttentionEvents_AreBatched(t *testing.T) { bubble.Run(t, testAttentionEvents_AreBatched) }
func testAttentionEvents_AreBatched(t *testing.T) {
	w := begin(t)
	for i := range 101 {
		job := fmt.Sprint("ci/prod/test", i)
		w.put(job, batch)
		w.runOnce(job, 1)
	}
	require.Len(t, w.reportAttention(time.Minute), 101)
	steps := map[uint64]bool{}
	for _, p := range w.engine.Recent(0) {
		if p.Event.Type == "attention.raised" {
			steps[p.ID.Index] = true
		}
	}
	require.Len(t, steps, 2)
}
