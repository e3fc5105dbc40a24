package services

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// broker is the queue of examples/queue.
type broker struct {
	*testing.T
	*program.Process
	address string
	added   int
}

func startBroker(t *testing.T) *broker {
	p, err := program.Start(t.TempDir(), "broker", testenv.Program(t, testenv.Python),
		filepath.Join(e2e.Built.Examples, "queue", "broker.py"), "0")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.End(context.Background(), syscall.SIGKILL)) })
	line, err := p.Stdout.Await(t.Context(), "listening on port")
	require.NoError(t, err)
	return &broker{T: t, Process: p, address: "127.0.0.1:" + strings.Fields(line)[3]}
}

func (b *broker) counts() (depth, done int) {
	resp, err := http.Get("http://" + b.address)
	require.NoError(b, err)
	defer resp.Body.Close()
	_, err = fmt.Fscanf(resp.Body, "queue_depth %d\nqueue_done_total %d", &depth, &done)
	require.NoError(b, err)
	return depth, done
}

// fill adds or withdraws waiting items until the queue has n.
func (b *broker) fill(n int) {
	depth, _ := b.counts()
	resp, err := http.Post(fmt.Sprintf("http://%s/add/%d", b.address, n-depth), "", nil)
	require.NoError(b, err)
	require.NoError(b, resp.Body.Close())
	b.added += n - depth
}

// copyExample copies files of examples/queue to a new directory, with replacements.
func copyExample(t *testing.T, r *strings.Replacer, names ...string) string {
	dir := t.TempDir()
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join(e2e.Built.Examples, "queue", name))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(r.Replace(string(text))), 0o644))
	}
	return dir
}

func TestAutoscale_WorkersFollowAQueue(t *testing.T) {
	t.Parallel()
	require.NoError(t, e2e.Shared.Open())
	b := startBroker(t)
	prometheus := program.Prometheus(t,
		copyExample(t, strings.NewReplacer("127.0.0.1:7400", b.address), "prometheus.yml"))
	zookeeper, err := zktest.Start(filepath.Join(t.TempDir(), "zookeeper"), zktest.Options{})
	testenv.Require(t, err)
	t.Cleanup(zookeeper.Close)
	flags := []string{"--journal-url", "zk://" + zookeeper.Address + "/perigee", "--history-url", "none",
		"--autoscale-prometheus-url", prometheus, "--autoscale-interval", "500ms", "--journal-session-timeout", "8s"}
	first := e2e.Shared.OwnScheduler(t, "queue", append(flags, "--new-cluster")...)
	standby, err := e2e.Shared.StartScheduler(t.Context(), "queue",
		append(flags, "--mesos-framework-name", first.Framework)...)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, standby.End(context.Background(), syscall.SIGTERM)) })

	w := e2e.NewWorld(t, standby.URL)
	const job = "mail/devel/worker"
	version := func(n, query string) string {
		return filepath.Join(copyExample(t, strings.NewReplacer("127.0.0.1:7400", b.address, "delay: 30s", "delay: 2s",
			"sum(queue_depth)", query, "env: {", "ready: {after: 2s}\nupdate: {batch: 50%}\nenv: {VERSION: v"+n+", "),
			"worker.yaml", "worker.py"), "worker.yaml")
	}
	typo := w.CLI("plan", version("1", "sum(queue_depth"))
	require.Contains(t, typo.Stdout+typo.Stderr, "autoscale.query: it failed in Prometheus")
	w.Must("deploy", version("1", "sum(queue_depth)"))
	awaitInstances := func(n int) {
		t.Helper()
		w.Await(job, fmt.Sprint(n, " workers"), func() bool {
			j := w.GetJob(job)
			return j.Instances == n && j.Tasks == api.Counts{Running: n, Ready: n}
		})
	}
	awaitInstances(0)
	b.fill(20_000)
	awaitInstances(10)
	scaled := w.GetJob(job).Autoscaling
	require.Equal(t, "from 0 to 10 instances: query: 20000 / 20 per instance = 1000; autoscale.max is 10",
		scaled.Decision)
	require.Regexp(t, `Limited by max: the demand is [\d.]+ instances, and autoscale.max is 10`, w.Must("explain", job))

	w.Must("deploy", "--detach", version("2", "sum(queue_depth)"))
	require.NoError(t, first.End(t.Context(), syscall.SIGKILL))
	w.Await(job, "the new leader has finished the deploy, and evaluates the service", func() bool {
		_, err := w.AutoscaleEvaluation(w.Ctx, job)
		return err == nil && w.GetJob(job).LatestDeploy.State == api.DeploySucceeded
	})
	awaitInstances(10)
	require.Equal(t, scaled.ScaledAt, w.GetJob(job).Autoscaling.ScaledAt)

	b.fill(150)
	awaitInstances(0)
	depth, done := b.counts()
	require.Zero(t, depth)
	require.Equal(t, b.added, done)

	require.NoError(t, b.End(t.Context(), syscall.SIGKILL))
	w.Await(job, "the missing series needs attention", func() bool { return len(w.GetJob(job).Attention) == 1 })
	require.Contains(t, w.Must("explain", job), "It lacks data, and does not scale down: query: it returns no data")
}

func TestAutoscale_FollowsCPUUsage(t *testing.T) {
	w, _ := e2e.BeginOwn(t, "cpu", "--mesos-usage-interval", "1s", "--autoscale-interval", "500ms")
	job := w.JobName("busy")
	spec := func(command string) string {
		return w.JobFile("busy", `
job: JOB
kind: service
command: `+command+`
resources: {cpus: 0.1, memory: 32MiB}
ready: {after: 1s}
autoscale: {max: 2, cpu: 20%, scale_down_delay: 1s}
`)
	}
	w.Must("deploy", spec(`if [ $PERIGEE_INSTANCE = 0 ]; then while :; do :; done; fi; sleep 1000`))
	w.Await(job, "it scales up", func() bool { return w.GetJob(job).Instances == 2 })
	w.Must("deploy", spec("sleep 1000"))
	w.Await(job, "it scales down", func() bool { return w.GetJob(job).Instances == 1 })

	require.Contains(t, w.CLI("scale", job, "3").Stderr, "this overrides autoscaling for 1h")
	w.Await(job, "the autoscaler defers", func() bool {
		return strings.Contains(w.Must("explain", job), "without the manual scale, it would have")
	})
	require.Equal(t, 3, w.GetJob(job).Instances)
	w.Must("scale", job, "auto")
	w.Await(job, "autoscaling resumes", func() bool { return w.GetJob(job).Instances == 1 })
}
