package containers

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/scheduler/store/history"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
)

const (
	oversized = "resources: {cpus: 0.05, memory: 768MiB}"
	// burst needs 100 MiB for a moment.
	burst = "dd if=/dev/zero of=/dev/null bs=100M count=1"
)

// sizedWorkload is a job whose peak a sample of its processes would miss.
type sizedWorkload struct {
	name, file string
	// least and most bound the memory that is advised.
	least, most api.Bytes
	// exercise makes the job reach its peak.
	exercise func(w *e2e.World, job string)
}

func (c sizedWorkload) job() string { return "sizing/test/" + c.name }

func (c sizedWorkload) isService() bool { return strings.HasPrefix(c.file, "kind: service") }

func runOnce(w *e2e.World, job string) { w.Must("run", job, "--wait") }

// awaitDone waits until the live instance of a service has printed "done".
func awaitDone(w *e2e.World, job string) {
	w.Await(job, "it has done its work", func() bool { return strings.Contains(w.CLIQuietly("logs", job+"/0"), "done") })
}

func fillSharedBuffers(w *e2e.World, job string) {
	var db *pgx.Conn
	w.Await(job, "it accepts connections", func() bool {
		addresses := w.AddressesOf(job, "sql")
		if len(addresses) != 1 {
			return false
		}
		db, _ = pgx.Connect(w.Ctx, "postgres://postgres@"+addresses[0])
		return db != nil
	})
	defer db.Close(w.Ctx)
	_, err := db.Exec(w.Ctx, "CREATE UNLOGGED TABLE t (x text); "+
		"INSERT INTO t SELECT repeat('x', 1000) FROM generate_series(1, 70000)")
	require.NoError(w, err)
}

func TestUsage_AdviceIsSafeToFollow(t *testing.T) {
	beginLimited(t)
	shm := "/dev/shm/" + filepath.Base(e2e.Built.Dir) + "-sizing"
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(shm)) })
	const least, most = 112 * api.MiB, 384 * api.MiB
	workloads := []sizedWorkload{
		{"processes", "kind: batch\ncommand: 'sleep 1; for i in 1 2 3 4; do " +
			"dd if=/dev/zero bs=25M count=1 | (head -c 1; sleep 1) & done; wait'", least, most, runOnce},
		{"tmpfs", fmt.Sprintf("kind: batch\ncommand: head -c 100M /dev/zero > %s && rm %[1]s", shm),
			least, most, runOnce},
		{"child", "kind: service\ncommand: sleep 2; " + burst + " && echo done; sleep 1000", least, most, awaitDone},
		{"setup", "kind: service\nsetup: [" + burst + "]\ncommand: echo done; sleep 1000", least, most, awaitDone},
		{"hook", "kind: batch\ncommand: 'true'\nafter: [{name: pack, command: " + burst + "}]", least, most, runOnce},
		{"migration", "kind: service\nupdate: {before: " + burst + "}\ncommand: echo done; sleep 1000",
			least, most, awaitDone},
		{"idle", "kind: service\ncommand: truncate -s 150M f && cat f > /dev/null && echo done; sleep 1000",
			16 * api.MiB, 64 * api.MiB, awaitDone},
		{"postgres", "kind: service\nports: [sql]\nimage: IMAGE\n" +
			"args: [postgres, -c, 'listen_addresses=*', -k, '', -p, $(PORT_SQL), -c, shared_buffers=96MB]",
			96 * api.MiB, 512 * api.MiB, fillSharedBuffers},
	}
	s := e2e.Shared.OwnScheduler(t, "sizing", "--mesos-usage-interval", "2s",
		"--history-url", historyWithIdleHour(t, workloads))
	for _, c := range workloads {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			if strings.Contains(c.file, "IMAGE") {
				image := program.PostgresImage(t)
				image.OCI = false
				name, _ := registrytest.Start(t).Push("postgres:1", image)
				c.file = strings.Replace(c.file, "IMAGE", name, 1)
			}
			c.followAdvice(e2e.NewWorld(t, s.URL))
		})
	}
}

// followAdvice deploys the job with far too much memory, and then with the line that is advised.
func (c sizedWorkload) followAdvice(w *e2e.World) {
	job := c.job()
	deploy := func(resources string) {
		text := "job: " + job + "\n" + resources + "\n" + c.file + "\n"
		if c.isService() {
			text += "ready: {after: 0s}\n"
		}
		w.Must("deploy", "--yes", w.JobFile(c.name, text))
		c.exercise(w, job)
	}
	deploy(oversized)
	if !c.isService() { // advice needs three runs
		c.exercise(w, job)
		c.exercise(w, job)
	}
	var advice api.Waste
	defer func() { w.Logf("used %s: %s; %s", advice.Used.Memory, advice.Line, advice.Note) }()
	w.Await(job, "the advice covers its peak", func() bool { // executors report it within seconds
		report, err := w.Waste(w.Ctx, client.UsageFilter{Job: job})
		require.NoError(w, err)
		if len(report.Items) > 0 {
			advice = report.Items[0]
		}
		return advice.Write.Memory >= c.least && advice.Write.Memory <= c.most
	})
	deploy(advice.Line)
	for _, task := range w.AllTasks(job) {
		require.NotEqual(w, "failed", task.State, task.Message)
	}
}

// historyWithIdleHour returns the URL of a history in which the services were measured for an hour, and used next to
// nothing. Otherwise they would get advice only after ten minutes.
func historyWithIdleHour(t *testing.T, workloads []sizedWorkload) (url string) {
	url = "sqlite://" + filepath.Join(t.TempDir(), "history.db")
	h, err := history.New(history.Options{URL: url, Cluster: "perigee"})
	require.NoError(t, err)
	require.NoError(t, h.Open(t.Context()))
	defer h.Close()
	const hour = float64(rollup.Hour)
	jobs := rollup.Jobs{}
	for _, c := range workloads {
		if c.isService() {
			jobs[c.job()] = &rollup.Sums{TaskTime: hour, MeasuredTime: hour, Observed: hour, DefaultTime: hour,
				TimeWithPeak: hour}
		}
	}
	now := time.Now().UnixMilli()
	key := rollup.MinuteAt(now - rollup.Hour)
	// A bucket counts only for jobs that were created before its Through.
	header := rollup.Header{Key: key, Covered: rollup.Minute, First: key.Start(), Through: now + rollup.Hour}
	require.NoError(t, h.PutUsage(t.Context(), rollup.NewBucket(header, jobs)))
	return url
}
