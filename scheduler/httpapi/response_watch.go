package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/perigee-sched/perigee/internal/httpretry"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// watchEvent is the next output of a watchStream.
type watchEvent struct {
	event string
	state any  // nil if nothing has changed
	last  bool // end of the stream
}

// watchStream sends a state to one client as server-sent events: first the current state, then each
// change. Each event contains the whole state, so that a client can reconnect without a position.
type watchStream struct {
	s    *handlerDeps
	kind string // for metrics
	// minInterval is the shortest interval between two checks of the state. maxInterval is the longest, for states that
	// change with time alone; 0 means to wait for a change.
	minInterval, maxInterval time.Duration
	// poll returns the event to send for a view.
	poll func(*engine.View) watchEvent

	w       *responseWriter
	control *http.ResponseController
	out     bytes.Buffer

	writing   sync.Mutex // guards w, control and lastWrite
	lastWrite time.Time
}

// endpointsHeartbeat lets a router notice a dead scheduler well within the time for which a stopping task drains.
const endpointsHeartbeat = time.Second

func (t *watchStream) heartbeat() time.Duration {
	if t.kind == "endpoints" {
		return min(t.s.Heartbeat, endpointsHeartbeat)
	}
	return t.s.Heartbeat
}

// startAt returns the stream, starting with the given view.
func (t *watchStream) startAt(v *engine.View) *huma.StreamResponse {
	return stream(func(ctx context.Context, w *responseWriter) {
		defer t.s.metrics.trackStream(w, t.kind)()
		ctx, cancel := t.s.streamContext(ctx)
		defer cancel()
		t.w, t.control = w, http.NewResponseController(w)
		httpretry.PromiseHeartbeat(w.Header(), t.heartbeat())
		startEventStream(w)
		t.run(ctx, v)
	})
}

func (t *watchStream) run(ctx context.Context, v *engine.View) {
	if t.w.head {
		return
	}
	notice := t.s.newStaleNotice(t.w)
	ctx, stop := context.WithCancel(ctx)
	var heartbeats sync.WaitGroup
	defer heartbeats.Wait()
	defer stop()
	t.lastWrite = time.Now()
	heartbeats.Go(func() {
		defer stop()
		t.sendHeartbeats(ctx)
	})
	for {
		began := time.Now()
		notice.update(&t.out)
		ev := t.poll(v)
		if ev.state != nil {
			t.write(ev)
		}
		// A state that takes long to build is sent less often.
		pause := max(t.minInterval, 10*time.Since(began))
		if t.out.Len() > 0 && !t.flush() {
			return
		}
		if ev.last {
			return
		}
		nextPoll := time.Now().Add(t.s.Heartbeat)
		if t.maxInterval > 0 && began.Add(t.maxInterval).Before(nextPoll) {
			nextPoll = began.Add(t.maxInterval)
		}
		waitCtx, cancel := notice.waitContext(ctx, nextPoll)
		_ = nextView(waitCtx, t.s.Scheduler, &v, pause) // on an error, v is still the latest
		cancel()
		if ctx.Err() != nil {
			if p := problemCause(ctx); p != nil {
				t.out.WriteString(closingComment(p))
				t.flush()
			}
			return
		}
	}
}

func (t *watchStream) write(ev watchEvent) {
	data, err := json.Marshal(ev.state)
	if err != nil {
		t.s.Log.Error("cannot encode the state of a stream", "event", ev.event, "error", err)
		return
	}
	t.out.WriteString("event: " + ev.event + "\ndata: ")
	t.out.Write(data)
	t.out.WriteString("\n\n")
}

// sendHeartbeats returns when ctx ends, or the client is gone. It runs beside the polls, so that a state that takes
// long to build does not look like a dead scheduler.
func (t *watchStream) sendHeartbeats(ctx context.Context) {
	for ok, wait := true, t.heartbeat(); ok && retry.Sleep(ctx, wait) == nil; {
		t.writing.Lock()
		if time.Since(t.lastWrite) >= t.heartbeat() {
			ok = t.send([]byte(": heartbeat\n\n"))
		}
		wait = t.heartbeat() - time.Since(t.lastWrite)
		t.writing.Unlock()
	}
}

// flush sends the buffered output. It returns false if the client is gone or too slow.
func (t *watchStream) flush() bool {
	t.writing.Lock()
	defer t.writing.Unlock()
	defer t.out.Reset()
	return t.send(t.out.Bytes())
}

// send requires t.writing.
func (t *watchStream) send(text []byte) bool {
	extendDeadline(t.w)
	_, err := t.w.Write(text)
	isSent := err == nil && t.control.Flush() == nil
	t.lastWrite = time.Now()
	return isSent
}
