package taskexec

import (
	"context"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/internal/execstream"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// browseTimeout is how long an executor may take to connect for files. Somebody waits for a page.
	browseTimeout = 10 * time.Second
	// browseIdle is how long a connection is kept without requests, and how long its failure stands.
	browseIdle = 15 * time.Second
)

// Browser reads the files of tasks through their executors. All requests for a task share one connection, so that they
// cost Mesos one message, and the executor one buffer.
type Browser struct {
	Executors *Executors
	// Context closes all connections when it ends.
	Context context.Context
	// WaitForEnd returns when a task has ended, or ctx has. An executor that no longer has the task does not respond.
	WaitForEnd func(ctx context.Context, task string)

	mu    sync.Mutex
	links map[string]*link // by task
}

// link is the connection to a task's executor.
type link struct {
	users int         // guarded by Browser.mu
	idle  *time.Timer // guarded by Browser.mu

	turn     chan struct{} // has an element during a request, and guards the other fields
	conn     *execstream.Conn
	err      error // of the last attempt to connect
	failedAt time.Time
}

// Browse sends a request to the executor of a task with this api.Definition.ExecKey.
func (b *Browser) Browse(
	ctx context.Context, t *record.Task, key string, request execstream.FileRequest,
) (*execstream.FileResponse, error) {
	l := b.acquire(t.Id)
	defer b.release(t.Id, l)
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	for {
		isNew := l.conn == nil
		if isNew {
			if err := b.connect(ctx, l, t, key); err != nil {
				return nil, err
			}
		}
		resp, err := l.conn.Browse(request)
		if err == nil {
			return resp, nil
		}
		l.conn.Close()
		l.conn = nil
		if isNew { // an older connection may have broken while it was idle
			return nil, newError(Unreachable, "the connection to the executor of task %s on %s failed: %v",
				t.Id, t.Host, err)
		}
	}
}

// connect opens a link's connection, unless that has just failed.
func (b *Browser) connect(ctx context.Context, l *link, t *record.Task, key string) error {
	if l.err != nil && time.Since(l.failedAt) < browseIdle {
		return l.err
	}
	var watcher sync.WaitGroup
	defer watcher.Wait()
	live, cancel := context.WithCancel(ctx)
	defer cancel()
	watcher.Go(func() { b.WaitForEnd(live, t.Id); cancel() })
	socket, err := b.Executors.awaitExecutor(live, t, key, true)
	switch {
	case err == nil:
		l.conn = execstream.NewConn(b.Context, socket)
	case ctx.Err() != nil:
		return ctx.Err()
	case live.Err() != nil:
		return newError(NotRunning, "task %s has ended", t.Id)
	}
	l.err, l.failedAt = err, time.Now()
	return err
}

func (b *Browser) acquire(task string) *link {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.links == nil {
		b.links = map[string]*link{}
	}
	l := b.links[task]
	if l == nil {
		l = &link{turn: make(chan struct{}, 1)}
		b.links[task] = l
	}
	l.users++
	return l
}

func (b *Browser) release(task string, l *link) {
	b.mu.Lock()
	defer b.mu.Unlock()
	l.users--
	if l.idle == nil {
		l.idle = time.AfterFunc(browseIdle, func() { b.closeIfIdle(task, l) })
	}
	l.idle.Reset(browseIdle)
}

func (b *Browser) closeIfIdle(task string, l *link) {
	b.mu.Lock()
	isIdle := l.users == 0 && b.links[task] == l
	if isIdle {
		delete(b.links, task)
	}
	b.mu.Unlock()
	if isIdle && l.conn != nil {
		l.conn.Close()
	}
}
