package services

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// The example runs as its guide says, and its server responds only to requests with the key.
func TestFleet_Example(t *testing.T) {
	w := e2e.Begin(t)
	out := w.Must("deploy", filepath.Join(e2e.Built.Examples, "fleet/jobs"), "--independent", "--stage", "devel",
		"--set", "githash=9f86d08")
	for _, name := range []string{"api", "worker-pings", "worker-sessions"} {
		t.Cleanup(func() { w.Must("job", "remove", "--yes", "analytics/devel/"+name) })
	}
	require.Contains(t, out, "3 files: 3 deployed.")
	w.AwaitLine(w.StartCommand("logs", "--follow", "analytics/devel/worker-pings"), "build 9f86d08 reads 100 messages")
	server := "http://" + w.AddressesOf("analytics/devel/api", "http")[0]
	for key, want := range map[string]string{"demo": "build 9f86d08", "wrong": "401"} {
		req, err := http.NewRequestWithContext(w.Ctx, http.MethodGet, server, nil)
		require.NoError(t, err)
		req.Header.Set("Authorization", "Bearer "+key)
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		page, err := io.ReadAll(resp.Body)
		require.NoError(t, errors.Join(err, resp.Body.Close()))
		require.Contains(t, string(page), want)
	}
}

// The template of 104 workers changes. While the command runs, one worker gets a hotfix, one is paused, and the leader
// is killed. Schedulers and ZooKeeper are real, and the agent is simulated.
func TestFleet_ChangeOfTheTemplate(t *testing.T) {
	t.Parallel()
	const workers = 104
	const hotfixed = "analytics/prod/worker-100"
	const paused = "analytics/prod/worker-101"
	leader, standby := startSimulatedPair(t)
	w, dir := e2e.NewWorld(t, standby.URL), writeWorkers(t, workers)
	command := func(args ...string) []string {
		return append(args, filepath.Join(dir, "jobs"), "--stage=prod", "--set=githash=9f86d08")
	}
	deploy := command("deploy", "--independent", "--yes")
	w.Must(append(deploy, "--detach")...)
	w.Must(deploy...)

	raiseBatch(t, dir)
	plan := w.CLI(command("plan")...).Stdout
	require.Equal(t, 1, strings.Count(plan, "100 → 500"), plan)
	require.Contains(t, plan, "104 jobs: 0 to create, 104 to change, 0 unchanged.")

	balancer := newStallingBalancer(t, leader.URL, standby.URL)
	user, ended := w.WithScheduler(balancer.url), make(chan e2e.Result, 1)
	go func() {
		defer close(ended)
		ended <- user.CLI(deploy...)
	}()
	select {
	case <-balancer.stalled:
	case r := <-ended:
		t.Fatalf("the command has ended early: %+v", r)
	}
	w.Must("deploy", filepath.Join(dir, "jobs/100.yaml"), "--yes", "--stage=prod", "--set=githash=f1f1f1f")
	w.Must("pause", paused)
	require.NoError(t, leader.End(w.Ctx, syscall.SIGKILL))
	close(balancer.failedOver)

	r := <-ended
	require.Equal(t, 13, r.Code, "%+v", r)
	require.Contains(t, r.Stdout, "104 files: 102 deployed, 1 paused, 1 superseded.")
	require.Contains(t, r.Stderr, "The newer change of "+hotfixed+" stays")
	w.Must("resume", paused)
	w.AwaitDeployEnd(paused, 2, api.DeploySucceeded)
	for i := range workers {
		job := w.GetJob(fmt.Sprintf("analytics/prod/worker-%03d", i))
		require.EqualValues(t, 2, job.LatestDeploy.Number, "%s is deployed once", job.Job)
		require.Equal(t, api.DeploySucceeded, job.LatestDeploy.State, job.Job)
		require.Equal(t, "500", job.Spec.Env["BATCH"], job.Job)
		require.Equal(t, job.Job == hotfixed, job.Spec.Env["GITHASH"] == "f1f1f1f", job.Job)
	}
	require.Contains(t, w.Must(deploy...), "104 files: 1 deployed, 103 unchanged.")
}

