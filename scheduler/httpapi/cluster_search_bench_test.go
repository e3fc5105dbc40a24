package httpapi_test

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
)

// nopApplier implements journal.Applier for an empty journal.
type nopApplier struct{}

func (nopApplier) Record(string, []byte) error { return nil }
func (nopApplier) Past([]*record.Entry) error  { return nil }
func (nopApplier) Apply([]*record.Entry) error { return nil }

func hash(n int) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(strconv.Itoa(n)))) }

// manyJobs returns the journal of 5,000 jobs of 50 teams, with three deploys and 20 running tasks each.
// Half of them are batch jobs, with one run per task.
func manyJobs(b *testing.B) *memory.Storage {
	b.Helper()
	storage := new(memory.Storage)
	j := storage.Open()
	at, err := j.Lead(b.Context(), nopApplier{})
	require.NoError(b, err)
	entry := &record.Entry{}
	flush := func() {
		entry.Index, entry.Epoch = at.Index, at.Epoch
		require.NoError(b, j.Append(b.Context(), []*record.Entry{entry}))
		at.Index++
		entry = &record.Entry{}
	}
	put := func(key string, m proto.Message) {
		value, err := proto.Marshal(m)
		require.NoError(b, err)
		entry.Puts = append(entry.Puts, &record.Put{Key: key, Value: value})
	}
	now := time.Now().UnixMilli()
	put(record.KeyCluster, &record.Cluster{
		Incarnation: "abcd", FrameworkId: "fw-1", SequenceThrough: 200_000, CreatedAt: now,
	})
	for i := range 1000 {
		id := fmt.Sprintf("85214b70-4fad-46ec-90fc-ff00efcb5efd-S%d", i)
		put(record.AgentKey(id), &record.Agent{Id: id, Host: fmt.Sprintf("agent-%d.example.com", i), JoinedAt: now})
	}
	for n := range 5000 {
		job, kind := fmt.Sprintf("team%02d/prod/service%04d", n%50, n), "service"
		if n%2 == 1 {
			kind = "batch"
		}
		put(record.JobKey(job), &record.Job{
			Key: job, Deploy: 3, LastDeploy: 3, Stable: 3, Instances: 20, Revision: 3, CreatedAt: now,
		})
		for d := range uint32(3) {
			put(record.DeployKey(job, d+1), &record.Deploy{Job: job, Number: d + 1,
				State: record.DeployState_DEPLOY_STATE_SUCCEEDED, CreatedAt: now + int64(n),
				Author:  fmt.Sprintf("Author %d", n%200),
				Message: fmt.Sprintf("Release %d.%d: Serve the front page from the new cache", n, d),
				Digest:  hash(n*3 + int(d)),
				Links: map[string]string{
					"commit": fmt.Sprintf("https://git.example.com/service%04d/commit/%s", n, hash(n*3 + int(d))[24:]),
					"build":  fmt.Sprintf("https://ci.example.com/builds/%d", n*3+int(d)),
				},
				Spec: fmt.Appendf(nil,
					`{"job":%q,"kind":%q,"command":"./app","resources":{"cpus":0.1,"memory":"64MiB"},"ports":["http"],"owners":["owner%d@example.com"]}`, job, kind, n%300)})
		}
		for i := range 20 {
			id, agent := fmt.Sprintf("abcd-%06d", n*20+i), (n*20+i)%1000
			t := &record.Task{Id: id, Job: job, Deploy: 3, Instance: uint32(i), Attempt: 1,
				State: record.TaskState_TASK_STATE_RUNNING, CreatedAt: now, LaunchedAt: now, RunningAt: now,
				Agent: fmt.Sprintf("85214b70-4fad-46ec-90fc-ff00efcb5efd-S%d", agent),
				Host:  fmt.Sprintf("agent-%d.example.com", agent), Ports: []uint32{31000 + uint32(n*20+i)/100},
				Started: true, Ready: true}
			if kind == "batch" {
				t.Run, t.Instance = fmt.Sprintf("20261219T0930%02dZ-%06d", i, n*20+i), 0
				put(record.RunKey(job, t.Run), &record.Run{
					Job:         job,
					Id:          t.Run,
					Deploy:      3,
					State:       record.RunState_RUN_STATE_ACTIVE,
					Task:        id,
					Group:       fmt.Sprintf("build-%d", n%100),
					CreatedAt:   now,
					RequestedBy: "ci",
				})
			}
			put(record.TaskKey(id), t)
		}
		if n%20 == 19 {
			flush()
		}
	}
	flush()
	require.NoError(b, j.Close())
	return storage
}

// BenchmarkManyJobs measures reads of 100,000 tasks in 5,000 jobs over HTTP.
func BenchmarkManyJobs(b *testing.B) {
	w := beginOn(b, manyJobs(b), func(w *world) { w.mesos.hold(true) })
	tasks := 0
	w.engine.View().Tasks("", func(*record.Task) bool { tasks++; return true })
	require.Equal(b, 100_000, tasks)
	for _, read := range []struct{ name, path string }{
		{"SearchName", "search?q=service1234"}, {"SearchPort", "search?q=31744"}, {"SearchTask", "search?q=abcd-01234"},
		{"SearchHash", "search?q=" + hash(9000)[24:36]},
		{"SearchHost", "search?q=agent-77."}, {"SearchWords", "search?q=" + url.QueryEscape("author front page")},
		{"SearchLetter", "search?q=e"}, {"SearchNothing", "search?q=nowhere"}, {"SearchYear", "search?q=2026"},
		{"Summary", "summary"},
	} {
		b.Run(read.name, func(b *testing.B) {
			send(b, "GET", w.url+"/v1/"+read.path, "")
			var took []time.Duration
			for b.Loop() {
				began := time.Now()
				send(b, "GET", w.url+"/v1/"+read.path, "")
				took = append(took, time.Since(began))
			}
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)*99/100].Microseconds())/1000, "p99-ms")
		})
	}
}
