package enter

import (
	"errors"
	"fmt"
	"io/fs"
	"log"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/process"
)

// A wrapper that an agent has started queries the executor over a Unix socket named after the task, in a directory that
// only the executor's user can access.

// The first argument of such a wrapper, without and with an image. The others are as for Verb.
const (
	agentVerb        = "enter"
	agentVerbInImage = "enter-image"
)

// SocketDir returns the socket directory of the executors that use the given cache directory.
func SocketDir(cache string) string { return filepath.Join(cache, "enter") }

// ImageSocketDir is the socket directory in a container with an image. Tasks have another /dev.
const ImageSocketDir = "/dev/perigee"

// openSocketDir opens a socket directory for the executor, and creates it if necessary.
func openSocketDir(dir string) (*os.File, error) {
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	return os.Open(dir)
}

// timeout bounds an exchange between two processes on one machine.
const timeout = 10 * time.Second

// Listen lets commands enter a task until stop is called. They inherit the directory, environment, user, isolation
// and memory limit of template. sandbox is the sandbox of the executor's container.
func Listen(dir, task, sandbox string, template process.Command) (stop func(), err error) {
	dirFile, err := openSocketDir(dir)
	if err != nil {
		return nil, err
	}
	removeStaleSockets(dirFile)
	l, err := net.Listen("unix", address(dirFile, task))
	if err != nil {
		dirFile.Close()
		return nil, err
	}
	core, err := process.CoreLimit()
	if err != nil {
		return nil, errors.Join(err, l.Close(), dirFile.Close())
	}
	attrs := attrsOf(template)
	attrs.Core, attrs.Sandbox = &core, sandbox
	if template.Network != nil {
		attrs.network = template.Network.File()
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := l.Accept()
			if err != nil {
				return // stopped
			}
			_ = conn.SetDeadline(time.Now().Add(timeout))
			if err := limitPeer(conn, template.Limit); err != nil {
				log.Printf("a command of `perigee exec` runs outside of the task's memory limit: %v", err)
			}
			_ = attrs.send(conn.(*net.UnixConn)) // the peer reports errors
			conn.Close()
		}
	}()
	return func() { l.Close(); <-done; dirFile.Close() }, nil
}

// limitPeer puts the process at the other end of a connection under a memory limit, if there is one.
func limitPeer(conn net.Conn, limit *process.MemoryLimit) error {
	if limit == nil {
		return nil
	}
	raw, err := conn.(*net.UnixConn).SyscallConn()
	if err != nil {
		return err
	}
	var peer *unix.Ucred
	controlErr := raw.Control(func(fd uintptr) {
		peer, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	})
	if err = errors.Join(err, controlErr); err != nil {
		return err
	}
	if peer.Pid == 0 { // would mean this process
		return errors.New("it is in another PID namespace")
	}
	return limit.Add(int(peer.Pid))
}

// sweepThreshold is the number of sockets in a directory at which stale ones are removed.
const sweepThreshold = 1000

// removeStaleSockets removes the sockets of killed executors once dir has sweepThreshold entries.
func removeStaleSockets(dir *os.File) {
	tasks, err := dir.Readdirnames(-1)
	if err != nil || len(tasks) < sweepThreshold {
		return
	}
	for _, task := range tasks {
		addr := address(dir, task)
		conn, err := net.Dial("unix", addr)
		if err == nil {
			conn.Close()
			continue
		}
		info, statErr := os.Stat(addr)
		// A new one may not listen yet.
		if errors.Is(err, syscall.ECONNREFUSED) && statErr == nil && time.Since(info.ModTime()) > time.Minute {
			_ = os.Remove(addr) // the next executor retries
		}
	}
}

// address returns the address of a task's socket. The path itself may be longer than an address can be.
func address(dir *os.File, task string) string {
	return fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), task)
}

// queryAttrs requests a task's process attributes from its executor.
func queryAttrs(dir, task string) (attrs procAttrs, err error) {
	dirFile, err := os.Open(dir)
	if err != nil {
		return attrs, fmt.Errorf("find the task's executor: %w", err)
	}
	defer dirFile.Close()
	conn, err := net.DialTimeout("unix", address(dirFile, task), timeout)
	if errors.Is(err, fs.ErrNotExist) {
		return attrs, errors.New(
			"the task has just ended, or was started by a version of Perigee without `perigee exec`: restart it")
	}
	if err != nil {
		return attrs, fmt.Errorf("query the task's executor: %w", err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(timeout))
	if err := attrs.receive(conn.(*net.UnixConn)); err != nil {
		return attrs, fmt.Errorf("query the task's executor: %w", err)
	}
	return attrs, nil
}
