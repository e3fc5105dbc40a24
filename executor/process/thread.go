package process

import (
	"errors"
	"runtime"
	"sync"

	"golang.org/x/sys/unix"
)

// OnOwnThread runs f on a thread that exits afterwards, so that f may change the thread's namespaces, cgroup and
// credentials. It is never the main thread: that one cannot exit, and /proc shows its attributes as those of the whole
// process. Mesos finds the cgroup of a Docker container that way.
func OnOwnThread(f func() error) error {
	result := make(chan error, 1)
	startThread(func() { result <- f() })
	return <-result
}

// startThread returns once f has its thread.
func startThread(f func()) {
	started := make(chan struct{})
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() {
			startThread(f) // gets another thread, since this goroutine occupies the main one
			runtime.UnlockOSThread()
			close(started)
			return
		}
		close(started)
		f()
	}()
	<-started
}

// Thread runs functions on one thread, which may be in the namespaces of a container. The kernel kills the processes
// that it has started when it exits. Its methods are safe for concurrent use.
type Thread struct {
	ID    int
	Close func() // makes it exit

	work   chan func()
	closed chan struct{}
}

// NewThread starts a thread, and runs setUp on it.
func NewThread(setUp func() error) (*Thread, error) {
	t := &Thread{work: make(chan func()), closed: make(chan struct{})}
	t.Close = sync.OnceFunc(func() { close(t.closed) })
	startThread(func() {
		t.ID = unix.Gettid()
		for {
			select {
			case f := <-t.work:
				f()
			case <-t.closed:
				return
			}
		}
	})
	if err := t.Do(setUp); err != nil {
		t.Close()
		return nil, err
	}
	return t, nil
}

// Do runs f on the thread, or directly if t is nil.
func (t *Thread) Do(f func() error) error {
	if t == nil {
		return f()
	}
	result := make(chan error, 1)
	select {
	case t.work <- func() { result <- f() }:
		return <-result
	case <-t.closed:
		return errors.New("its container has ended")
	}
}
