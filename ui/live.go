package ui

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// Tabs that show the same page to visitors with the same permissions share a liveView. Live fragments are rendered once
// per view, after a change that may affect them. All views together use a small share of one core: with more tabs,
// pages update later, but the scheduler does not slow down.
const (
	// minRenderInterval is the minimum time between two renderings of a view.
	minRenderInterval = time.Second
	// renderPauseFactor limits the CPU time for rendering. After each rendering, there is a pause of 33 times its
	// duration, so that all views together use 1/33 of a core.
	renderPauseFactor = 33
	// renderBurst is how much rendering time may be used in advance after a quiet period.
	renderBurst = 2 * time.Second
	// maxRenderBlock is how long one rendering may delay others. A longer one is probably waiting for an agent.
	maxRenderBlock = 50 * time.Millisecond
	// idleRenderInterval is the interval at which a page is rendered without a known change. Usage and the
	// resources used by other frameworks change without an event.
	idleRenderInterval = 20 * time.Second
	// keepAlive is the interval of messages that keep proxies from closing an idle stream.
	keepAlive = 15 * time.Second
)

// Change identifies the objects that an event is about. Fields that do not apply are empty.
type Change struct {
	Job, Task, Agent, Host string
	Members                []string // jobs of a deploy group
}

// liveHub tracks the open live views and rate-limits their rendering.
type liveHub struct {
	ui     *Server
	mu     sync.Mutex
	byKey  map[string]*liveView
	closed chan struct{}
	// sem holds a value while a page is being rendered. Only its holder may use nextRenderAt, the time at which all
	// past renderings are within their CPU budget.
	sem          chan struct{}
	nextRenderAt time.Time
	once         sync.Once
}

func newLiveHub(s *Server) *liveHub {
	return &liveHub{ui: s, byKey: map[string]*liveView{}, closed: make(chan struct{}), sem: make(chan struct{}, 1)}
}

func (r *liveHub) close() { r.once.Do(func() { close(r.closed) }) }

// liveView is a page that is open in one or more tabs.
type liveView struct {
	key        string
	affectedBy func(Change) bool // reports whether a change may be visible on the page
	dirty      chan struct{}
	cancel     context.CancelFunc

	// Guarded by liveHub.mu.
	tabs      map[chan struct{}]bool
	fragments map[string]*fragment
	err       error
}

// fragment is a live section of a page, with the event that sends it to tabs.
type fragment struct {
	html  string
	event []byte
}

func newFragment(name, html string) *fragment {
	var b bytes.Buffer
	b.WriteString("event: part\ndata: ")
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false) // escaping would make every tag longer
	_ = e.Encode(struct {
		Part string `json:"part"`
		HTML string `json:"html"`
	}{name, html}) // encoding strings cannot fail
	b.WriteString("\n")
	return &fragment{html, b.Bytes()}
}

// invalidate marks the views that a change may affect as dirty.
func (r *liveHub) invalidate(c Change) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, view := range r.byKey {
		if len(view.dirty) == 0 && view.affectedBy(c) {
			signal(view.dirty)
		}
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default: // already signalled
	}
}

// subscribe adds a tab to the view for key, which it creates if needed. The returned channel signals changes of the
// fragments.
func (r *liveHub) subscribe(
	key string, affectedBy func(Change) bool, request *http.Request,
) (*liveView, chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	view := r.byKey[key]
	if view == nil {
		ctx, cancel := context.WithCancel(context.WithoutCancel(request.Context()))
		view = &liveView{
			key:        key,
			affectedBy: affectedBy,
			dirty:      make(chan struct{}, 1),
			cancel:     cancel,
			tabs:       map[chan struct{}]bool{},
		}
		r.byKey[key] = view
		signal(view.dirty)
		go r.renderLoop(view, request.Clone(ctx))
	}
	tab := make(chan struct{}, 1)
	view.tabs[tab] = true
	if view.fragments != nil || view.err != nil {
		signal(tab)
	}
	return view, tab
}

func (r *liveHub) unsubscribe(view *liveView, tab chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(view.tabs, tab)
	if len(view.tabs) == 0 {
		r.remove(view)
	}
}

// remove stops and unregisters a view. Its tabs have left, or will be notified of an error.
func (r *liveHub) remove(view *liveView) {
	view.cancel()
	if r.byKey[view.key] == view {
		delete(r.byKey, view.key)
	}
}

// acquire waits until another page may be rendered. ok is false if cancelled is closed first. The caller must call
// release after rendering.
func (r *liveHub) acquire(cancelled <-chan struct{}) (release func(), ok bool) {
	select {
	case r.sem <- struct{}{}:
	case <-cancelled:
		return nil, false
	}
	select {
	case <-time.After(time.Until(r.nextRenderAt)):
	case <-cancelled:
		<-r.sem
		return nil, false
	}
	began := time.Now()
	release = sync.OnceFunc(func() {
		if earliest := began.Add(-renderBurst); r.nextRenderAt.Before(earliest) {
			r.nextRenderAt = earliest
		}
		r.nextRenderAt = r.nextRenderAt.Add(min(time.Since(began), maxRenderBlock) * renderPauseFactor)
		<-r.sem
	})
	time.AfterFunc(maxRenderBlock, release) // do not let others wait for an unresponsive agent
	return release, true
}

