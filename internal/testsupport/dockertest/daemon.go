package dockertest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// daemon is a process of dockerd or containerd.
type daemon struct {
	name, log string
	process   *os.Process
	exited    chan struct{}
}

func (e *Engine) writeConfiguration() error {
	// The plugin opt would create /opt/containerd.
	const containerd = `version = 2
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
`
	return errors.Join(os.WriteFile(e.path("containerd.toml"), []byte(containerd), 0o644),
		os.WriteFile(e.path("daemon.json"), []byte("{}"), 0o644))
}

// hideMachine covers the directories that the daemons use whatever their flags are, and would share with the machine's
// own Docker.
func hideMachine() error {
	for _, dir := range []string{"/run", "/etc/docker"} {
		if err := errors.Join(os.MkdirAll(dir, 0o755), syscall.Mount("tmpfs", dir, "tmpfs", 0, "")); err != nil {
			return fmt.Errorf("mount a tmpfs on %s: %w", dir, err)
		}
	}
	return nil
}

func (e *Engine) startContainerd() (err error) {
	socket := e.path("containerd.sock")
	e.containerd, err = e.spawn("usr/bin/containerd", "--config="+e.path("containerd.toml"), "--address="+socket,
		"--root="+e.path("containerd"), "--state=/run/containerd")
	if err != nil {
		return err
	}
	return e.containerd.awaitReady(func() bool {
		_, err := os.Stat(socket)
		return err == nil
	})
}

func (e *Engine) startDockerd() (err error) {
	e.dockerd, err = e.spawn("usr/sbin/dockerd", "--config-file="+e.path("daemon.json"), "--host="+e.Host(),
		"--group=0", "--data-root="+e.path("data"), "--exec-root=/run/docker", "--pidfile="+e.path("docker.pid"),
		"--containerd="+e.path("containerd.sock"), "--cgroup-parent=/"+e.cgroups.Root(),
		"--exec-opt=native.cgroupdriver=cgroupfs", "--bridge="+e.Bridge(), "--iptables=false",
		"--insecure-registry="+allNetworks)
	if err != nil {
		return err
	}
	return e.dockerd.awaitReady(e.responds)
}

func (e *Engine) responds() bool {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", e.Socket)
	}
	client := http.Client{Timeout: timeout, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	resp, err := client.Get("http://docker/_ping")
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

func (e *Engine) spawn(program string, args ...string) (*daemon, error) {
	name := filepath.Base(program)
	d := &daemon{name: name, log: e.path(name + ".log"), exited: make(chan struct{})}
	log, err := os.OpenFile(d.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.Command(testenv.Unpacked(program), args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = e.dir, log, log
	// With the variable container, the engine loads no AppArmor profile into the machine's kernel.
	cmd.Env = []string{"container=dockertest", testenv.LibraryPath(),
		"PATH=" + testenv.Unpacked("usr/sbin") + ":" + testenv.Unpacked("usr/bin") + ":/usr/sbin:/usr/bin:/sbin:/bin"}
	if dir, err := testenv.FindFile("/usr/lib/*/xtables"); err == nil { // for the rules of a container's own DNS server
		cmd.Env = append(cmd.Env, "XTABLES_LIBDIR="+dir)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	if err := e.namespace.Run(cmd.Start); err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	d.process = cmd.Process
	go func() {
		defer close(d.exited)
		_ = cmd.Wait() // the log says why it has exited
	}()
	return d, e.cgroups.Add(d.process.Pid)
}

func (d *daemon) awaitReady(isReady func() bool) error {
	expired := time.After(timeout)
	for tick := time.Tick(20 * time.Millisecond); !isReady(); {
		select {
		case <-tick:
		case <-d.exited:
			return fmt.Errorf("%s has exited; %s", d.name, d.logTail())
		case <-expired:
			return fmt.Errorf("%s is not ready after %v; %s", d.name, timeout, d.logTail())
		}
	}
	return nil
}

// stop signals the process, also a paused one, and waits for its exit. A nil daemon has never started.
func (d *daemon) stop(signal syscall.Signal) error {
	if d == nil {
		return nil
	}
	_ = errors.Join(d.process.Signal(signal), d.process.Signal(syscall.SIGCONT)) // they fail once it has exited
	select {
	case <-d.exited:
		return nil
	case <-time.After(timeout):
		return fmt.Errorf("%s has not exited after %v; %s", d.name, timeout, d.logTail())
	}
}

func (d *daemon) logTail() string {
	const maxLines = 15
	if d == nil {
		return ""
	}
	log, _ := os.ReadFile(d.log) // the tail is only a hint
	lines := strings.Split(strings.TrimSpace(string(log)), "\n")
	return "the end of " + d.name + "'s log:\n" + strings.Join(lines[max(0, len(lines)-maxLines):], "\n")
}
