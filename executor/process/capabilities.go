package process

import (
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/seccomp"
)

// Capabilities is a set of Linux capabilities, with one bit for each number.
type Capabilities uint64

// AllCapabilities are those of a privileged container.
const AllCapabilities = ^Capabilities(0)

// DefaultCapabilities are root's capabilities in an image: Docker's set, minus those that would expose the
// host's devices and network, which such a container may share.
const DefaultCapabilities Capabilities = 1<<unix.CAP_CHOWN | 1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_FOWNER |
	1<<unix.CAP_FSETID | 1<<unix.CAP_KILL | 1<<unix.CAP_SETGID | 1<<unix.CAP_SETUID | 1<<unix.CAP_SETPCAP |
	1<<unix.CAP_SETFCAP | 1<<unix.CAP_NET_BIND_SERVICE | 1<<unix.CAP_SYS_CHROOT | 1<<unix.CAP_AUDIT_WRITE

// CanGrant reports whether this process can pass a capability on.
func CanGrant(capability int) bool {
	has, err := unix.PrctlRetInt(unix.PR_CAPBSET_READ, uintptr(capability), 0, 0, 0)
	return err == nil && has == 1
}

// addConfinement limits the child and its descendants to some capabilities, whatever their user, and to the system calls
// that Docker allows with those.
func (s *childScript) addConfinement(kept Capabilities) error {
	header, sets := &unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, new([2]unix.CapUserData)
	if err := unix.Capget(header, &sets[0]); err != nil {
		return fmt.Errorf("read the executor's capabilities: %w", err)
	}
	s.step = "drop capabilities"
	// Older versions of Docker fill this set, and root's programs get it regardless of the bounding set.
	sets[0].Inheritable, sets[1].Inheritable = 0, 0
	s.add(unix.SYS_CAPSET, pin(s, header), pin(s, sets))
	if kept == AllCapabilities {
		return nil
	}
	for c := range 64 {
		if kept&(1<<c) == 0 && CanGrant(c) {
			s.add(unix.SYS_PRCTL, unix.PR_CAPBSET_DROP, uintptr(c))
		}
	}
	s.step = "install the seccomp filter"
	filter := seccomp.Filter(uint64(kept))
	s.add(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER,
		pin(s, &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}))
	return nil
}
