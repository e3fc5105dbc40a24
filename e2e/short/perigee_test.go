package short

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e/program"
)

var taskResources = api.Resources{CPUs: taskCPUs, Memory: taskMiB << 20}

// perigeeScheduler is a scheduler's process and a client of it.
type perigeeScheduler struct {
	*testing.B
	*client.Client
	pid  int
	stop func()
}

// startScheduler starts a scheduler with a file journal, and waits until it has subscribed.
func startScheduler(b *testing.B, perigee, master string) *perigeeScheduler {
	b.Helper()
	dir := publicTempDir(b)
	p, err := program.Start(dir, "scheduler", perigee, "scheduler", "--config", os.DevNull, "--mesos-master", master,
		"--api-listen", "127.0.0.1:0",
		"--journal-url", "file://"+filepath.Join(dir, "journal"), "--executor-cache-dir", filepath.Join(dir, "cache"))
	require.NoError(b, err)
	stop := sync.OnceFunc(func() { require.NoError(b, p.End(context.Background(), syscall.SIGTERM)) })
	b.Cleanup(stop)
	c, err := client.New(awaitOutput(b, p, "answers at "))
	require.NoError(b, err)
	require.Eventually(b, func() bool { return c.Ready(b.Context()) == nil }, time.Minute, 10*time.Millisecond)
	return &perigeeScheduler{b, c, p.Cmd.Process.Pid, stop}
}

// awaitOutput waits for a line that contains before, and returns the rest of the line.
func awaitOutput(b *testing.B, p *program.Process, before string) string {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	line, err := p.Stdout.Await(ctx, before)
	require.NoError(b, err)
	_, rest, _ := strings.Cut(line, before)
	return rest
}

// deployService deploys another version of a service, and waits until all instances run it.
func (s *perigeeScheduler) deployService(version string) {
	const service = "bench/devel/service"
	instances, atOnce := 12, api.Duration(0)
	w, err := s.PutJob(s.Context(),
		&api.Spec{Job: service, Kind: api.KindService, Command: "exec sleep 1000", Instances: &instances,
			Env: map[string]string{"VERSION": version}, Resources: taskResources,
			Ready: &api.Ready{After: &atOnce}, Update: &api.Update{Batch: api.Portions{"4"}}}, client.PutOptions{})
	require.NoError(s, err)
	var last *api.Deploy
	for d, err := range s.FollowDeploy(s.Context(), service, w.Deploy) {
		require.NoError(s, err)
		last = d
	}
	require.Equal(s, api.DeploySucceeded, last.State, last.Reason)
}

// batchJob is a job whose runs are short.
type batchJob struct {
	*perigeeScheduler
	key string
}

const jobPrefix, shortJob = "bench/devel/", "short"

func (s *perigeeScheduler) deployShort() batchJob {
	return s.deployBatch(shortJob, api.Spec{Command: *command})
}

func (s *perigeeScheduler) deployBatch(name string, spec api.Spec) batchJob {
	spec.Job, spec.Kind, spec.Resources = jobPrefix+name, api.KindBatch, taskResources
	_, err := s.PutJob(s.Context(), &spec, client.PutOptions{})
	require.NoError(s, err)
	return batchJob{s, spec.Job}
}

// run starts n runs, one per interval or all in one call, and waits until all have ended.
func (j batchJob) run(n int, every time.Duration) result {
	ctx, cancel := context.WithTimeout(j.Context(), runTimeout)
	defer cancel()
	events, err := j.Events(ctx, client.EventFilter{Job: j.key, Type: "task.running,run.succeeded,run.failed"})
	require.NoError(j, err)
	defer events.Close()
	began := time.Now()
	requestedAt := make(chan map[string]time.Time, 1)
	go func() {
		requestedAt <- j.requestRuns(began, n, every)
	}()
	running := map[string]time.Time{}
	for ended := 0; ended < n; {
		e, err := events.Next(ctx)
		require.NoError(j, err)
		switch strings.TrimPrefix(e.Type, "dev.perigee.") {
		case "task.running":
			running[e.Data.Run] = time.Now()
		case "run.succeeded":
			ended++
		case "run.failed":
			require.FailNow(j, "run failed", e.Data.Message)
		}
	}
	r := result{took: time.Since(began)}
	require.Len(j, running, n, "runs with the event task.running")
	r.requestedAt = <-requestedAt
	for run, at := range r.requestedAt {
		r.starts = append(r.starts, running[run].Sub(at))
	}
	return r
}

func (j batchJob) requestRuns(began time.Time, n int, every time.Duration) map[string]time.Time {
	requestedAt, each := map[string]time.Time{}, 1
	if every == 0 {
		each = n
	}
	for i := 0; i < n; i += each {
		time.Sleep(time.Until(began.Add(time.Duration(i) * every)))
		at := time.Now()
		w, err := j.StartRuns(j.Context(), j.key, make([]api.NewRun, each), client.WriteOptions{})
		if err != nil {
			j.Error(err)
			return nil
		}
		for _, run := range w.Runs {
			requestedAt[run] = at
		}
	}
	return requestedAt
}
