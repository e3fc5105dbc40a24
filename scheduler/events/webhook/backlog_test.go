package webhook

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// fakeHistory is a history with all events that ever became durable, except those up to gone and after behind.
type fakeHistory struct {
	mu     sync.Mutex
	events []engine.Published
	gone   engine.EventID // events up to here were dropped
	behind engine.EventID // events after this are not there yet; zero: all are
	err    error
	reads  int
}

func (p *fakeHistory) Events(_ context.Context, after engine.EventID, limit int) ([]engine.Published, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reads++
	if p.err != nil {
		return nil, p.err
	}
	if after.Compare(p.gone) < 0 {
		return nil, &engine.GoneError{Oldest: p.gone.String()}
	}
	var found []engine.Published
	for _, e := range p.events {
		if e.ID.Incarnation == after.Incarnation && e.ID.Compare(after) > 0 && len(found) < limit &&
			(p.behind == engine.EventID{} || e.ID.Compare(p.behind) <= 0) {
			found = append(found, e)
		}
	}
	return found, nil
}

// Record implements engine.History.
func (p *fakeHistory) Record(d engine.Durable) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, e := range d.Events {
		if n := len(p.events); n == 0 || e.ID.Compare(p.events[n-1].ID) > 0 {
			p.events = append(p.events, e)
		}
	}
}

// Behind implements engine.History.
func (p *fakeHistory) Last() api.SeenEntry { return api.SeenEntry{} }

func (p *fakeHistory) Behind() bool { return false }

func (p *fakeHistory) Through() (uint64, bool) { return 0, false }

func (p *fakeHistory) change(fn func(*fakeHistory)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fn(p)
}

// copyToHistory stores the engine's current events in the history.
func (w *world) copyToHistory(p *fakeHistory) {
	w.Helper()
	after := engine.EventID{Incarnation: "i1"}
	if n := len(p.events); n > 0 {
		after = p.events[n-1].ID
	}
	events, err := w.engine.After(after, 1<<30)
	require.NoError(w, err)
	p.change(func(p *fakeHistory) { p.events = append(p.events, events...) })
}

// useSmallLog keeps few events in the engine, and all in a history.
func (w *world) useSmallLog() *fakeHistory {
	p := new(fakeHistory)
	w.keep = 40
	w.options = func(o *Options) { o.Backlog = p }
	return p
}

// flood creates so many events of a job that the engine drops all earlier ones.
func (w *world) flood(p *fakeHistory, job string, n int) {
	w.Helper()
	for range n {
		w.emit(job, 1)
		w.copyToHistory(p)
	}
}

func ids(events []engine.Published, job string) []string {
	var all []string
	for _, p := range events {
		if p.Event.Job == job && (p.Event.Type == "job.paused" || p.Event.Type == "job.resumed") {
			all = append(all, p.ID.String())
		}
	}
	return all
}

func TestBacklog_IsReadFromHistory(t *testing.T) {
	inBubble(t, func(w *world) {
		p := w.useSmallLog()
		c := w.consumer("consumer")
		w.start()
		w.job("web/prod/shop")
		w.copyToHistory(p)
		w.hook("http://consumer/", func(r *record.Webhook) { r.From = engine.EventID{Incarnation: "i1"}.Position() })
		w.flood(p, "web/prod/shop", 10)
		c.respondWith(status(http.StatusInternalServerError))
		w.flood(p, "web/prod/shop", maxWindowEvents+500) // more than a subscription may hold
		w.crash()
		w.start()
		w.flood(p, "web/prod/shop", 200)
		c.respondWith(ok)
		w.advance(2 * time.Hour)
		require.Equal(w, ids(p.events, "web/prod/shop"), w.delivered(c)["web/prod/shop"])
		require.NotZero(w, p.reads)
	})
}

