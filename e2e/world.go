package e2e

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// Timeout is the timeout for anything that tests wait for. The tier All has larger scenarios, and also runs on real
// Mesos and on an emulated kernel.
var Timeout = testtier.Size(75*time.Second, 4*time.Minute)

// TestTimeout limits a whole test, including the time that its parallel subtests wait for their turn.
var TestTimeout = testtier.Size(8*time.Minute, 16*time.Minute)

// World is a test's view of a scheduler, with the test's own jobs.
type World struct {
	*testing.T
	*client.Client
	Ctx     context.Context
	URL     string
	Team    string
	Witness *witness
	Kind    Kind
	Cluster *Cluster // for more schedulers
	token   string
}

// Begin returns the world of a test that shares the scheduler with others. The test's jobs are removed
// when it ends.
func Begin(t *testing.T) *World {
	t.Helper()
	return Shared.Begin(t)
}

// Begin is like the function Begin, on this cluster.
func (c *Cluster) Begin(t *testing.T) *World {
	t.Helper()
	t.Parallel()
	require.NoError(t, c.Open())
	w := NewWorld(t, c.scheduler.URL)
	w.Cluster = c
	t.Cleanup(w.RemoveAll)
	return w
}

// NewWorld returns the world of a scheduler.
func NewWorld(t *testing.T, url string) *World {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), TestTimeout)
	t.Cleanup(cancel)
	name := strings.ToLower(strings.NewReplacer("/", "-", "_", "-").Replace(t.Name()))
	return &World{
		T:       t,
		Client:  newClient(t, url),
		Ctx:     ctx,
		URL:     url,
		Team:    program.UniqueName(name[max(0, len(name)-58):]),
		Witness: newWitness(t),
		Kind:    PEXFile{},
		Cluster: &Shared,
	}
}

func newClient(t *testing.T, url string, options ...client.Option) *client.Client {
	c, err := client.New(url, append(options, client.WithActor("tester"), client.WithPatience(20*time.Second))...)
	require.NoError(t, err)
	return c
}

// UseToken makes the world's requests and commands carry a token.
func (w *World) UseToken(token string) {
	w.token, w.Client = token, newClient(w.T, w.URL, client.WithToken(token))
}

// WithScheduler returns the same test's world of another scheduler.
func (w *World) WithScheduler(url string) *World {
	w.Helper()
	other := NewWorld(w.T, url)
	other.Kind, other.Cluster = w.Kind, w.Cluster
	return other
}

// RemoveAll removes the test's jobs.
func (w *World) RemoveAll() {
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	page, err := w.Jobs(ctx, client.JobFilter{Team: w.Team, Workflow: "none"})
	if err != nil {
		w.Logf("list the jobs that are left: %v", err)
		return
	}
	for _, j := range page.Items {
		if _, err := w.RemoveJob(ctx, j.Job, client.WriteOptions{}); err != nil {
			w.Logf("remove %s: %v", j.Job, err)
		}
	}
}

// JobName returns the full name of one of the test's jobs.
func (w *World) JobName(name string) string { return w.Team + "/test/" + name }

// JobFile writes a job file for the test's kind of tasks, and replaces JOB, WITNESS and SHA256 in it.
func (w *World) JobFile(name, text string) string {
	w.Helper()
	text = strings.NewReplacer("job: JOB", "job: "+w.JobName(name), "WITNESS",
		w.Witness.url).Replace(w.Kind.Complete(text))
	if strings.Contains(text, "SHA256") {
		text = strings.ReplaceAll(text, "SHA256", pexSum(w.T))
	}
	if strings.Contains(text, "python3") {
		testenv.Program(w, testenv.Python)
	}
	path := filepath.Join(w.TempDir(), name+".yaml")
	require.NoError(w, os.WriteFile(path, []byte(text), 0o644))
	return path
}
