// Package packaging_test builds packages and installs them on machines as operators would.
package packaging_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
	"github.com/perigee-sched/perigee/packaging/machine"
)

// run runs a shell command with arguments ($0 and so on) and returns its output.
func run(t *testing.T, command string, args ...string) string {
	t.Helper()
	output, err := exec.Command("bash", append([]string{"-euc", command}, args...)...).CombinedOutput()
	require.NoError(t, err, "%s\n%s", command, output)
	return strings.TrimSpace(string(output))
}

// buildRelease tags a commit in a new clone, builds its release, and returns the path. setup is a shell command that
// changes the environment.
func buildRelease(t *testing.T, commit, setup string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "checkout")
	run(t, setup+`
git clone --quiet --shared --no-tags --no-checkout .. "$0"
cd "$0"
git checkout --quiet "$1"
git tag --no-sign v1.1.0
make release ARCHITECTURES=amd64`, dir, commit)
	return filepath.Join(dir, "build/release")
}

// repackageAsOlder repackages a package with an older version.
func repackageAsOlder(t *testing.T, deb string) string {
	t.Helper()
	dir := t.TempDir()
	run(t, `dpkg-deb -R "$0" "$1/package" && sed -i 's/^Version: .*/Version: 1.0.0-1/' "$1/package/DEBIAN/control"
dpkg-deb -b -Znone "$1/package" "$1/older.deb"`, deb, dir)
	return filepath.Join(dir, "older.deb")
}

func TestPackages(t *testing.T) {
	testtier.Require(t, testtier.All)
	if os.Geteuid() != 0 {
		t.Skip("only root can install packages")
	}
	if built := os.Getenv(releaseVariable); built != "" {
		testImage(t, built)
		return
	}
	// Include uncommitted changes. The index is copied, because Git would lock the real one for other
	// tests.
	commit := run(t, `cp "$(git rev-parse --git-path index)" "$0/index"
export GIT_INDEX_FILE="$0/index"
git add -u
git -c user.name="$(git log -1 --format=%cn)" -c user.email="$(git log -1 --format=%ce)" commit-tree -p HEAD -m changes "$(git write-tree)"`, t.TempDir())
	built := buildRelease(t, commit, "umask 022")
	t.Run("Reproducible", func(t *testing.T) {
		t.Parallel()
		sums, err := os.ReadFile(filepath.Join(built, "SHA256SUMS"))
		require.NoError(t, err)
		again := buildRelease(t, commit, "umask 077; export TZ=Asia/Tokyo GOFLAGS=-buildvcs=true GOAMD64=v2")
		second, err := os.ReadFile(filepath.Join(again, "SHA256SUMS"))
		require.NoError(t, err)
		require.Equal(t, string(sums), string(second))
	})
	t.Run("MacOS", func(t *testing.T) {
		require.FileExists(t, filepath.Join(built, "perigee-1.1.0-darwin-amd64.tar.gz"))
		require.FileExists(t, filepath.Join(built, "perigee-1.1.0-darwin-amd64.cdx.json"))
	})
	t.Run("Contents", func(t *testing.T) {
		t.Parallel()
		testContents(t, built)
	})
	t.Run("Image", func(t *testing.T) {
		t.Parallel()
		testImageInNamespace(t, built)
	})
	t.Run("Lintian", func(t *testing.T) {
		t.Parallel()
		require.Empty(t, run(t, `lintian --allow-root --fail-on error,warning "$0"/*.deb`, built))
	})
	t.Run("Debian", func(t *testing.T) {
		t.Parallel()
		testDebian(t, built)
	})
	t.Run("Cluster", func(t *testing.T) {
		t.Parallel()
		testCluster(t, built)
	})
	t.Run("RedHat", func(t *testing.T) {
		t.Parallel()
		testRedHat(t, built)
	})
}

// job does not set a user.
const job = `
job: web/prod/hello
kind: service
command: echo "hello from $(id -un)"; exec sleep 100000
resources: {cpus: 0.1, memory: 32MiB}
ready: {after: 100ms}
`

