package daemon_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/store/restore"
)

// consumer receives events over HTTP, and records them while it accepts any.
type consumer struct {
	*httptest.Server
	mu          sync.Mutex
	down        bool
	tried       int
	receivedIDs []string // ids, without repetitions
	runs        []string
	seen        map[string]bool
}

func consume(t *testing.T) *consumer {
	c := &consumer{seen: map[string]bool{}}
	c.Server = bubble.NewServer(c)
	t.Cleanup(c.Close)
	return c
}

func (c *consumer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var e api.Event
	err := json.NewDecoder(r.Body).Decode(&e)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tried++
	switch {
	case err != nil:
		w.WriteHeader(http.StatusBadRequest)
	case c.down:
		w.WriteHeader(http.StatusInternalServerError)
	case !c.seen[e.ID]:
		c.seen[e.ID] = true
		c.receivedIDs, c.runs = append(c.receivedIDs, e.ID), append(c.runs, e.Data.Run)
	}
}

func (c *consumer) setDown(down bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.down = down
}

// received returns the number of events received, and attempts the number of deliveries tried.
func (c *consumer) received() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.receivedIDs)
}

func (c *consumer) attempts() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tried
}

// hook creates a webhook for successful runs.
func (p *process) hook(c *consumer) string {
	p.Helper()
	w, err := p.CreateWebhook(context.Background(),
		api.WebhookRequest{Team: "etl", Types: []string{"run.succeeded"}, URL: c.URL}, client.WriteOptions{})
	require.NoError(p, err)
	return w.Webhook.ID
}

func (p *process) batch() {
	p.Helper()
	_, err := p.PutJob(context.Background(), specOf(p.T, "etl/prod/load",
		`{"kind":"batch","command":"./work","resources":{"cpus":0.1,"memory":"64MiB"}}`), client.PutOptions{})
	require.NoError(p, err)
}

// A consumer was down until the schedulers' event logs had dropped its events and another scheduler led.
// It still gets all events in order, from the new leader's history.
func TestWebhooks_CatchUpFromHistory(t *testing.T) { bubble.Run(t, testWebhooks_CatchUpFromHistory) }
func testWebhooks_CatchUpFromHistory(t *testing.T) {
	s := beginGroup(t, 0)
	few := func(o *daemon.Options) { o.Config.Events.Keep = 60 }
	s.start(few)
	s.start(few)
	leader, standbys := s.leader(s.all...)
	ctx := context.Background()
	leader.batch()
	c := consume(t)
	c.setDown(true)
	id := leader.hook(c)
	first := leader.run(1)
	s.eventually("it was tried", func() bool { return c.attempts() > 0 })
	runs := first
	for range 4 {
		more := leader.run(30)
		leader.awaitSuccess(more)
		runs = append(runs, more...)
	}
	d, err := leader.Deliveries(ctx, id)
	require.NoError(t, err)
	incarnation, _, _ := strings.Cut(d.Newest, "-")
	_, err = leader.Events(ctx, client.EventFilter{After: incarnation + "-1-0"})
	var gone *api.Problem
	require.ErrorAs(t, err, &gone, "the log has dropped the first ones")
	require.Equal(t, http.StatusGone, gone.Status)
	_, err = leader.StepDown(ctx)
	require.NoError(t, err)
	now, _ := s.leader(s.all...)
	require.Equal(t, standbys[0], now)
	s.eventually("the new leader tries", func() bool { return c.attempts() > 1 })
	c.setDown(false)
	s.eventually("all came", func() bool { return c.received() >= len(runs) })
	c.mu.Lock()
	require.ElementsMatch(t, runs, c.runs)
	c.requireInOrder(t)
	c.mu.Unlock()
	s.eventually("it is known", func() bool {
		d, err = now.Deliveries(ctx, id)
		return err == nil && d.Reading == "" && d.Waiting == 0
	})
	require.Zero(t, d.Untold)
	require.Empty(t, d.Gaps)
}

