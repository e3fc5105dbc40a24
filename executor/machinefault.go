package executor

import (
	"errors"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/rootfs"
)

// isMachineFault reports whether an error is one of the agent's disks or accounts, at a time when no process of the job
// can have caused it. Processes start only once the logs are open.
func (t *task) isMachineFault(err error) bool {
	_, isIDTaken := errors.AsType[*rootfs.IDTakenError](err)
	return t.logs == nil && (isIDTaken || isDiskFault(err, t.containerSandbox()))
}

// isDiskFault reports whether an error shows a full, damaged or read-only disk. EDQUOT does not: the quota is the
// job's. An artifact that fits on no disk looks like a full one, so the scheduler excuses only a few such failures.
func isDiskFault(err error, sandbox string) bool {
	if errors.Is(err, unix.EROFS) { // the job may have put a file on a read-only volume
		return errors.Is(unix.Access(sandbox, unix.W_OK), unix.EROFS)
	}
	return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EIO) || errors.Is(err, unix.EUCLEAN)
}