// renderLoop renders the fragments of a view until all its tabs have left.
func (r *liveHub) renderLoop(view *liveView, request *http.Request) {
	cancelled := request.Context().Done()
	for {
		select {
		case <-view.dirty:
		case <-time.After(idleRenderInterval):
		case <-cancelled:
			return
		}
		release, ok := r.acquire(cancelled)
		if !ok {
			return
		}
		select {
		case <-view.dirty: // this rendering includes changes made while waiting
		default:
		}
		fragments, err := r.ui.renderFragments(request)
		release()
		if request.Context().Err() != nil {
			return
		}
		r.publish(view, fragments, err)
		select {
		case <-time.After(minRenderInterval):
		case <-cancelled:
			return
		}
	}
}

// publish stores newly rendered fragments and notifies the tabs if any has changed.
func (r *liveHub) publish(view *liveView, rendered map[string]string, err error) {
	fragments, changed := make(map[string]*fragment, len(rendered)), false
	for name, html := range rendered {
		p := view.fragments[name] // only this function changes fragments
		if p == nil || p.html != html {
			p, changed = newFragment(name, html), true
		}
		fragments[name] = p
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	view.fragments, view.err = fragments, err
	if !changed && err == nil {
		return
	}
	for tab := range view.tabs {
		signal(tab)
	}
	if err != nil {
		r.remove(view) // the next tab retries
	}
}

// handleLive streams the changed fragments of a page as server-sent events.
func (s *Server) handleLive(w http.ResponseWriter, r *http.Request) {
	pageURL, err := url.Parse(s.stripBasePath(r.URL.Query().Get("at")))
	if err != nil || !strings.HasPrefix(pageURL.Path, "/ui") || pageURL.Host != "" {
		http.Error(w, "at has to be the path of a page", http.StatusBadRequest)
		return
	}
	v, err := s.newVisit(r)
	if err != nil && httpStatus(err) >= http.StatusInternalServerError {
		http.Error(w, problemText(err), httpStatus(err)) // the tab retries
		return
	}
	if err != nil {
		s.serveGone(w)
		return
	}
	inner := r.Clone(r.Context())
	inner.URL, inner.RequestURI = pageURL, pageURL.RequestURI()
	view, tab := s.hub.subscribe(v.key+" "+pageURL.RequestURI(),
		changeFilter(pageURL.Path, v.watchedJobs(jobOfPath(pageURL.Path))), inner)
	defer s.hub.unsubscribe(view, tab)

	control := http.NewResponseController(w)
	_ = control.SetWriteDeadline(time.Time{})
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no")
	fmt.Fprint(w, "retry: 2000\n\n")
	_ = control.Flush()
	alive := time.NewTicker(keepAlive)
	defer alive.Stop()
	sent := map[string]*fragment{}
	for {
		select {
		case <-r.Context().Done():
			return
		case <-s.hub.closed:
			return
		case <-alive.C:
			if s.sessions.hasEnded(v.session) {
				return
			}
			fmt.Fprint(w, ": alive\n\n")
		case <-tab:
			s.hub.mu.Lock()
			fragments, err := view.fragments, view.err
			s.hub.mu.Unlock()
			if isTransient(err) || s.sessions.hasEnded(v.session) {
				return // the tab reconnects
			}
			if err != nil {
				s.writeGoneEvent(w)
				_ = control.Flush()
				return
			}
			for name, p := range fragments {
				if sent[name] != p {
					sent[name] = p
					_, _ = w.Write(p.event) // Flush detects a closed tab
				}
			}
		}
		if control.Flush() != nil {
			return
		}
	}
}

// isTransient reports whether a rendering error may go away on retry: the scheduler is starting, or the token of the
// tab that opened the view has expired, while others have a new one.
func isTransient(err error) bool {
	var p *api.Problem
	return errors.As(err, &p) &&
		(p.Status == http.StatusUnauthorized || p.Status == http.StatusTooManyRequests ||
			p.Status >= http.StatusInternalServerError)
}

// serveGone makes a tab reload its page, which then shows the reason: the session has ended, or the object no
// longer exists.
func (s *Server) serveGone(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/event-stream")
	s.writeGoneEvent(w)
}

func (s *Server) writeGoneEvent(w http.ResponseWriter) { fmt.Fprint(w, "event: gone\ndata: {}\n\n") }

// changeFilter returns a function that reports whether a change may be visible on the page at a path. If the
// path names a job, task or agent, only its changes are; otherwise all are. jobs are those that the page of a job
// shows.
func changeFilter(path string, jobs map[string]bool) func(Change) bool {
	parts := strings.Split(strings.TrimPrefix(path, "/ui/"), "/")
	switch {
	case jobOfPath(path) != "":
		return func(c Change) bool {
			return jobs[c.Job] || slices.ContainsFunc(c.Members, func(job string) bool { return jobs[job] })
		}
	case parts[0] == "tasks" && len(parts) >= 2:
		return func(c Change) bool { return c.Task == parts[1] }
	case parts[0] == "agents" && len(parts) >= 2 && !strings.Contains(parts[1], "="): // not an area
		return func(c Change) bool { return c.Agent == parts[1] || c.Host == parts[1] }
	}
	return func(Change) bool { return true }
}

// jobOfPath returns the job in the path of a page, or "".
func jobOfPath(path string) string {
	parts := strings.Split(strings.TrimPrefix(path, "/ui/jobs/"), "/")
	if !strings.HasPrefix(path, "/ui/jobs/") || len(parts) < 3 {
		return ""
	}
	return strings.Join(parts[:3], "/")
}