// overrunTail creates a webhook for events of runs on a scheduler that keeps few events. Then a burst of many more
// follows, while the history is behind. The consumer replies with respond.
func (w *world) overrunTail(respond func(http.ResponseWriter, *http.Request, *api.Event)) (*fakeHistory, *consumer) {
	p := w.useSmallLog()
	w.record = p
	c := w.consumer("consumer")
	c.respondWith(respond)
	w.start()
	spec := api.Spec{
		Job:       "web/prod/load",
		Kind:      api.KindBatch,
		Command:   "./x",
		Resources: api.Resources{CPUs: 0.1, Memory: 64 * api.MiB},
	}
	job, err := admit.Expand(&spec, nil)
	require.NoError(w, err)
	w.do(core.PutJob{Job: job})
	w.hook("http://consumer/", func(r *record.Webhook) { r.Types = []string{"run.*"} })
	w.do(core.StartRuns{Job: "web/prod/load", Runs: make([]core.NewRun, 1)})
	w.advance(20 * time.Second) // saved as at the tail, except for this event
	p.change(func(p *fakeHistory) { p.behind = w.engine.Newest() })
	w.do(core.StartRuns{Job: "web/prod/load", Runs: make([]core.NewRun, 200)})
	return p, c
}

// wantAll requires that a consumer receives the events of all runs as soon as it accepts any.
func (w *world) wantAll(p *fakeHistory, c *consumer) {
	w.Helper()
	p.change(func(p *fakeHistory) { p.behind = engine.EventID{} })
	c.respondWith(ok)
	w.advance(2 * time.Hour)
	var want []string
	for _, e := range p.events {
		if e.Event.Job == "web/prod/load" && strings.HasPrefix(e.Event.Type, "run.") {
			want = append(want, e.ID.String())
		}
	}
	require.Len(w, want, 201)
	require.Equal(w, want, w.delivered(c)["web/prod/load"])
}

// The next leader does not skip events that came too fast.
func TestBacklog_SkippedEventsAreDelivered(t *testing.T) {
	inBubble(t, func(w *world) {
		p, c := w.overrunTail(status(http.StatusInternalServerError))
		w.end()
		w.start()
		w.wantAll(p, c)
	})
}

func TestBacklog_SkippedEventsAreDeliveredAfterACrash(t *testing.T) {
	inBubble(t, func(w *world) {
		p, c := w.overrunTail(status(http.StatusInternalServerError))
		w.advance(30 * time.Second)
		w.crash()
		w.start()
		w.wantAll(p, c)
	})
}

// If a webhook leaves the tail because a new leader started, the leader after that does not skip its
// events.
func TestBacklog_EventsBehindTheTailAreDelivered(t *testing.T) {
	inBubble(t, func(w *world) {
		p, c := w.overrunTail(ok)
		w.crash()
		w.start()
		w.advance(30 * time.Second)
		w.crash()
		w.start()
		w.wantAll(p, c)
	})
}

// While history cannot be read or is behind, nothing is skipped, and the state shows the problem.
func TestBacklog_WaitsForHistory(t *testing.T) {
	inBubble(t, func(w *world) {
		p := w.useSmallLog()
		c := w.consumer("consumer")
		w.start()
		w.job("web/prod/shop")
		w.copyToHistory(p)
		id := w.hook("http://consumer/")
		w.do(core.DisableWebhook{ID: id, Reason: "moves"})
		w.flood(p, "web/prod/shop", 100)
		p.change(func(p *fakeHistory) { p.err = errors.New("disk on fire") })
		w.do(core.EnableWebhook{ID: id})
		w.copyToHistory(p)
		w.advance(10 * time.Second)
		require.Empty(w, c.all())
		require.Equal(w, "history cannot be read: disk on fire", w.deliveries(id).NotRead)
		p.change(func(p *fakeHistory) { p.err, p.behind = nil, engine.EventID{Incarnation: "i1", Index: 1} })
		w.advance(10 * time.Second)
		require.Equal(w, "history has not caught up yet", w.deliveries(id).NotRead)
		p.change(func(p *fakeHistory) { p.behind = engine.EventID{} })
		w.advance(10 * time.Second)
		require.Equal(w, ids(p.events, "web/prod/shop"), c.byJob()["web/prod/shop"])
		d := w.deliveries(id)
		require.Empty(w, d.NotRead)
		require.Empty(w, d.Reading)
		require.Empty(w, d.Gaps)
	})
}

