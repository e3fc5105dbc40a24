package testenv

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

const depsScript = "../../../scripts/deps"

func TestServers_AreThoseThatEachTierDownloads(t *testing.T) {
	require.FileExists(t, depsScript) // makes it an input of the cached result
	for _, tier := range []testtier.Tier{testtier.Test, testtier.Integration} {
		want := []string{"iproute2"} // for scripts/netns
		for _, s := range servers {
			if s.tier <= tier {
				want = append(want, s.name)
			}
		}
		t.Setenv(testtier.Variable, tier.String())
		listed, err := exec.Command(depsScript, "--list", tier.String()).Output()
		require.NoError(t, err)
		require.ElementsMatch(t, want, strings.Fields(string(listed)), tier)
	}
}

func TestServers_OfAHigherTierAreNotUsed(t *testing.T) {
	t.Setenv(testtier.Variable, "test")
	_, err := LookPath("promtool")
	require.ErrorIs(t, err, testtier.ErrExcluded)
	_, err = FindFile("/usr/lib/postgresql/*/bin/initdb")
	require.ErrorIs(t, err, testtier.ErrExcluded)
	require.NoError(t, CheckServer("java"))
}

func TestServers_MustBeDeclared(t *testing.T) {
	t.Setenv(testtier.Variable, "integration")
	require.NoError(t, CheckServer("promtool"), "this directory has no list")

	before, errBefore := declared, errDeclared
	t.Cleanup(func() { declared, errDeclared = before, errBefore })
	declared, errDeclared = []byte("nginx\r\nzookeeper\r\n"), nil
	require.NoError(t, CheckServer("/usr/sbin/nginx"))
	_, err := LookPath("promtool")
	require.EqualError(t, err, "the test uses promtool: add prometheus to the servers.txt of its directory")
}

func TestDeps_FailsIfTheDownloadFails(t *testing.T) {
	bin := t.TempDir()
	require.NoError(t, os.Symlink("/bin/false", filepath.Join(bin, "apt-get")))
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	output, err := exec.Command(depsScript, "zookeeper").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(output), "Cannot get zookeeper from your apt sources")
}
