package operations

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// readPage returns a page for operators, and the files that it shows, by name.
func readPage(t *testing.T, name string) (text string, files map[string]string) {
	page, err := os.ReadFile("../../docs/operators/" + name)
	require.NoError(t, err)
	files = map[string]string{}
	for _, f := range e2e.NamedFile.FindAllStringSubmatch(string(page), -1) {
		files[f[1]] = f[2]
	}
	return string(page), files
}

// The quickstart works word for word with the package's configuration: a first deploy, a rolling deploy and logs.
func TestQuickstart_WithThePackagesConfiguration(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("the package runs executors as root")
	}
	text, files := readPage(t, "quickstart.md")
	commands := e2e.ShownCommand.FindAllStringSubmatch(text, -1)
	require.Len(t, commands, 3)
	require.Regexp(t, `^mesos:\n  master: \S+\n$`, files["/etc/perigee/perigee.yaml"], "the only change")

	dir, err := os.MkdirTemp(e2e.Built.Dir, "quickstart")
	require.NoError(t, err)
	require.NoError(t, os.Chmod(dir, 0o755))
	mesos := e2e.StartCluster(t, filepath.Base(dir), mesostest.Options{Dir: dir + "/mesos", Agents: e2e.Agents(2)})
	packaged, err := os.ReadFile("../../packaging/perigee.yaml")
	require.NoError(t, err)
	address := testport.Address(t)
	_, port, err := net.SplitHostPort(address)
	require.NoError(t, err)
	here := strings.NewReplacer("127.0.0.1:5050", mesos.Master, ":7300", ":"+port, "/var/lib/perigee", dir)
	require.NoError(t, os.WriteFile(dir+"/perigee.yaml", []byte(here.Replace(string(packaged))), 0o600))

	ctx, cancel := context.WithTimeout(t.Context(), e2e.TestTimeout)
	defer cancel()
	s, err := program.Start(e2e.Built.Dir, filepath.Base(dir)+"-scheduler", e2e.Built.Perigee, "scheduler",
		"--config", dir+"/perigee.yaml", "--executor-cache-dir", dir+"/cache", "--api-public-url", "http://"+address)
	require.NoError(t, err)
	defer func() { require.NoError(t, s.End(ctx, syscall.SIGTERM)) }()
	line, err := s.Stderr.Await(ctx, "there is no token yet")
	require.NoError(t, err)
	require.NoError(t, e2e.AwaitSchedulerReady(ctx, "http://"+address))

	run := func(command []string) string {
		cmd := exec.CommandContext(ctx, "sh", "-c", command[1])
		cmd.Dir = dir
		cmd.Env = append(program.Environment("http://"+address), "XDG_CONFIG_HOME="+dir,
			"PATH="+filepath.Dir(e2e.Built.Perigee)+":"+os.Getenv("PATH"),
			"PERIGEE_INIT_CODE="+e2e.InitCode.FindStringSubmatch(line)[1])
		output, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s\n%s", command[1], output)
		return string(output)
	}
	run(commands[0])
	for _, greeting := range []string{"hello from", "hello again from"} {
		job := strings.Replace(files["hello.yaml"], "hello from", greeting, 1)
		require.NoError(t, os.WriteFile(dir+"/hello.yaml", []byte(job), 0o644))
		require.Contains(t, run(commands[1]), "succeeded: 2 of 2 instances ready")
		require.Regexp(t, regexp.QuoteMeta(greeting)+` \w`, run(commands[2]))
	}
}