// testDebian tests a package on a machine: it is installed, configured, started, upgraded while tasks run,
// removed and purged.
func testDebian(t *testing.T, built string) {
	m := machine.Start(t, "scheduler-1", "--bind-ro="+built+":/release",
		"--bind-ro="+repackageAsOlder(t, filepath.Join(built, "perigee_1.1.0-1_amd64.deb"))+":/older.deb")
	m.Run("echo 127.0.1.1 scheduler-1 >/etc/hosts")

	require.Contains(t, m.Run("apt-get install -y /older.deb"), "systemctl enable --now perigee")
	require.Equal(t, "disabled\ninactive\n",
		m.Run("systemctl is-enabled perigee || true; systemctl is-active perigee || true"))
	require.Equal(t, "640 root perigee\n", m.Run("stat -c '%a %U %G' /etc/perigee/perigee.yaml"))

	m.Run("zgrep -q 'Apache License' /usr/share/doc/perigee/licenses.gz")
	m.Run("cd /usr/share/doc/perigee/examples && test -x build/deploy.sh && test -x haproxy/reload && test -x " +
		"haproxy/load-map && test -s routers/perigee-endpoints.service && test -s monitoring/perigee.rules.yml")

	// The agent runs as root and is not installed from a package.
	m.Run(`mkdir /opt/mesos && cp /usr/bin/perigee /opt/mesos/
systemd-run --unit=mesos /opt/mesos/perigee devcluster --listen 127.0.0.1:5051 --dir /opt/mesos/work`)
	m.Run(`sed -i 's/127.0.0.1:5050/127.0.0.1:5051/' /etc/perigee/perigee.yaml && runuser -u perigee -- perigee doctor && systemctl enable --now perigee`)
	m.Run(`code=$(journalctl -u perigee | sed -n 's/.* code=//p') && PERIGEE_INIT_CODE=$code perigee token init --save`)
	require.Contains(t, m.Run("cat >hello.yaml <<'E'"+job+"E\nperigee deploy --yes hello.yaml"),
		"succeeded: 1 of 1 instances ready")
	require.Contains(t, m.Run("perigee logs web/prod/hello/0"), "hello from web-prod")
	m.Run("systemd-analyze security --threshold=20 perigee")

	// docs/operators/install.md has this for ports below 1024.
	m.Run(`mkdir /etc/systemd/system/perigee.service.d
printf '[Service]\nAmbientCapabilities=CAP_NET_BIND_SERVICE\nCapabilityBoundingSet=CAP_NET_BIND_SERVICE\n' >/etc/systemd/system/perigee.service.d/ports.conf
printf 'dns: {listen: ":53"}\n' >>/etc/perigee/perigee.yaml
systemctl daemon-reload && systemctl restart perigee && bash -c ': </dev/tcp/127.0.0.1/53'`)

	const schedulerAndTask = "systemctl show --property=MainPID --value perigee; pidof sleep"
	before := strings.Fields(m.Run(schedulerAndTask))
	m.Run("apt-get install -y /release/*.deb")
	after := strings.Fields(m.Run(schedulerAndTask))
	require.NotEqual(t, before[0], after[0], "an upgrade restarts the scheduler")
	require.Equal(t, before[1:], after[1:], "an upgrade leaves tasks alone")
	require.Contains(t, m.Run("perigee status web/prod/hello"), "1/1 ready")

	m.Run("apt-get remove -y perigee")
	require.Equal(t, after[1:], strings.Fields(m.Run("pidof sleep")), "tasks go on without a scheduler")
	require.Equal(t, "inactive\n", m.Run("systemctl is-active perigee || true"))
	m.Run("test -s /etc/perigee/perigee.yaml && test -d /var/lib/perigee/journal")

	m.Run("apt-get install -y /release/*.deb && systemctl start perigee")
	require.Contains(t, m.Run("perigee status web/prod/hello"), "1/1 ready", "what was removed is installed again")
	m.Run("apt-get purge -y perigee")
	require.Empty(t,
		m.Run("ls -d /etc/perigee /var/lib/perigee /etc/systemd/system/*/perigee.service 2>/dev/null || true"))
}

// testRedHat is the same test for the Red Hat package. It uses rpm on a Debian machine, so it covers only
// what both systems have in common.
func testRedHat(t *testing.T, built string) {
	m := machine.Start(t, "scheduler-2")
	// SQLite resolves /proc/PID/root to /, so the database is at the same path on this machine, not below the root.
	database := t.TempDir()
	rpm := func(arguments string) string {
		return run(t, `nsenter --target "$0" --pid rpm --root "/proc/$0/root" --dbpath "$2" `+arguments,
			m.Init, built, database)
	}
	require.Contains(t, rpm(`--nodeps -i "$1"/*.rpm`), "systemctl enable --now perigee")
	require.Equal(t, "640 root perigee\n", m.Run("stat -c '%a %U %G' /etc/perigee/perigee.yaml"))
	m.Run("systemctl enable --now perigee")
	before := m.Run("systemctl show --property=MainPID perigee")
	rpm(`--nodeps -U --replacepkgs "$1"/*.rpm`)
	require.NotEqual(t, before, m.Run("systemctl show --property=MainPID perigee"), "an upgrade restarts the scheduler")
	require.Empty(t, rpm("--nodeps -V perigee"))
	rpm("-e perigee")
	require.Equal(t, "inactive\n", m.Run("systemctl is-active perigee || true"))
	m.Run("test -d /var/lib/perigee/journal")
}
