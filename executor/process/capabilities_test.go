package process

import (
	"errors"
	"io"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/internal/osthread"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

func TestForkExec_ClearsInheritedCapabilities(t *testing.T) {
	testenv.RequireMounts(t)
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	require.NoError(t, osthread.Run(func() error {
		header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
		var sets [2]unix.CapUserData
		err := unix.Capget(&header, &sets[0])
		sets[0].Inheritable = sets[0].Permitted // as older versions of Docker do
		err = errors.Join(err, unix.Capset(&header, &sets[0]),
			unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_RAISE, unix.CAP_SYS_ADMIN, 0, 0))
		attr := ChildAttr{Confined: true, Capabilities: DefaultCapabilities | 1<<unix.CAP_NET_RAW}
		attr.Files, attr.Sys = []uintptr{0, w.Fd()}, new(syscall.SysProcAttr)
		pid, forkErr := ForkExec("/bin/cat", []string{"cat", "/proc/self/status"}, &attr)
		if err = errors.Join(err, forkErr, w.Close()); err == nil {
			_, err = syscall.Wait4(pid, nil, 0, nil)
		}
		return err
	}))
	status, err := io.ReadAll(r)
	require.NoError(t, err)
	const none, kept = "\t0000000000000000\n", "\t00000000a00425fb\n"
	require.Contains(t, string(status), "CapInh:"+none+"CapPrm:"+kept+"CapEff:"+kept+"CapBnd:"+kept+"CapAmb:"+none)
}
