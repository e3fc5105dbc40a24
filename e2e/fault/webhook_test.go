package fault

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/listener"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// subscriber receives a webhook over HTTP. It restarts, fails or stalls on demand, and records all
// accepted events.
type subscriber struct {
	t       *testing.T
	address string
	server  *http.Server
	served  sync.WaitGroup

	mu       sync.Mutex
	response int // status; 0 stalls
	took     []delivery
}

// delivery is an event that was accepted, with the time.
type delivery struct {
	at    time.Time
	event api.Event
}

func newSubscriber(t *testing.T) *subscriber {
	s := &subscriber{t: t, address: testport.Address(t), response: http.StatusNoContent}
	s.start()
	t.Cleanup(s.stop)
	return s
}

// start listens at the previous address.
func (s *subscriber) start() {
	s.t.Helper()
	l, err := listener.Listen(s.address)
	require.NoError(s.t, err)
	s.server = &http.Server{Handler: s}
	s.served.Go(func() { _ = s.server.Serve(l) })
}

// stop closes all connections.
func (s *subscriber) stop() {
	_ = s.server.Close()
	s.served.Wait()
}

func (s *subscriber) respondWith(status int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.response = status
}

func (s *subscriber) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	var e api.Event
	if err := json.Unmarshal(body, &e); err != nil || e.ID != r.Header.Get("Webhook-Id") ||
		r.Header.Get("Webhook-Signature") == "" {
		s.t.Errorf("a delivery that is none: %v: %s", r.Header, body)
	}
	s.mu.Lock()
	status := s.response
	if status == http.StatusNoContent {
		s.took = append(s.took, delivery{time.Now(), e})
	}
	s.mu.Unlock()
	if status == 0 {
		<-r.Context().Done()
		return
	}
	w.WriteHeader(status)
}

func (s *subscriber) all() []delivery {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.took[:len(s.took):len(s.took)]
}

// TestWebhooks kills leaders during a stream of runs, while consumers accept events, restart, fail,
// stall or are down. Every event must be delivered, in order per job. Only the last events of a killed leader
// may be repeated.
func TestWebhooks(t *testing.T) {
	t.Parallel()
	w := newWorld(t, sharedZooKeeper(t), shared.Chroot(t))
	steady, shaky, dead := newSubscriber(t), newSubscriber(t), newSubscriber(t)
	dead.respondWith(http.StatusInternalServerError)
	ids := map[*subscriber]string{}
	for _, s := range []*subscriber{steady, shaky, dead} {
		ids[s] = w.subscribe("http://" + s.address + "/")
	}
	killed := map[uint64]bool{} // epochs that ended without a final save
	faultsBegan := time.Now()
	for i, fault := range []func(){
		func() {},
		func() { shaky.stop(); shaky.start() },
		func() { shaky.respondWith(http.StatusServiceUnavailable) },
		func() { shaky.respondWith(0) },
	} {
		begun := len(steady.all())
		fault()
		w.awaitDelivered(steady, begun+40)
		leader := w.leader()
		epoch := w.epoch(leader)
		w.awaitSaves(ids[steady], epoch)
		if i == 1 {
			leader.end(os.Interrupt) // hands over the leadership, unless the journal or a consumer is too slow
			killed[epoch] = strings.Contains(leader.Stderr.String(), "the next leader repeats")
		} else {
			leader.kill()
			killed[epoch] = true
		}
		w.awaitLeader(leader)
		leader.start()
		w.awaitDelivered(steady, len(steady.all())+20)
		shaky.respondWith(http.StatusNoContent)
	}
	outage := time.Since(faultsBegan)
	w.stopWrites()
	eventually(t, "the steady consumer has all events", func() error { return w.auditSubscriber(steady, ids[steady]) })
	// The backoff doubles, so the next retry may be as far away as the first failure, plus jitter. A stalled delivery
	// times out first.
	const deliveryTimeout = 15 * time.Second
	err := pollUntil(deliveryTimeout+2*outage+timeout, func() error { return w.auditSubscriber(shaky, ids[shaky]) })
	require.NoError(t, err, "deliveries: %+v", w.deliveriesOf(ids[shaky]))
	w.auditRepeats(steady, ids[steady], killed)
	require.Empty(t, dead.all())
	d := w.deliveriesOf(ids[dead])
	require.Equal(t, api.WebhookFailing, d.State)
	require.LessOrEqual(t, d.Waiting, 1000)
	require.Empty(t, d.Gaps)

	// A consumer that was down under all those leaders receives everything when it is back.
	dead.respondWith(http.StatusNoContent)
	w.retry(ids[dead])
	eventually(t, "everything is reported", func() error { return w.auditSubscriber(dead, ids[dead]) })
}

// subscribe creates a webhook for all events of tasks and runs.
func (w *world) subscribe(url string) string {
	w.Helper()
	var id string
	key := "subscribe-" + url
	eventually(w.T, "a webhook is made", func() error {
		return w.anyScheduler(func(ctx context.Context, s *scheduler) error {
			made, err := s.CreateWebhook(ctx, api.WebhookRequest{Team: "web", Types: []string{"task.*", "run.*"},
				URL: url}, client.WriteOptions{IdempotencyKey: key})
			if err == nil {
				id = made.ID
			}
			return err
		})
	})
	w.responses.record(key)
	return id
}

