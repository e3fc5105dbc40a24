package process

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/internal/osthread"
)

// Network is a network namespace that has only loopback.
type Network struct {
	namespace *os.File
	executor  *os.File // the executor's namespace, to which a thread returns after forking
}

// NewNetwork creates a Network, which needs CAP_SYS_ADMIN and CAP_NET_ADMIN.
func NewNetwork() (n *Network, err error) {
	n = new(Network)
	n.executor, err = os.Open("/proc/self/ns/net")
	if err != nil {
		return nil, err
	}
	err = osthread.Run(func() (err error) {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("create a network namespace: %w", err)
		}
		if err := enableLoopback(); err != nil {
			return fmt.Errorf("bring loopback up: %w", err)
		}
		if err := allowLowPorts(); err != nil {
			return err
		}
		n.namespace, err = os.Open(fmt.Sprintf("/proc/self/task/%d/ns/net", unix.Gettid()))
		return err
	})
	if err != nil {
		return nil, errors.Join(err, n.executor.Close())
	}
	return n, nil
}

func enableLoopback() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, request)
}

// AllowLowPorts lets all users listen on ports below 1024 and send pings in the executor's network namespace, as Docker
// does. That namespace must not be the agent's.
func AllowLowPorts() error { return osthread.Run(allowLowPorts) }

func allowLowPorts() error {
	_ = setSysctl("ping_group_range", "0\t2147483647\n") // otherwise, ping needs NET_RAW
	if err := setSysctl("ip_unprivileged_port_start", "0\n"); err != nil {
		return fmt.Errorf("allow ports below 1024: %w", err)
	}
	return nil
}

// setSysctl changes a setting of IPv4, if the kernel has it. It may move the calling thread to another mount namespace.
func setSysctl(name, value string) error {
	path := "/proc/sys/net/ipv4/" + name
	if old, err := os.ReadFile(path); string(old) == value || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	err := os.WriteFile(path, []byte(value), 0)
	if errors.Is(err, unix.EROFS) { // and it must stay so for the rest of the container
		if err = unix.Unshare(unix.CLONE_NEWNS); err == nil {
			err = unix.Mount("", "/proc/sys", "", unix.MS_REMOUNT|unix.MS_BIND, "")
		}
		if err == nil {
			err = os.WriteFile(path, []byte(value), 0)
		}
	}
	return err
}

// File returns the namespace, for JoinNetwork in another process.
func (n *Network) File() *os.File { return n.namespace }

// Close releases the namespace, which ends with its last process. No more processes can be started in it.
func (n *Network) Close() error { return errors.Join(n.namespace.Close(), n.executor.Close()) }

// Dial connects to an IP address and TCP port in the namespace.
func (n *Network) Dial(ctx context.Context, address string) (conn net.Conn, err error) {
	// A redirect can name a host, which Go would resolve and dial on other threads, in the executor's network.
	if _, err := netip.ParseAddrPort(address); err != nil {
		return nil, fmt.Errorf("%s is outside of the task's network", address)
	}
	err = osthread.Run(func() (err error) {
		if err = JoinNetwork(n.namespace); err == nil {
			conn, err = new(net.Dialer).DialContext(ctx, "tcp", address)
		}
		return err
	})
	return conn, err
}

// enter puts the processes that the calling thread forks into the namespace, until leave is called.
func (n *Network) enter() (leave func(), err error) {
	if err := JoinNetwork(n.namespace); err != nil {
		return nil, err
	}
	// If that fails, the thread keeps a namespace without a network, until it enters that of the next task.
	return func() { _ = JoinNetwork(n.executor) }, nil
}

// JoinNetwork moves the calling thread, which must be locked, to a network namespace.
func JoinNetwork(namespace *os.File) error {
	raw, err := namespace.SyscallConn()
	if err != nil {
		return err
	}
	controlErr := raw.Control(func(fd uintptr) { err = unix.Setns(int(fd), unix.CLONE_NEWNET) })
	if err = errors.Join(err, controlErr); err != nil {
		return fmt.Errorf("enter the task's network namespace: %w", err)
	}
	return nil
}