// The template of 104 workers changes, and each keeps its own build. The rollback of that spares a later hotfix.
func TestFleet_KeepsEachBuildAndRollsBack(t *testing.T) {
	t.Parallel()
	const workers, hotfixed = 104, 100
	_, standby := startSimulatedPair(t)
	w, dir := e2e.NewWorld(t, standby.URL), writeWorkers(t, workers)
	hashOf := func(worker int) string { return fmt.Sprintf("abc%04x", worker) }
	deployBuild := func(worker int, hash string, flags ...string) {
		w.Must(append(flags, "deploy", fmt.Sprintf("%s/jobs/%03d.yaml", dir, worker), "--stage=prod", "--yes",
			"--set=githash="+hash)...)
	}
	requireWorkers := func(want func(worker int) (hash, batch string)) {
		t.Helper()
		for i := range workers {
			job := w.GetJob(fmt.Sprintf("analytics/prod/worker-%03d", i))
			hash, batch := want(i)
			require.Equal(t, []string{hash, batch, string(api.DeploySucceeded)},
				[]string{job.Spec.Env["GITHASH"], job.Spec.Env["BATCH"], string(job.LatestDeploy.State)}, job.Job)
		}
	}
	for i := range workers {
		deployBuild(i, hashOf(i), "--detach=true")
	}
	for i := range workers {
		w.AwaitDeployEnd(fmt.Sprintf("analytics/prod/worker-%03d", i), 1, api.DeploySucceeded)
	}

	raiseBatch(t, dir)
	out := w.Must("deploy", filepath.Join(dir, "jobs"), "--independent", "--stage=prod", "--keep-variables", "--yes")
	require.Contains(t, out, "104 files: 104 deployed.")
	requireWorkers(func(i int) (string, string) { return hashOf(i), "500" })

	deployBuild(hotfixed, "f1f1f1f")
	_, undo, _ := strings.Cut(out, "To return to the earlier versions: perigee ")
	w.Must(append(strings.Fields(strings.ReplaceAll(undo, "'", "")), "--yes")...)
	requireWorkers(func(i int) (string, string) {
		if i == hotfixed {
			return "f1f1f1f", "500"
		}
		return hashOf(i), "100"
	})
}

// raiseBatch changes BATCH from 100 to 500 in the template of writeWorkers.
func raiseBatch(t *testing.T, dir string) {
	template := filepath.Join(dir, "worker.yaml")
	text, err := os.ReadFile(template)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(template, bytes.Replace(text, []byte(`"100"`), []byte(`"500"`), 1), 0o644))
}

// writeWorkers returns a directory with the example's templates, and with workers in jobs/.
func writeWorkers(t *testing.T, n int) string {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(filepath.Join(e2e.Built.Examples, "fleet/templates"))))
	require.NoError(t, os.Mkdir(filepath.Join(dir, "jobs"), 0o755))
	for i := range n {
		text := fmt.Appendf(nil, "extends: ../worker.yaml\nname: worker-%03d\n", i)
		require.NoError(t, os.WriteFile(fmt.Sprintf("%s/jobs/%03d.yaml", dir, i), text, 0o644))
	}
	return dir
}

func startSimulatedPair(t *testing.T) (leader, standby *e2e.Scheduler) {
	journal := "zk://" + zktest.StartWith(t).Address + "/perigee"
	mesos, err := devcluster.Open(devcluster.Options{
		Dir: t.TempDir(), Listen: "127.0.0.1:0", Ephemeral: true, Logger: slog.New(slog.DiscardHandler),
		Agents: []devcluster.AgentOptions{
			{Resources: "cpus:200;mem:200000;disk:1000000;ports:[31000-32000]", Simulated: &devcluster.Simulation{}},
		},
	})
	require.NoError(t, err)
	ended := make(chan error, 1)
	go func() { ended <- mesos.Run(t.Context()) }()
	cluster := &e2e.Cluster{Master: mesos.MasterAddr()}
	t.Cleanup(func() { require.NoError(t, errors.Join(cluster.Close(), <-ended)) })
	start := func(name string, flags ...string) *e2e.Scheduler {
		s, err := cluster.StartScheduler(t.Context(), name,
			append(flags, "--journal-url", journal, "--mesos-framework-name", "fleet", "--history-url", "none")...)
		require.NoError(t, err)
		return s
	}
	return start("fleet-leader", "--new-cluster"), start("fleet-standby")
}

// stallingBalancer forwards to the leader, and to the standby once failedOver is closed. After some deploys, it holds
// back the leader's responses to further ones, and loses them in the failover. So the command waits for the test.
type stallingBalancer struct {
	url                 string
	stalled, failedOver chan struct{}
}

func newStallingBalancer(t *testing.T, leader, standby string) *stallingBalancer {
	const deploysBeforeStall = 20
	b := &stallingBalancer{stalled: make(chan struct{}), failedOver: make(chan struct{})}
	var deploys atomic.Int32
	stall := sync.OnceFunc(func() { close(b.stalled) })
	proxy := &httputil.ReverseProxy{ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)}
	leader, standby = strings.TrimPrefix(leader, "http://"), strings.TrimPrefix(standby, "http://")
	proxy.Rewrite = func(r *httputil.ProxyRequest) {
		select {
		case <-b.failedOver:
			r.SetURL(&url.URL{Scheme: "http", Host: standby})
		default:
			r.SetURL(&url.URL{Scheme: "http", Host: leader})
		}
	}
	proxy.ModifyResponse = func(resp *http.Response) error {
		target := resp.Request.URL
		if target.Host != leader || path.Base(target.Path) != "deploys" || deploys.Add(1) <= deploysBeforeStall {
			return nil
		}
		stall()
		select {
		case <-b.failedOver:
		case <-t.Context().Done():
		}
		return io.ErrUnexpectedEOF
	}
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	b.url = server.URL
	return b
}
