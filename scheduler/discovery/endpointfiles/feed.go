// Package endpointfiles renders the files with endpoints that tasks have, and follows their changes. A file is rendered
// once for all tasks that have it. Package httpapi sends the results to executors, and decides whether this scheduler's
// state is current enough for that.
package endpointfiles

import (
	"bytes"
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/discovery/directory"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

const (
	// minInterval is the shortest time between two renderings of a file, and so coalesces changes.
	minInterval = 100 * time.Millisecond
	// retryInterval is the time after which hosts that did not resolve are tried again.
	retryInterval = 5 * time.Second
)

// State is the scheduler's durable state.
type State interface {
	View() *engine.View
	WaitIndex(ctx context.Context, index uint64) (*engine.View, error)
}

// Feed has the files that tasks watch. It is safe for concurrent use.
type Feed struct {
	state     State
	directory *directory.Directory

	mu      sync.Mutex // also guards the watchers of each source, and each Watch
	sources map[sourceKey]*source
}

// New returns a Feed without watches.
func New(state State, d *directory.Directory) *Feed {
	return &Feed{state: state, directory: d, sources: map[sourceKey]*source{}}
}

// sourceKey identifies the files with the same content.
type sourceKey struct {
	api.FileEndpoints
	outsider string // the job that has the file, if it is of another team than the service
}

// source renders one file, for as long as it has watchers.
type source struct {
	key     sourceKey
	stop    context.CancelFunc
	stopped chan struct{}

	watchers  map[*watchedFile]bool
	joining   []*watchedFile     // those that wait for a rendering of the state from after they came
	interrupt context.CancelFunc // ends the wait for a change
}

// Watch is the files of one task. Its user must call Close.
type Watch struct {
	feed    *Feed
	files   []*watchedFile
	changed chan struct{}
}

type watchedFile struct {
	watch  *Watch
	source *source
	prefix []byte // of its lines
	unsent []byte // the rest of its next line, shared with other watchers; nil if the task has the current one
}

// Watch begins to follow the files of a spec. Their first content reflects all writes before the call.
func (f *Feed) Watch(spec *api.Spec) *Watch {
	w := &Watch{feed: f, changed: make(chan struct{}, 1)}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, path := range spec.EndpointFiles() {
		s := f.sourceOf(spec.Job, spec.Files[path].Endpoints)
		file := &watchedFile{watch: w, source: s, prefix: append([]byte(`{"path":`), quote(path)...)}
		w.files = append(w.files, file)
		s.watchers[file] = true
		s.joining = append(s.joining, file)
		s.interrupt()
	}
	return w
}

// sourceOf returns the source of a job's file, and starts it if it is new. The caller holds mu.
func (f *Feed) sourceOf(job string, e *api.FileEndpoints) *source {
	key := sourceKey{FileEndpoints: *e}
	if api.JobKey(job).Team() != api.JobKey(e.Service).Team() {
		key.outsider = job
	}
	if s := f.sources[key]; s != nil {
		return s
	}
	ctx, stop := context.WithCancel(context.Background())
	s := &source{key: key, stop: stop, stopped: make(chan struct{}), watchers: map[*watchedFile]bool{},
		interrupt: func() {}}
	f.sources[key] = s
	go func() {
		defer close(s.stopped)
		f.follow(ctx, s, &format{FileEndpoints: *e, job: job})
	}()
	return s
}

// follow renders a source after each change of its service, until ctx ends.
func (f *Feed) follow(ctx context.Context, s *source, format *format) {
	var (
		listing *directory.Listing
		line    []byte
		retryAt time.Time // zero unless the last rendering is incomplete
	)
	for ctx.Err() == nil {
		waitCtx, interrupt := context.WithCancel(ctx)
		joined := f.takeJoining(s, interrupt)
		began, index := time.Now(), f.state.View().Index
		previous, current := line, f.directory.Listing(s.key.Service)
		isRetryDue := !retryAt.IsZero() && !began.Before(retryAt)
		if line == nil || current != listing || isRetryDue {
			text, isPartial, err := format.content(current)
			listing, line = current, encode(text, err)
			retryAt = time.Time{}
			if isPartial || err != nil {
				retryAt = time.Now().Add(retryInterval)
			}
		}
		f.deliver(s, line, joined, !bytes.Equal(line, previous))
		f.awaitChange(waitCtx, index, retryAt)
		interrupt()
	}
}

func (f *Feed) takeJoining(s *source, interrupt context.CancelFunc) (joined []*watchedFile) {
	f.mu.Lock()
	defer f.mu.Unlock()
	joined, s.joining = s.joining, nil
	s.interrupt = interrupt
	return joined
}

// deliver passes a line to the watchers that have joined and, if it is new, to those that have an earlier one.
func (f *Feed) deliver(s *source, line []byte, joined []*watchedFile, isNew bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, file := range joined {
		file.set(line)
	}
	if !isNew {
		return
	}
	isWaiting := make(map[*watchedFile]bool, len(s.joining))
	for _, file := range s.joining {
		isWaiting[file] = true
	}
	for file := range s.watchers {
		if !isWaiting[file] {
			file.set(line)
		}
	}
}

func (file *watchedFile) set(line []byte) {
	file.unsent = line
	select {
	case file.watch.changed <- struct{}{}:
	default:
	}
}

// awaitChange returns once the state is newer than index or retryAt has come, but not before minInterval has passed.
// It returns at once when ctx ends.
func (f *Feed) awaitChange(ctx context.Context, index uint64, retryAt time.Time) {
	if retry.Sleep(ctx, minInterval) != nil {
		return
	}
	if !retryAt.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, retryAt)
		defer cancel()
	}
	_, _ = f.state.WaitIndex(ctx, index+1) // the caller looks at the state in any case
}

// encode returns the rest of an api.EndpointFileUpdate after its path, with the line break.
func encode(text []byte, err error) []byte {
	if err != nil {
		return bytes.Join([][]byte{[]byte(`,"problem":`), quote(err.Error()), []byte("}\n")}, nil)
	}
	return bytes.Join([][]byte{[]byte(`,"content":`), quote(string(text)), []byte("}\n")}, nil)
}

func quote(text string) []byte {
	quoted, _ := json.Marshal(text) // a string
	return quoted
}

// Changed receives a value when Take may have lines.
func (w *Watch) Changed() <-chan struct{} { return w.changed }

// Take returns the parts of a line for each file that has changed since the last call. They must not be modified.
func (w *Watch) Take() (parts [][]byte) {
	w.feed.mu.Lock()
	defer w.feed.mu.Unlock()
	for _, file := range w.files {
		if file.unsent != nil {
			parts = append(parts, file.prefix, file.unsent)
			file.unsent = nil
		}
	}
	return parts
}

// Close ends the watch, and waits for the sources that only it has used.
func (w *Watch) Close() {
	var unused []*source
	w.feed.mu.Lock()
	for _, file := range w.files {
		s := file.source
		delete(s.watchers, file)
		if len(s.watchers) == 0 {
			delete(w.feed.sources, s.key)
			s.stop()
			unused = append(unused, s)
		}
	}
	w.feed.mu.Unlock()
	for _, s := range unused {
		<-s.stopped
	}
}
