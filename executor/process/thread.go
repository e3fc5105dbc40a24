package process

import (
	"errors"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/internal/osthread"
)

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
	osthread.Start(func() {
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
