package e2e

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// timeout is the timeout for anything that tests wait for. It only ends a test that hangs, so it is far above what a
// slow machine needs.
const timeout = 4 * time.Minute

// boundedCommand prepares a command that is killed when its test ends or runs out of time.
func boundedCommand(t testing.TB, name string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(context.Background(), 2*timeout)
	t.Cleanup(cancel)
	c := exec.CommandContext(ctx, name, args...)
	c.WaitDelay = 5 * time.Second // its children may hold its pipes open
	return c
}

// world is a test's view of a scheduler, with the test's own jobs.
type world struct {
	*testing.T
	*client.Client
	ctx     context.Context
	url     string
	team    string
	witness *witness
	kind    kind
	cluster *cluster // for more schedulers
}

// begin returns the world of a test that shares the scheduler with others. The test's jobs are removed
// when it ends.
func begin(t *testing.T) *world {
	t.Helper()
	return shared.begin(t)
}

func (c *cluster) begin(t *testing.T) *world {
	t.Helper()
	t.Parallel()
	require.NoError(t, c.open())
	w := newWorld(t, c.scheduler.url)
	w.cluster = c
	t.Cleanup(w.removeAll)
	return w
}

// newWorld returns the world of a scheduler.
func newWorld(t *testing.T, url string) *world {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*timeout)
	t.Cleanup(cancel)
	c, err := client.New(url, client.WithActor("tester"), client.WithPatience(time.Minute))
	require.NoError(t, err)
	name := strings.ToLower(strings.NewReplacer("/", "-", "_", "-").Replace(t.Name()))
	return &world{
		T:       t,
		Client:  c,
		ctx:     ctx,
		url:     url,
		team:    program.UniqueName(name[max(0, len(name)-58):]),
		witness: newWitness(t),
		kind:    pexFile{},
		cluster: &shared,
	}
}

// withScheduler returns the same test's world of another scheduler.
func (w *world) withScheduler(url string) *world {
	w.Helper()
	other := newWorld(w.T, url)
	other.kind, other.cluster = w.kind, w.cluster
	return other
}

func (w *world) removeAll() {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	page, err := w.Jobs(ctx, client.JobFilter{Team: w.team, Workflow: "none"})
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

// job returns the full name of one of the test's jobs.
func (w *world) job(name string) string { return w.team + "/test/" + name }

// file writes a job file for the test's kind of tasks, and replaces JOB, WITNESS and SHA256 in it.
func (w *world) file(name, text string) string {
	w.Helper()
	text = strings.NewReplacer("job: JOB", "job: "+w.job(name), "WITNESS", w.witness.url).Replace(w.kind.complete(text))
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

// result is the result of a command.
type result struct {
	code        int
	out, errors string
}

// cli runs the command line.
func (w *world) cli(args ...string) result {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.ctx, timeout)
	defer cancel()
	c := exec.CommandContext(ctx, built.perigee, args...)
	c.Env = program.Environment(w.url)
	var out, errs bytes.Buffer
	c.Stdout, c.Stderr = &out, &errs
	err := c.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		require.NoError(w, err)
	}
	require.NoError(w, ctx.Err(), "perigee %v does not end; it wrote:\n%s%s", args, &out, &errs)
	return result{c.ProcessState.ExitCode(), out.String(), errs.String()}
}

// registryTimeout matches errors that a slow machine causes, and that ask for a retry.
var registryTimeout = regexp.MustCompile(`(its registry|the mirror \S+) did not respond in`)

// must runs a command that must succeed, and returns its output.
func (w *world) must(args ...string) string {
	w.Helper()
	r := w.cli(args...)
	for r.code != 0 && registryTimeout.MatchString(r.out+r.errors) {
		r = w.cli(args...)
	}
	require.Zero(w, r.code, "perigee %v: %s%s", args, r.out, r.errors)
	return r.out
}

// startCommand starts a command that runs until the test ends.
func (w *world) startCommand(args ...string) *program.Lines {
	w.Helper()
	c := boundedCommand(w, built.perigee, args...)
	c.Env = program.Environment(w.url)
	out := program.NewLines()
	c.Stdout, c.Stderr = out, out
	require.NoError(w, program.Detach(c))
	ended := make(chan struct{})
	go func() {
		_ = c.Wait() // interrupted at the end
		out.End()
		close(ended)
	}()
	w.Cleanup(func() {
		_ = c.Process.Signal(syscall.SIGINT)
		<-ended
	})
	return out
}

// awaitLine waits for a line that contains fragment.
func (w *world) awaitLine(l *program.Lines, fragment string) string {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.ctx, timeout)
	defer cancel()
	line, err := l.Await(ctx, fragment)
	require.NoError(w, err)
	return line
}

// await waits until a condition of a job is true. It checks after each event of the job, and
// periodically for changes without events, such as the reason why a task waits.
func (w *world) await(job, desc string, cond func() bool) {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.ctx, timeout)
	defer cancel()
	events, err := w.Events(ctx, client.EventFilter{Job: job})
	require.NoError(w, err)
	defer events.Close()
	for !cond() {
		if ctx.Err() != nil {
			require.FailNow(w, "timed out", "%s: %s\n%s", job, desc, w.cliQuietly("status", job))
		}
		wait, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
		_, err := events.Next(wait)
		require.True(w, err == nil || wait.Err() != nil, "follow events: %v", err)
		cancel()
	}
}

// cliQuietly runs a command for use in messages.
func (w *world) cliQuietly(args ...string) string {
	c := boundedCommand(w, built.perigee, args...)
	c.Env = program.Environment(w.url)
	out, _ := c.CombinedOutput()
	return string(out)
}

// getJob returns the current state of a job.
func (w *world) getJob(job string) *api.Job {
	w.Helper()
	j, err := w.Job(w.ctx, job)
	require.NoError(w, err)
	return j
}

// tasks returns a job's tasks, including those that have ended, oldest first.
func (w *world) tasks(job string) []api.Task {
	w.Helper()
	page, err := w.Tasks(w.ctx, client.TaskFilter{Job: job, Ended: true, Limit: 1000})
	require.NoError(w, err)
	return page.Items
}

// awaitFailure waits until a task of a job has failed, and returns it.
func (w *world) awaitFailure(job string) api.Task {
	w.Helper()
	var found api.Task
	w.await(job, "a task fails", func() bool {
		for _, t := range w.tasks(job) {
			if t.State == "failed" || t.State == "lost" {
				found = t
				return true
			}
		}
		return false
	})
	return found
}
