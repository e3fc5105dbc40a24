package packaging_test

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// cronJob needs the time zone database.
const cronJob = `
job: web/prod/report
kind: cron
schedule: {cron: "0 3 1 1 *", zone: Asia/Tokyo}
command: "true"
resources: {cpus: 0.1, memory: 32MiB}
`

// releaseVariable passes the release's directory to the child process of testImageInNamespace.
const releaseVariable = "PERIGEE_TEST_RELEASE"

// testImageInNamespace runs testImage in a child process. A Docker engine needs its own network namespace, while the
// other tests of this package need the network.
func testImageInNamespace(t *testing.T, built string) {
	output := run(t, releaseVariable+`="$0" ../scripts/netns "$1" -test.v -test.run '^TestPackages$'`,
		built, os.Args[0])
	if strings.Contains(output, "--- SKIP") {
		t.Skip(output)
	}
	require.Contains(t, output, "--- PASS")
}

// testImage runs a scheduler from the image as docs/operators/install.md describes, and replaces its container.
func testImage(t *testing.T, built string) {
	engine := dockertest.New(t)
	docker := func(input string, args ...string) string {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		cmd := engine.Command(ctx, args...)
		cmd.Stdin = strings.NewReader(input)
		output, err := cmd.CombinedOutput()
		require.NoError(t, err, "docker %v\n%s", args, output)
		return string(output)
	}
	docker("", "load", "-i", filepath.Join(built, "perigee-1.1.0-linux-amd64.image.tar"))
	require.Contains(t, docker("", "run", "--rm", "perigee:1.1.0", "version"), "perigee v1.1.0 (commit ")

	master, address := startMesos(t, built), testport.Address(t)
	start := func() {
		docker("", "run", "-d", "--name", "perigee", "--network", "host", "--read-only", "--tmpfs", "/tmp",
			"--cap-drop", "ALL", "-v", "perigee:/var/lib/perigee", "-e", "PERIGEE_MESOS_MASTER="+master,
			"-e", "PERIGEE_API_LISTEN="+address, "perigee:1.1.0")
	}
	awaitLog := func(pattern string) (match string) {
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			log, err := engine.Command(t.Context(), "logs", "perigee").CombinedOutput()
			require.NoError(c, err)
			match = regexp.MustCompile(pattern).FindString(string(log))
			require.NotEmpty(c, match, "%s", log)
		}, time.Minute, 100*time.Millisecond)
		return match
	}
	start()
	code := strings.TrimPrefix(awaitLog(`code=\S+`), "code=")
	perigee := func(input string, args ...string) string {
		t.Helper()
		return docker(input, append([]string{"exec", "-i", "-e", "PERIGEE_API=http://" + address,
			"-e", "PERIGEE_INIT_CODE=" + code, "perigee", "perigee"}, args...)...)
	}
	perigee("", "token", "init", "--save")
	perigee(cronJob, "deploy", "--yes", "-")
	require.Contains(t, perigee("", "run", "--wait", "web/prod/report"), "succeeded", "agents get the executor")
	certificates := docker("", "cp", "perigee:/etc/ssl/certs/ca-certificates.crt", "-")
	require.Greater(t, strings.Count(certificates, "BEGIN CERTIFICATE"), 50)

	docker("", "stop", "perigee")
	require.Equal(t, "0\n", docker("", "wait", "perigee"), "the scheduler shuts down cleanly")
	docker("", "rm", "perigee")
	start()
	awaitLog("answers at")
	require.Contains(t, perigee("", "run", "list", "web/prod/report"), "succeeded", "the volume has the state")
}

// startMesos starts the release's simulated Mesos cluster, and returns its master's address.
func startMesos(t *testing.T, built string) string {
	t.Helper()
	dir, address := t.TempDir(), testport.Address(t)
	run(t, `chmod 755 "$0" "$0/.." && tar xzf "$1"/*-linux-amd64.tar.gz --strip-components 1 -C "$0"`, dir, built)
	mesos, err := program.Start(dir, "mesos", dir+"/perigee", "devcluster", "--listen", address, "--dir", dir+"/work")
	require.NoError(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		require.NoError(t, mesos.End(ctx, os.Interrupt))
	})
	return address
}
