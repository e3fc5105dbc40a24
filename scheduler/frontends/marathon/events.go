package marathon

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	// eventType makes both marathon-lb and Traefik read the list again.
	eventType = "status_update_event"
	// resyncInterval is the longest time without an event. Traefik does not repeat a failed read until the next one.
	resyncInterval = 30 * time.Second
	// keepaliveInterval is the longest time without a line. nixy reconnects after 15 s.
	keepaliveInterval = 10 * time.Second
	// cutOffInterval is how often a stream checks that its scheduler is not cut off.
	cutOffInterval = time.Second

	maxStreams         = 1000
	maxStreamsPerToken = 250
)

// event says that the list may have changed. Traefik reads the whole list for each event, so one stands for all changes
// between two snapshots.
type event struct {
	EventType string `json:"eventType"`
	Timestamp string `json:"timestamp"`
	AppID     string `json:"appId,omitzero"` // the first that has changed
}

func (s *Server) serveEvents(w http.ResponseWriter, r *http.Request) error {
	permit, err := s.callAPI(r, watchNoEndpoints)
	if err != nil {
		return err
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = io.Copy(io.Discard, permit)
	}()
	defer func() { permit.Close(); <-ended }()
	if types := r.URL.Query()["event_type"]; len(types) > 0 && !slices.Contains(types, eventType) {
		return reject(http.StatusBadRequest, "Perigee sends only %s: add it to event_type", eventType)
	}
	sees, err := s.viewerOf(r)
	if err != nil {
		return err
	}
	if _, err := s.current(); err != nil {
		return err
	}
	if err := s.streams.acquire(tokenOf(r)); err != nil {
		return err
	}
	defer s.streams.release(tokenOf(r))
	s.metrics.streams.Inc()
	defer s.metrics.streams.Dec()
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no")
	streamEvents(w, s.current, sees, ended)
	return nil
}

// streamEvents starts with an event, because Traefik does not read the list when it reconnects.
func streamEvents(w http.ResponseWriter, current func() (*snapshot, error), sees viewer, ended <-chan struct{}) {
	var last *snapshot
	var sentAt, wroteAt time.Time
	for {
		snap, err := current()
		if err != nil {
			return
		}
		changed := ""
		if last != nil && last != snap {
			changed = firstChange(sees.entries(last), sees.entries(snap))
		}
		last = snap
		switch now := time.Now(); {
		case changed != "" || now.Sub(sentAt) >= resyncInterval:
			sentAt, wroteAt, err = now, now, writeEvent(w, event{eventType, now.UTC().Format(timeFormat), changed})
		case now.Sub(wroteAt) >= keepaliveInterval:
			wroteAt, err = now, writeText(w, "\r\n") // as Marathon does
		}
		if err != nil {
			return
		}
		select {
		case <-ended:
			return
		case <-snap.replaced:
		case <-time.After(cutOffInterval):
		}
	}
}

// firstChange returns the ID of the first app that was added, changed or removed, or "" if there is none.
func firstChange(a, b []*entry) string {
	if len(a) < len(b) {
		a, b = b, a
	}
	for i, e := range a {
		if i == len(b) {
			return e.ID
		}
		if !bytes.Equal(e.json, b[i].json) {
			return min(e.ID, b[i].ID)
		}
	}
	return ""
}

func writeEvent(w http.ResponseWriter, e event) error {
	data, _ := json.Marshal(e) // only strings
	return writeText(w, fmt.Sprintf("event: %s\ndata: %s\n\n", e.EventType, data))
}

func writeText(w http.ResponseWriter, text string) error {
	control := http.NewResponseController(w)
	_ = control.SetWriteDeadline(time.Now().Add(writeTimeout))
	fmt.Fprint(w, text)
	return control.Flush()
}

// streamLimiter bounds the open streams, in all and for each token.
type streamLimiter struct {
	mu      sync.Mutex
	total   int
	byToken map[string]int
}

func (l *streamLimiter) acquire(token string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.total >= maxStreams || token != "" && l.byToken[token] >= maxStreamsPerToken {
		return reject(http.StatusTooManyRequests,
			"too many event streams: a scheduler serves %d, and %d for each token", maxStreams, maxStreamsPerToken)
	}
	if l.byToken == nil {
		l.byToken = map[string]int{}
	}
	l.total++
	l.byToken[token]++
	return nil
}

func (l *streamLimiter) release(token string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total--
	l.byToken[token]--
	if l.byToken[token] == 0 {
		delete(l.byToken, token)
	}
}
