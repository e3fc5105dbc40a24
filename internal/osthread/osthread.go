// Package osthread runs functions that change the state of their thread.
package osthread

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// Run runs f on a thread that exits afterwards, so that f may change the thread's namespaces, cgroup and
// credentials. It is never the main thread: that one cannot exit, and /proc shows its attributes as those of the whole
// process. Mesos finds the cgroup of a Docker container that way.
func Run(f func() error) error {
	result := make(chan error, 1)
	Start(func() { result <- f() })
	return <-result
}

// Start is like Run, but returns once f has its thread.
func Start(f func()) {
	started := make(chan struct{})
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() {
			Start(f) // gets another thread, since this goroutine occupies the main one
			runtime.UnlockOSThread()
			close(started)
			return
		}
		close(started)
		f()
	}()
	<-started
}
