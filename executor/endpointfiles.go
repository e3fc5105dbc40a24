package executor

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/agent"
	"github.com/perigee-sched/perigee/executor/endpoints"
	"github.com/perigee-sched/perigee/executor/leader"
	"github.com/perigee-sched/perigee/executor/rootfs"
)

// How long a failure must last before it is reported.
const (
	startWaitGrace = 2 * time.Second // while the task waits for its first content
	outageGrace    = time.Minute     // of the schedulers
	writeGrace     = 5 * time.Second
)

// endpointFiles keeps the files with endpoints of a task current. No failure of it ends a task that has started.
type endpointFiles struct {
	byPath   map[string]*endpointFile
	reloads  []*reload
	problems endpoints.Problems
	writes   *endpoints.Reaction

	lastSignal atomic.Pointer[sentSignal]
	tried      chan struct{} // closed once the main process has survived the trial of its signals

	ctx     context.Context
	cancel  context.CancelFunc
	workers sync.WaitGroup

	missing  int           // files without content so far
	complete chan struct{} // closed once there are none
}

// endpointFile is one of these files.
type endpointFile struct {
	reload    *reload                // nil without on_change
	received  [sha256.Size]byte      // digest of the last content; zero before the first
	unwritten atomic.Pointer[string] // nil while the file has that content
	place     *rootfs.Replaceable    // nil until the file has been written
}

// followEndpoints waits until all of the task's files with endpoints have content, and follows them until
// closeEndpointFiles.
func (t *task) followEndpoints(ctx context.Context) error {
	spec := &t.definition.Spec
	paths := spec.EndpointFiles()
	if len(paths) == 0 {
		return nil
	}
	e := &endpointFiles{byPath: map[string]*endpointFile{}, writes: endpoints.NewReaction(), missing: len(paths),
		complete: make(chan struct{}), tried: make(chan struct{})}
	for _, path := range paths {
		e.byPath[path] = &endpointFile{reload: e.reloadFor(spec.Files[path].OnChange)}
	}
	hasWaited := false
	e.problems.Report = func(problem string) {
		if isClosed(e.complete) {
			t.reportFilesProblem(problem)
		} else if problem != "" {
			hasWaited = true
			t.report(agent.Starting, api.Report{Phase: api.PhaseFetch}, api.CredentialWaitPrefix+"endpoints: "+problem)
		}
	}
	follower := &endpoints.Follower{
		Request: api.EndpointFilesRequest{Task: t.id, Key: api.EndpointFilesKey(t.definition.ExecKey)},
		Client:  leader.NewClient(&t.trust), FindLeader: t.findLeader,
		OnUpdate: e.receive,
		OnError:  func(err error) { e.problems.Note(followSubject, err, e.grace(outageGrace)) },
	}
	e.ctx, e.cancel = context.WithCancel(context.Background())
	e.workers.Go(func() { follower.Run(e.ctx) })
	t.endpointFiles = e
	select {
	case <-e.complete:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if hasWaited {
		t.report(agent.Starting, api.Report{Phase: api.PhaseFetch}, "")
	}
	return nil
}

const followSubject = "follow the endpoints"

// grace returns how long a failure of the schedulers must last, which is shorter while it delays the start.
func (e *endpointFiles) grace(whileRunning time.Duration) time.Duration {
	if isClosed(e.complete) {
		return whileRunning
	}
	return startWaitGrace
}

// receive takes an update from the scheduler.
func (e *endpointFiles) receive(u api.EndpointFileUpdate) {
	e.problems.Note(followSubject, nil, 0)
	f := e.byPath[u.Path]
	if f == nil {
		return
	}
	if u.Problem != "" { // the scheduler does not repeat it
		e.problems.Note("file "+u.Path, errors.New(u.Problem), 0)
		return
	}
	e.problems.Note("file "+u.Path, nil, 0)
	digest := sha256.Sum256([]byte(u.Content))
	if digest == f.received {
		return
	}
	isFirst := f.received == [sha256.Size]byte{}
	f.received = digest
	f.unwritten.Store(&u.Content)
	e.writes.Request()
	if !isFirst {
		return
	}
	e.missing--
	if e.missing == 0 {
		close(e.complete)
	}
}

// takeContent returns the content with which a file is first written.
func (f *endpointFile) takeContent() []byte { return []byte(*f.unwritten.Swap(nil)) }

// keepEndpointFilesCurrent begins to replace the files, which have been written once.
func (t *task) keepEndpointFilesCurrent() {
	e := t.endpointFiles
	if e == nil {
		return
	}
	e.workers.Go(func() {
		e.writes.Run(e.ctx, 0, func() error {
			err := e.replaceChanged()
			e.problems.Note("replace a file", err, writeGrace)
			releaseGarbage()
			return err
		})
	})
}

// replaceChanged writes the files that have new content, and then requests their reloads.
func (e *endpointFiles) replaceChanged() (err error) {
	var reloads []*reload
	for _, path := range slices.Sorted(maps.Keys(e.byPath)) {
		f := e.byPath[path]
		content := f.unwritten.Load()
		if content == nil {
			continue
		}
		if writeErr := f.place.Replace([]byte(*content)); writeErr != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", path, writeErr))
			continue
		}
		f.unwritten.CompareAndSwap(content, nil)
		log.Printf("replaced %s, since its endpoints have changed", path)
		if f.reload != nil {
			reloads = append(reloads, f.reload)
		}
	}
	for _, r := range reloads {
		r.Request()
	}
	return err
}

// closeEndpointFiles leaves the files as they are from now on.
func (t *task) closeEndpointFiles() {
	e := t.endpointFiles
	if e == nil {
		return
	}
	e.cancel()
	e.workers.Wait()
	for _, f := range e.byPath {
		if f.place != nil {
			f.place.Close()
		}
	}
}

// reportFilesProblem reports why endpoints are outdated, or with "" that they no longer are.
func (t *task) reportFilesProblem(problem string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.filesProblem = t.secrets.Mask(problem)
	if !t.terminal && t.lastReport.Phase == api.PhaseRun {
		t.sendLocked(t.lastStatus, t.lastReport)
	}
}
