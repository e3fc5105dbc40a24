package security

import (
	"crypto/tls"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
)

// requireDenied checks that a command exits with status 8, because the token lacks the permission.
func requireDenied(g *e2e.SecureCluster, reason string, at *e2e.SecureScheduler, token string, args ...string) {
	g.Helper()
	r := g.CLI(at, token, args...)
	require.Equal(g, 8, r.Code, "perigee %v: %s%s", args, r.Stdout, r.Stderr)
	require.Contains(g, r.Stderr, reason)
}

// downloads returns the keys and hosts with which executors were downloaded, according to the fetcher's
// logs in the sandboxes.
func downloads(g *e2e.SecureCluster) (keys, hosts map[string]bool) {
	g.Helper()
	keys, hosts = map[string]bool{}, map[string]bool{}
	// Work directories are agents/NAME with devcluster, and agentN/work with Mesos.
	sandboxes, err := filepath.Glob(
		filepath.Join(g.Dir, "mesos/agent*/*/slaves/*/frameworks/*/executors/*/runs/*/stderr"))
	require.NoError(g, err)
	for _, path := range sandboxes {
		text, err := os.ReadFile(path)
		require.NoError(g, err)
		if from := e2e.Downloaded.FindSubmatch(text); from != nil {
			hosts[string(from[1])] = true
			keys[string(from[2])] = true
		}
	}
	return keys, hosts
}

// Permissions on a cluster with several schedulers, from its first start.
func TestAccess_SeveralSchedulersWithTokensAndTLS(t *testing.T) {
	t.Parallel()
	g := e2e.StartSecureCluster(t, 3)
	leader, standby, other := g.Schedulers[0], g.Schedulers[1], g.Schedulers[2]

	// The first token requires the code from the leader's log, even through a standby.
	line, err := leader.Stderr.Await(g.Ctx, "there is no token yet")
	require.NoError(t, err)
	code := e2e.InitCode.FindStringSubmatch(line)
	require.NotNil(t, code, line)
	requireDenied(g, "the code is not the one", standby, "", "token", "init", "--code", strings.Repeat("A", 26))
	admin := g.Must(standby, "", "token", "init", "--code", code[1], "-m", "ann")
	require.NotZero(t, g.CLI(leader, "", "token", "init", "--code", code[1]).Code, "it makes one token")

	// A token for one stage can deploy only there.
	deployer := g.Must(standby, admin, "token", "create", "web", "deployer", "--stage", "devel", "-m",
		"CI", "-o", "json")
	var made api.WrittenToken
	require.NoError(t, json.Unmarshal([]byte(deployer), &made))
	g.Must(standby, made.Text, "deploy", g.Job("devel"))
	require.Contains(t, g.Must(other, made.Text, "status", "web/devel/site"), "2/2 ready")
	require.Contains(t, g.Must(other, made.Text, "logs", "web/devel/site/0"), "hello from here")
	for _, s := range []*e2e.SecureScheduler{leader, standby, other} {
		requireDenied(g, "this requires deployer of web in prod", s, made.Text, "deploy", "--yes", g.Job("prod"))
		requireDenied(g, "this requires", s, made.Text, "token", "list")
		requireDenied(g, "a token is required", s, "", "job", "list")
	}
	require.NotContains(t, g.Must(leader, admin, "job", "list"), "prod")

	// Agents download the executor over TLS with a secret key, which stays the same after a failover.
	g.Must(standby, admin, "scheduler", "step-down")
	g.Must(other, made.Text, "restart", "web/devel/site/1")
	var keys, hosts map[string]bool
	require.Eventually(t, func() bool { keys, hosts = downloads(g); return len(hosts) == 2 }, e2e.Timeout,
		20*time.Millisecond, "two schedulers led")
	require.Len(t, keys, 1)
	for key := range keys {
		for _, s := range g.Schedulers {
			require.NotContains(t, s.Stderr.String(), key, "it is in no log")
		}
	}
	for _, s := range g.Schedulers {
		resp, err := (&http.Client{Timeout: e2e.Timeout,
			Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: g.Authority.Pool}}}).Get(
			s.URL + "/v1/executor/perigee-executor")
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Equal(t, http.StatusNotFound, resp.StatusCode)
	}

	// No scheduler accepts a revoked token.
	g.Must(standby, admin, "token", "remove", made.ID)
	for _, s := range []*e2e.SecureScheduler{leader, standby, other} {
		requireDenied(g, "was revoked", s, made.Text, "deploy", "--yes", g.Job("devel"))
	}
	// A client that does not trust the CA gets an error before it sends its token.
	c := exec.CommandContext(g.Ctx, e2e.Built.Perigee, "job", "list")
	c.Env = append(program.Environment(leader.URL), "PERIGEE_TOKEN="+admin)
	output, err := c.CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(output), "is not trusted: x509: certificate signed by unknown authority")
}
