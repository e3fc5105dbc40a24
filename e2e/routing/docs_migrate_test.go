package routing

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// TestDocs_Migrate deploys the job files of docs/migrate-*.md with its commands, and shares a service in the
// load balancer with Singularity as the page says.
func TestDocs_Migrate(t *testing.T) {
	testenv.Program(t, testenv.Python)
	t.Parallel()
	require.NoError(t, e2e.Shared.Open())
	b := startBalancer(t)
	const ofSingularity = "agent1.example.com:31000"
	b.upstreams = []string{ofSingularity}
	ctx, cancel := context.WithTimeout(context.Background(), e2e.TestTimeout)
	defer cancel()
	s := e2e.Shared.OwnScheduler(t, "migrated", "--balancer-url", b.api.URL+"/request?authkey=key")
	w := e2e.NewWorld(t, s.URL)

	var page []byte
	for _, from := range []string{"singularity", "aurora"} {
		text, err := os.ReadFile("../../docs/migrating/migrate-" + from + ".md")
		require.NoError(t, err)
		page = append(page, text...)
	}
	dir := t.TempDir()
	here := strings.NewReplacer("https://builds.example.com", e2e.ServeArtifacts(t), "web/prod/shop", w.JobName("shop"),
		"pipeline/prod/ingest", w.JobName("ingest"),
		"user: pipeline\n", "", "after: 45s", "after: 1s", "spread: rackid", "spread: rack")
	files := e2e.NamedFile.FindAllStringSubmatch(string(page), -1)
	require.Len(t, files, 2)
	for _, f := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, f[1]), []byte(here.Replace(f[2])), 0o644))
	}
	commands := regexp.MustCompile(`(?m)^\$ (perigee deploy .*)$`).FindAllStringSubmatch(string(page), -1)
	require.Len(t, commands, 2)
	for _, command := range commands {
		c := exec.CommandContext(ctx, "sh", "-c", command[1])
		c.Dir, c.Env = dir,
			append(program.Environment(w.URL), "PATH="+filepath.Dir(e2e.Built.Perigee)+":"+os.Getenv("PATH"))
		c.WaitDelay = time.Second // for its child processes after a timeout
		out, err := c.CombinedOutput()
		require.NoError(t, err, "%s\n%s", command[1], out)
		require.Contains(t, string(out), "succeeded: 3 of 3 instances ready")
	}

	upstreams := func() []string {
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.upstreams
	}
	require.Len(t, upstreams(), 4, "the instances of both schedulers serve")
	w.Must("pause", w.JobName("shop"))
	require.Eventually(t, func() bool { return len(upstreams()) == 1 }, e2e.Timeout, 50*time.Millisecond,
		"Perigee's instances leave")
	require.Equal(t, []string{ofSingularity}, upstreams())
}