func (c *consumer) requireInOrder(t *testing.T) {
	t.Helper()
	for i := 1; i < len(c.receivedIDs); i++ {
		before, err := engine.ParseEventID(c.receivedIDs[i-1])
		require.NoError(t, err)
		id, err := engine.ParseEventID(c.receivedIDs[i])
		require.NoError(t, err)
		require.Positive(t, id.Compare(before), "%s came after %s", id, before)
	}
}

// After a restore, webhooks have their state from the backup, and receive every later event exactly once.
func TestWebhooks_AfterARestore(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "ZooKeeper")
	s := beginGroup(t, 1)
	leader, _ := s.leader(s.all...)
	leader.batch()
	kept, lost := consume(t), consume(t)
	id := leader.hook(kept)
	before := leader.run(3)
	s.eventually("they came", func() bool { return kept.received() == 3 })
	state, h := leader.backUp(0)
	leader.hook(lost)
	leader.run(2)
	s.eventually("they came", func() bool { return lost.received() == 2 && kept.received() == 5 })
	require.NoError(t, leader.end())
	o := restoreOptions(s, state, h)
	o.Replace = true
	plan, err := restore.Run(context.Background(), o)
	require.NoError(t, err)

	second := s.start()
	s.leader(second)
	after := second.run(3)
	s.eventually("they came", func() bool { return kept.received() >= 8 })
	second.awaitSuccess(after)
	d, err := second.Deliveries(context.Background(), id)
	require.NoError(t, err)
	require.True(t, strings.HasPrefix(d.Newest, plan.Incarnation+"-"), d.Newest)
	require.Len(t, d.Gaps, 1, "the new history lacks the old incarnation")
	kept.mu.Lock()
	defer kept.mu.Unlock()
	require.Len(t, kept.receivedIDs, 8)
	require.ElementsMatch(t, before, kept.runs[:3])
	require.ElementsMatch(t, after, kept.runs[5:])
	for _, event := range kept.receivedIDs[5:] {
		require.True(t, strings.HasPrefix(event, plan.Incarnation+"-"), event)
	}
	lost.mu.Lock()
	defer lost.mu.Unlock()
	require.Len(t, lost.receivedIDs, 2, "the restored state does not know it")
}

// The events that waited at the time of a backup are delivered after its restore, also by a second leader. A run that
// began after the backup is undone, so there is a gap.
func TestWebhooks_KeepTheirBacklogAcrossARestore(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "ZooKeeper")
	s, ctx := beginGroup(t, 0), t.Context()
	history := withHistory("sqlite://" + filepath.Join(t.TempDir(), "history.db"))
	leader, _ := s.leader(s.start(history))
	leader.batch()
	c, tracker := consume(t), consume(t)
	c.setDown(true)
	id := leader.hook(c)
	_, err := leader.CreateWebhook(ctx, api.WebhookRequest{Job: "etl/prod/*", Types: []string{"scheduler.restored"},
		URL: tracker.URL}, client.WriteOptions{})
	require.NoError(t, err)
	runOnce := func() []string {
		runs := leader.run(1)
		leader.awaitSuccess(runs)
		return runs
	}
	want := slices.Concat(runOnce(), runOnce(), runOnce())
	s.eventually("a delivery was retried", func() bool { return c.attempts() > 1 })
	state, header := leader.backUp(0)
	runOnce()
	require.NoError(t, leader.end())
	o := restoreOptions(s, state, header)
	o.Replace = true
	plan, err := restore.Run(ctx, o)
	require.NoError(t, err)

	leader, _ = s.leader(s.start(history))
	want = append(want, runOnce()...)
	require.NoError(t, leader.end())
	c.setDown(false)
	leader, _ = s.leader(s.start(history))
	s.eventually("the backlog came", func() bool { return c.received() >= len(want) })
	s.eventually("the restore was announced", func() bool { return tracker.received() == 1 })
	d, err := leader.Deliveries(ctx, id)
	require.NoError(t, err)
	require.Len(t, d.Gaps, 1)
	require.Equal(t, plan.Incarnation+"-0-0", d.Gaps[0].Through)
	c.mu.Lock()
	defer c.mu.Unlock()
	require.Equal(t, want, c.runs)
}