// retry triggers an immediate delivery of queued events, as a successful test event does.
func (w *world) retry(id string) {
	w.Helper()
	eventually(w.T, "a test event is taken", func() error {
		return w.anyScheduler(func(ctx context.Context, s *scheduler) error {
			t, err := s.TestWebhook(ctx, id)
			if err == nil && !t.Delivered {
				err = fmt.Errorf("the test event was not taken: %s", t.Error)
			}
			return err
		})
	})
}

func (w *world) awaitDelivered(s *subscriber, n int) {
	w.Helper()
	eventually(w.T, fmt.Sprintf("%d events are taken", n), func() error {
		if got := len(s.all()); got < n {
			return fmt.Errorf("%d were", got)
		}
		return nil
	})
}

func (w *world) deliveriesOf(id string) *api.WebhookDeliveries {
	w.Helper()
	var d *api.WebhookDeliveries
	eventually(w.T, "deliveries are reported", func() error {
		return w.anyScheduler(func(ctx context.Context, s *scheduler) (err error) {
			d, err = s.Deliveries(ctx, id)
			return err
		})
	})
	return d
}

// expectedEvents returns the events that a webhook must deliver: those that match its filter after its creation.
func (w *world) expectedEvents(id string) (map[string][]string, error) {
	events, err := w.consumers[0].seen(elastic)
	if err != nil {
		return nil, err
	}
	byJob, begun := map[string][]string{}, false
	for _, e := range events {
		typ := strings.TrimPrefix(e.Type, api.EventPrefix)
		begun = begun || typ == "webhook.created" && e.Data.Object == id
		if begun && strings.HasPrefix(e.Data.Job, "web/") &&
			(strings.HasPrefix(typ, "task.") || strings.HasPrefix(typ, "run.")) {
			byJob[e.Data.Job] = append(byJob[e.Data.Job], e.ID)
		}
	}
	if !begun {
		return nil, fmt.Errorf("the stream does not tell of webhook %s", id)
	}
	return byJob, nil
}

// auditSubscriber compares the events that a consumer accepted, without repetitions, with the event
// stream.
func (w *world) auditSubscriber(s *subscriber, id string) error {
	want, err := w.expectedEvents(id)
	if err != nil {
		return err
	}
	got, seen := map[string][]string{}, map[string]bool{}
	for _, t := range s.all() {
		if t.event.Type == api.EventPrefix+"webhook.test" || seen[t.event.ID] {
			continue
		}
		seen[t.event.ID] = true
		got[t.event.Data.Job] = append(got[t.event.Data.Job], t.event.ID)
	}
	n := 0
	for job, ids := range want {
		n += len(ids)
		for i, id := range ids {
			if i >= len(got[job]) {
				return fmt.Errorf("of %s %d events came of %d", job, len(got[job]), len(ids))
			}
			if got[job][i] != id {
				return violation{fmt.Errorf("of %s, %s came where %s was to", job, got[job][i], id)}
			}
		}
	}
	w.Logf("%d events of %d jobs in %d deliveries", n, len(want), len(s.all()))
	return nil
}

// maxMissedSaves is how many saves of a webhook's position, one a second, may follow a delivery without including it:
// one that is being written, and one that begins before the response is processed.
const maxMissedSaves = 2

// savesSince counts the saves of a webhook's position in an epoch. The cursor of a consumer that keeps up stays as it
// is, and only the tail is saved. The journal must be locked.
func (w *world) savesSince(id string, epoch uint64, since time.Time) int {
	entries := map[uint64]bool{}
	for _, v := range slices.Concat(w.journal.history[record.WebhookCursorKey(id)],
		w.journal.history[record.KeyWebhookTail]) {
		if v.epoch.number == epoch && v.at.After(since) {
			entries[v.index] = true
		}
	}
	return len(entries)
}

// awaitSaves waits until a leader has made deliveries that its successor must not repeat.
func (w *world) awaitSaves(id string, epoch uint64) {
	w.Helper()
	eventually(w.T, "the webhook's position is saved", func() error {
		return w.journal.read(func() error {
			if n := w.savesSince(id, epoch, time.Time{}); n <= maxMissedSaves+1 {
				return fmt.Errorf("it was saved %d times", n)
			}
			return nil
		})
	})
}

// auditRepeats checks that an event is repeated only if its leader was killed before it could save the delivery.
func (w *world) auditRepeats(s *subscriber, id string, killed map[uint64]bool) {
	w.Helper()
	require.NoError(w, w.journal.catchUp())
	require.NoError(w, w.journal.read(func() error {
		last := map[string]time.Time{}
		for _, t := range s.all() {
			at, isRepeat := last[t.event.ID]
			last[t.event.ID] = t.at
			if !isRepeat {
				continue
			}
			previous := w.journal.epochAt(w.journal.epochAt(t.at).at.Add(-time.Millisecond))
			if previous == nil || !killed[previous.number] || t.event.Time.After(w.journal.epochAt(t.at).at) ||
				w.savesSince(id, previous.number, at) > maxMissedSaves {
				return fmt.Errorf("%s came at %s and again at %s, after epoch %v", t.event.ID, at, t.at, previous)
			}
		}
		w.Logf("%d of %d deliveries were repeated", len(s.all())-len(last), len(s.all()))
		return nil
	}))
}
