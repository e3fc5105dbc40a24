package rootfs

import (
	"errors"
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/osthread"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// lookupInImage looks up a user on a thread in another image, as for a sidecar.
func lookupInImage(t *testing.T, passwd, group, name string) (a Account) {
	testenv.RequireMounts(t)
	image := t.TempDir()
	require.NoError(t, os.CopyFS(image, fstest.MapFS{
		"etc/passwd": {Data: []byte(passwd)},
		"etc/group":  {Data: []byte(group)},
	}))
	require.NoError(t, osthread.Run(func() (err error) {
		if err := unix.Unshare(unix.CLONE_FS); err != nil {
			return err
		}
		if err := errors.Join(unix.Chroot(image), unix.Chdir("/")); err != nil {
			return err
		}
		a, err = LookupAccount(name)
		return err
	}))
	return a
}

func TestLookupAccount_RootHasTheHomeOfEachImage(t *testing.T) {
	for _, home := range []string{"/root", "/opt/home"} {
		for _, name := range []string{"root", "0", "0:0"} {
			require.Equal(t, home, lookupInImage(t, "root:x:0:0::"+home+":/bin/sh\n", "", name).Home, name)
		}
	}
}

func TestLookupAccount_AcceptsIDsOf32Bits(t *testing.T) {
	const passwd, group = "app:x:3000000000:3000000001::/app:/bin/sh\n", "nfs:x:4294967294:app\n"
	want := process.User{Name: "app", UID: 3000000000, GID: 3000000001, Groups: []uint32{3000000001, 4294967294}}
	for _, name := range []string{"app", "3000000000"} {
		require.Equal(t, Account{User: want, Home: "/app"}, lookupInImage(t, passwd, group, name))
	}
}
