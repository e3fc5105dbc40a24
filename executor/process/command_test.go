package process

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/internal/osthread"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

func TestEnterDir_RejectsAHiddenMount(t *testing.T) {
	testenv.RequireMounts(t)
	dir := t.TempDir()
	require.ErrorContains(t, osthread.Run(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
			return err
		}
		err := errors.Join(unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""),
			unix.Mount(dir, dir, "", unix.MS_BIND, ""))
		hidden, openErr := os.Open(dir)
		if err = errors.Join(err, openErr, unix.Unmount(dir, unix.MNT_DETACH)); err != nil {
			return err
		}
		defer hidden.Close()
		return EnterDir(fmt.Sprint("/proc/self/fd/", hidden.Fd()))
	}), "leads out of the container")
}