// Events that are lost everywhere are reported as a gap with its position, never dropped silently.
func TestBacklog_GapIsReported(t *testing.T) {
	inBubble(t, func(w *world) {
		p := w.useSmallLog()
		c := w.consumer("consumer")
		w.start()
		w.job("web/prod/shop")
		w.copyToHistory(p)
		id := w.hook("http://consumer/")
		w.do(core.DisableWebhook{ID: id, Reason: "moves"})
		w.flood(p, "web/prod/shop", 100)
		all := ids(p.events, "web/prod/shop")
		gone, err := engine.ParseEventID(all[29])
		require.NoError(w, err)
		p.change(func(p *fakeHistory) { p.gone = gone })
		before := w.deliveries(id).Through
		w.do(core.EnableWebhook{ID: id})
		w.copyToHistory(p)
		w.advance(10 * time.Second)
		require.Equal(w, all[30:], c.byJob()["web/prod/shop"])
		d := w.deliveries(id)
		require.Len(w, d.Gaps, 1)
		require.Equal(w, before, d.Gaps[0].After)
		require.Equal(w, all[29], d.Gaps[0].Through)
		w.crash()
		w.start()
		w.advance(time.Second)
		require.Equal(w, d.Gaps, w.deliveries(id).Gaps, "it is not forgotten")
	})
}

// Without a history, only the engine's own log is available.
func TestBacklog_GapIsReportedWithoutHistory(t *testing.T) {
	inBubble(t, func(w *world) {
		w.keep = 40
		c := w.consumer("consumer")
		w.start()
		w.job("web/prod/shop")
		id := w.hook("http://consumer/")
		w.do(core.DisableWebhook{ID: id, Reason: "moves"})
		w.emit("web/prod/shop", 100)
		w.do(core.EnableWebhook{ID: id})
		w.advance(10 * time.Second)
		require.NotEmpty(w, c.all())
		require.Less(w, len(c.all()), 100)
		require.Len(w, w.deliveries(id).Gaps, 1)
	})
}

// A pending event whose content is gone is counted.
func TestBacklog_APendingEventThatIsGoneIsCounted(t *testing.T) {
	inBubble(t, func(w *world) {
		p := w.useSmallLog()
		c := w.consumer("consumer")
		w.start()
		w.job("web/prod/shop")
		w.job("web/prod/other")
		w.copyToHistory(p)
		id := w.hook("http://consumer/")
		c.respondWith(func(rw http.ResponseWriter, _ *http.Request, e *api.Event) {
			if e.Data.Job == "web/prod/shop" {
				rw.WriteHeader(http.StatusInternalServerError)
			}
		})
		w.flood(p, "web/prod/shop", 1)
		w.flood(p, "web/prod/other", 100)
		w.advance(2 * time.Second)
		cursor, err := w.webhook(id)
		require.NoError(w, err)
		require.Len(w, cursor.Pending, 1)
		require.True(w, cursor.AtTail)
		w.crash()
		p.change(func(p *fakeHistory) { p.gone = p.events[len(p.events)-50].ID })
		c.reset()
		w.start()
		w.advance(time.Hour)
		require.Empty(w, c.byJob()["web/prod/shop"])
		require.EqualValues(w, 1, w.deliveries(id).Untold)
		w.emit("web/prod/other", 1)
		require.Len(w, c.byJob()["web/prod/other"], 1, "it continues")
	})
}

