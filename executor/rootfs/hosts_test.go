package rootfs

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

func TestWithHosts_ReplacesOtherAddressesOfAName(t *testing.T) {
	const before = "# db\n127.0.0.1\tlocalhost\n10.0.0.1 DB cache # old\n10.0.0.2 db\n::1 ip6-localhost"
	require.Equal(t, "# db\n127.0.0.1\tlocalhost\n10.0.0.1 cache\n::1 ip6-localhost\n10.0.0.9\tdb\n",
		string(WithHosts([]byte(before), map[string]string{"db": "10.0.0.9"})))
}

func TestNameFileVersions_NoticeAReplacedFile(t *testing.T) {
	testenv.RequireMounts(t)
	agents := filepath.Join(t.TempDir(), "hosts")
	require.NoError(t, os.WriteFile(agents, nil, 0o644))
	container, err := process.NewThread(Unshare)
	require.NoError(t, err)
	defer container.Close()
	var versions NameFileVersions
	require.NoError(t, container.Do(func() error {
		err := unix.Mount(agents, hostsFile, "", unix.MS_BIND, "")
		versions = StatNameFiles()
		return errors.Join(err, versions.CheckUnchanged())
	}))
	for stat := (unix.Stat_t{Ctim: versions[hostsFile]}); stat.Ctim == versions[hostsFile]; { // the clock may be coarse
		require.NoError(t, errors.Join(os.WriteFile(agents+".new", []byte("new"), 0o644), unix.Stat(agents+".new", &stat)))
	}
	require.NoError(t, os.Rename(agents+".new", agents))
	require.EqualError(t, container.Do(versions.CheckUnchanged), "the agent's /etc/hosts has changed")
}
