// Package dockertest runs real Docker engines for tests, from the Debian packages that scripts/deps unpacks. It needs
// root, and the network namespace of scripts/netns:
//
//	go test -exec "$PWD/scripts/netns" PACKAGE
//
// An engine has its own directory, containerd, bridge, cgroups and mount namespace, so several can run concurrently.
// They would overwrite each other's iptables rules, so they have none, and docker-proxy forwards all published ports.
// Registries on loopback and on an engine's addresses need no trusted certificate.
//
// If a test is killed, its daemons die with it, and the next engine on the machine kills its containers.
package dockertest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/perigee-sched/perigee/internal/testsupport/isolation"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// timeout limits each wait for the engine.
const timeout = 2 * time.Minute

// Engine is a running Docker engine. Do not call the methods that stop, start or pause it concurrently.
type Engine struct {
	*Network
	// Socket is the path of the API's socket.
	Socket string

	dir                 string
	cgroups             isolation.Cgroups
	namespace           *isolation.Namespace
	containerd, dockerd *daemon
}

// Check returns why no engine can run here, or nil.
func Check() error {
	if err := testenv.CheckServer("docker"); err != nil {
		return err
	}
	if err := testenv.CheckMounts(); err != nil {
		return err
	}
	if _, err := os.Stat(testenv.Unpacked("usr/sbin/dockerd")); err != nil {
		return fmt.Errorf("the Docker engine for tests %w", testenv.ErrMissing)
	}
	return checkNamespace()
}

// New starts an engine that ends with the test. It skips the test if Check fails.
func New(t testing.TB) *Engine {
	t.Helper()
	if err := Check(); err != nil {
		t.Skip(err)
	}
	e, err := Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(e.dockerd.logTail())
		}
		if err := e.Close(); err != nil {
			t.Error(err)
		}
	})
	return e
}

// Start starts an engine, and waits until it responds.
func Start() (*Engine, error) {
	network, err := ClaimNetwork()
	if err != nil {
		return nil, fmt.Errorf("start Docker: %w", err)
	}
	isolation.RemoveStaleCgroups()
	e := &Engine{Network: network, cgroups: isolation.NewCgroups()}
	if err := e.start(); err != nil {
		return nil, errors.Join(fmt.Errorf("start Docker: %w", err), e.Close())
	}
	return e, nil
}

func (e *Engine) start() (err error) {
	// A test's own directory can be too long for the paths of sockets.
	e.dir, err = os.MkdirTemp("", "perigee-docker-")
	if err != nil {
		return err
	}
	e.Socket = e.path("docker.sock")
	if err := errors.Join(os.Chmod(e.dir, 0o755), e.writeConfiguration()); err != nil {
		return err
	}
	e.namespace, err = isolation.NewNamespace(hideMachine)
	if err != nil {
		return err
	}
	if err := e.startContainerd(); err != nil {
		return err
	}
	return e.startDockerd()
}

func (e *Engine) path(name string) string { return filepath.Join(e.dir, name) }

// Host returns the value of DOCKER_HOST for the engine.
func (e *Engine) Host() string { return "unix://" + e.Socket }

// Stop stops the engine as a service manager does. The engine stops its containers first.
func (e *Engine) Stop() error { return e.dockerd.stop(syscall.SIGTERM) }

// Kill kills the engine as a crash does. Its containers run until it starts again.
func (e *Engine) Kill() error { return e.dockerd.stop(syscall.SIGKILL) }

// Restart stops the engine if it runs, and starts it again with its images and its stopped containers.
func (e *Engine) Restart() error {
	if err := e.Stop(); err != nil {
		return err
	}
	return e.startDockerd()
}

// Pause makes the engine hang: clients can connect, but get no response until Resume. Containers keep running.
func (e *Engine) Pause() error { return e.dockerd.process.Signal(syscall.SIGSTOP) }

// Resume ends a Pause.
func (e *Engine) Resume() error { return e.dockerd.process.Signal(syscall.SIGCONT) }

// Close kills the engine and its containers, and removes their cgroups, mounts and files.
func (e *Engine) Close() error {
	err := errors.Join(e.Kill(), e.containerd.stop(syscall.SIGKILL), e.cgroups.Destroy())
	if e.namespace != nil {
		e.namespace.Close()
	}
	return errors.Join(err, os.RemoveAll(e.dir), e.Release())
}