// The content of a dead letter still comes from history long afterwards.
func TestRedelivery_ReadsHistory(t *testing.T) {
	inBubble(t, func(w *world) {
		p := w.useSmallLog()
		w.options = func(o *Options) { o.Backlog, o.RetryFor = p, time.Minute }
		c := w.consumer("consumer")
		c.respondWith(status(http.StatusTeapot))
		w.start()
		w.job("web/prod/shop")
		w.job("web/prod/other")
		w.copyToHistory(p)
		id := w.hook("http://consumer/", func(r *record.Webhook) { r.Job = "web/prod/shop" })
		w.flood(p, "web/prod/shop", 2)
		w.advance(time.Hour)
		w.flood(p, "web/prod/other", 100)
		want := ids(p.events, "web/prod/shop")
		p.change(func(p *fakeHistory) { p.gone = engine.IDAt(w.dead(id)[0].At) })
		c.respondWith(ok)
		c.reset()
		w.do(core.Redeliver{ID: id})
		w.advance(time.Minute)
		require.Equal(w, want[1:], c.byJob()["web/prod/shop"])
		dead := w.dead(id)
		require.Len(w, dead, 1)
		require.Equal(w, "its content is no longer kept", dead[0].Error)
		require.Zero(w, dead[0].RedeliverAt)
	})
}

// countingTransport is a network without HTTP, for very many deliveries. It records deliveries by host, and
// refuses connections to dead hosts.
type countingTransport struct {
	mu   sync.Mutex
	dead map[string]bool
	got  map[string]map[string][]string // ids by host and job
}

func (c *countingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	var e api.Event
	if err := json.NewDecoder(r.Body).Decode(&e); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dead[r.Host] {
		return nil, errors.New("connection refused")
	}
	if c.got[r.Host] == nil {
		c.got[r.Host] = map[string][]string{}
	}
	c.got[r.Host][e.Data.Job] = append(c.got[r.Host][e.Data.Job], e.ID)
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Request: r}, nil
}

func (c *countingTransport) setDead(host string, dead bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dead[host] = dead
}

// With many events, a dead consumer takes bounded memory and journal space, and does not affect others.
func TestBacklog_ADeadConsumerIsBounded(t *testing.T) {
	inBubble(t, func(w *world) {
		p := w.useSmallLog()
		w.keep = 20_000
		c := &countingTransport{dead: map[string]bool{"dead": true}, got: map[string]map[string][]string{}}
		w.options = func(o *Options) { o.Backlog, o.Transport = p, c }
		w.start()
		var jobs []string
		for i := range 50 {
			jobs = append(jobs, fmt.Sprint("web/prod/shop-", i))
			w.job(jobs[i])
		}
		dead, alive := w.hook("http://dead/"), w.hook("http://alive/", func(r *record.Webhook) { r.Job = jobs[7] })
		w.copyToHistory(p)
		all := testtier.Size(30_000, 100_000)
		for n := 0; n < all; {
			var requested sync.WaitGroup
			for _, job := range jobs {
				requested.Go(func() {
					if _, _, err := w.engine.Do(w.Context(), core.Request{Actor: "ann", Op: w.event(job)}); err != nil {
						w.Error(err)
					}
				})
				n++
			}
			requested.Wait()
			if n%10_000 == 0 {
				w.copyToHistory(p)
				w.advance(time.Second)
				require.LessOrEqual(w, w.deliveries(dead).Waiting, maxWindowEvents)
				require.LessOrEqual(w, w.runner.Stats.Bytes.Load(), int64(maxWindowBytes))
				require.EqualValues(w, n/len(jobs), w.deliveries(alive).Delivered)
			}
		}
		cursor, err := w.webhook(dead)
		require.NoError(w, err)
		require.Less(w, len(cursor.Pending), 50, "what was not tried is not named")
		w.Logf("a dead consumer and %d events: %d KiB held, %d pending in the journal",
			all, w.runner.Stats.Bytes.Load()>>10, len(cursor.Pending))
		c.setDead("dead", false)
		w.advance(2 * time.Hour)
		require.EqualValues(w, all, w.deliveries(dead).Delivered)
		for _, job := range jobs {
			require.Equal(w, ids(p.events, job), c.got["dead"][job])
		}
		require.Equal(w, map[string][]string{jobs[7]: ids(p.events, jobs[7])}, c.got["alive"])
	})
}
