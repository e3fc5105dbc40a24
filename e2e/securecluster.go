package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/tlstest"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// SecureCluster is a cluster whose schedulers require tokens and use TLS.
type SecureCluster struct {
	*testing.T
	Ctx        context.Context
	Dir        string
	Authority  *tlstest.Authority
	Master     string
	Journal    string
	Schedulers []*SecureScheduler
}

type SecureScheduler struct {
	*program.Process
	URL string
}

// StartSecureCluster starts ZooKeeper, a Mesos cluster whose agents trust the schedulers' CA, and n
// schedulers with more flags. The first one leads.
func StartSecureCluster(t *testing.T, n int, flags ...string) *SecureCluster {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), TestTimeout)
	t.Cleanup(cancel)
	dir, err := os.MkdirTemp(Built.Dir, "guarded")
	require.NoError(t, err)
	require.NoError(t, os.Chmod(dir, 0o755)) // tasks run as other users
	g := &SecureCluster{T: t, Ctx: ctx, Dir: dir, Authority: tlstest.NewAuthority(t, dir)}
	zookeeper, err := zktest.Start(filepath.Join(dir, "zookeeper"), zktest.Options{})
	testenv.Require(t, err)
	t.Cleanup(zookeeper.Close)
	mesos := StartCluster(t, filepath.Base(dir),
		mesostest.Options{Dir: filepath.Join(dir, "mesos"), Agents: Agents(2), TrustedCAs: g.Authority.File})
	g.Master, g.Journal = mesos.Master, "zk://"+zookeeper.Address+"/perigee"
	for i := range n {
		g.start(i, slices.Concat(flags, []string{"--mesos-master", g.Master, "--journal-url", g.Journal})...)
	}
	return g
}

func (g *SecureCluster) StopOnCleanup(p *program.Process) {
	g.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), Timeout)
		defer cancel()
		require.NoError(g, p.End(ctx, syscall.SIGTERM))
	})
}

// start starts a scheduler and waits until it leads or stands by.
func (g *SecureCluster) start(i int, args ...string) {
	g.Helper()
	cert, key := filepath.Join(g.Dir, fmt.Sprintf("cert-%d.pem", i)), filepath.Join(g.Dir, fmt.Sprintf("key-%d.pem", i))
	g.Authority.Issue(cert, key)
	args = append(args, "--config", os.DevNull, "--api-listen", "127.0.0.1:0", "--access-mode", "token",
		"--api-tls-cert", cert, "--api-tls-key", key, "--api-tls-ca", g.Authority.File,
		"--mesos-framework-name", filepath.Base(g.Dir),
		"--history-url", "sqlite://"+filepath.Join(g.Dir, fmt.Sprintf("history-%d.db", i)),
		"--executor-cache-dir", filepath.Join(g.Dir, "cache"))
	if i == 0 {
		args = append(args, "--new-cluster")
	}
	p, err := program.Start(Built.Dir, fmt.Sprintf("%s-scheduler-%d", filepath.Base(g.Dir), i), Built.Perigee,
		append([]string{"scheduler"}, args...)...)
	require.NoError(g, err)
	g.StopOnCleanup(p)
	line, err := p.Stdout.Await(g.Ctx, "answers at https://")
	require.NoError(g, err)
	_, url, _ := strings.Cut(line, "answers at ")
	g.Schedulers = append(g.Schedulers, &SecureScheduler{p, url})
	require.NoError(g, AwaitSchedulerReady(g.Ctx, url, client.WithAuthorities(g.Authority.Pool)))
}

// CLI runs the command line against a scheduler with the given token, which may be empty.
func (g *SecureCluster) CLI(at *SecureScheduler, token string, args ...string) Result {
	g.Helper()
	c := exec.CommandContext(g.Ctx, Built.Perigee, args...)
	c.Env = append(program.Environment(at.URL), "PERIGEE_CA="+g.Authority.File, "XDG_CONFIG_HOME="+g.TempDir())
	if token != "" {
		c.Env = append(c.Env, "PERIGEE_TOKEN="+token)
	}
	var out, errs bytes.Buffer
	c.Stdout, c.Stderr = &out, &errs
	if err := c.Run(); !errors.As(err, new(*exec.ExitError)) {
		require.NoError(g, err)
	}
	return Result{c.ProcessState.ExitCode(), out.String(), errs.String()}
}

func (g *SecureCluster) Must(at *SecureScheduler, token string, args ...string) string {
	g.Helper()
	r := g.CLI(at, token, args...)
	require.Zero(g, r.Code, "perigee %v: %s%s", args, r.Stdout, r.Stderr)
	return strings.TrimSpace(r.Stdout)
}

// Job writes a job file for web/STAGE/site.
func (g *SecureCluster) Job(stage string) string {
	g.Helper()
	path := filepath.Join(g.TempDir(), "site.yaml")
	require.NoError(g, os.WriteFile(path, []byte("job: web/"+stage+`/site
kind: service
instances: 2
command: echo hello from here; exec sleep 1000
health: {command: {command: "true"}, interval: 500ms}
resources: {cpus: 0.1, memory: 32MiB}
`), 0o600))
	return path
}

var (
	InitCode   = regexp.MustCompile(`code=([A-Z2-7]{20,})`)
	Downloaded = regexp.MustCompile(
		`https://([^/]+)/v1/executor/perigee-executor\?sha256=[0-9a-f]{64}&key=([0-9a-f]{64})`)
)
