package core

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	brokenBuild = `put {"job":"ci/prod/build","kind":"batch","isolation":"fresh","command":"broken","parameters":{"n":{"default":"1"}}}`
	mendedBuild = `put {"job":"ci/prod/build","kind":"batch","isolation":"fresh","command":"mended","parameters":{"n":{"default":"1"}}}`
)

// waitingRuns returns a world in which runs of a broken job are pending.
func waitingRuns(t *testing.T, n int) *world {
	w := newWorld(t)
	w.cfg.MaxPending = n
	w.load()
	w.do("lead")
	w.do(brokenBuild)
	op := StartRuns{Job: "ci/prod/build", Runs: make([]NewRun, n)}
	for i := range op.Runs {
		op.Runs[i].Parameters = map[string]string{"n": "7"}
	}
	w.requests++
	w.step(Request{ID: w.requests, Actor: "ann", IdempotencyKey: "build 7", Digest: "d", Op: op})
	return w
}

// countByDeploy counts the durable runs and pending tasks by their deploys.
func (w *world) countByDeploy() (runs, tasks map[uint32]int) {
	runs, tasks = map[uint32]int{}, map[uint32]int{}
	for _, m := range w.records {
		switch m := m.(type) {
		case *record.Run:
			runs[m.Deploy]++
		case *record.Task:
			tasks[m.Deploy]++
		}
	}
	return runs, tasks
}

// A deploy moves many waiting runs over several steps, and the next leader continues.
// Each costs one event and two records, however large the specs are.
func TestMoveRuns_Many(t *testing.T) {
	t.Parallel()
	const n = 3000
	w := waitingRuns(t, n)
	bytes, moved := 0, 0
	w.seen = func(r Ready) {
		for _, wr := range r.Writes {
			bytes += len(wr.Key) + proto.Size(wr.Record)
		}
		for _, e := range r.Events {
			bytes += proto.Size(e)
			if e.Type == "run.moved" {
				moved++
				require.Equal(t, uint32(2), e.Deploy)
			}
		}
	}
	w.do(mendedBuild)
	require.Less(t, moved, n)
	w.do("fail over")
	w.drain()
	w.seen = nil
	require.Equal(t, n, moved)
	require.Less(t, bytes, n*1000)
	runs, tasks := w.countByDeploy()
	require.Equal(t, map[uint32]int{2: n}, runs)
	require.Equal(t, map[uint32]int{2: n}, tasks)

	w.do("fail over")
	launched := 0
	w.seen = func(r Ready) {
		for _, call := range r.Calls {
			if a, ok := call.(Accept); ok {
				for _, l := range a.Launches {
					require.Contains(t, string(l.Definition), `"command":"mended"`)
					require.Contains(t, string(l.Definition), `"n":"7"`)
					launched++
				}
			}
		}
	}
	w.do("offer a1 cpus=4000 mem=4000000")
	require.Equal(t, n, launched)
}

// A leader that dies before the deploy is durable has moved nothing. The next one moves all runs
// when the deploy is requested again.
func TestMoveRuns_FailoverBefore(t *testing.T) {
	t.Parallel()
	w := waitingRuns(t, 20)
	job := w.job([]byte(strings.TrimPrefix(mendedBuild, "put ")))
	w.core.Step(w.now, []Input{Request{ID: 100, Actor: "ann", Op: PutJob{Job: job}}}) // never written
	w.do("fail over")
	runs, tasks := w.countByDeploy()
	require.Equal(t, map[uint32]int{1: 20}, runs)
	require.Equal(t, map[uint32]int{1: 20}, tasks)
	w.do(mendedBuild)
	runs, tasks = w.countByDeploy()
	require.Equal(t, map[uint32]int{2: 20}, runs)
	require.Equal(t, map[uint32]int{2: 20}, tasks)
}

// Repeating the request after the deploy starts nothing else.
func TestMoveRuns_RepeatedRequest(t *testing.T) {
	t.Parallel()
	w := waitingRuns(t, 20)
	w.do(mendedBuild)
	w.requests++
	r := w.step(Request{ID: w.requests, Actor: "ann", IdempotencyKey: "build 7", Digest: "d",
		Op: StartRuns{Job: "ci/prod/build", Runs: make([]NewRun, 20)}})
	require.True(t, r.Replies[0].Result.Repeated)
	require.Len(t, r.Replies[0].Result.Runs, 20)
	runs, _ := w.countByDeploy()
	require.Equal(t, map[uint32]int{2: 20}, runs)
}

// Records of an earlier version do not list the given parameters, and may have waiting runs on
// an old deploy. The next leader moves them.
func TestMoveRuns_OfEarlierVersion(t *testing.T) {
	t.Parallel()
	w := waitingRuns(t, 3)
	w.do(mendedBuild)
	for _, m := range w.records {
		switch m := m.(type) {
		case *record.Run:
			m.Deploy, m.Given = 1, nil
		case *record.Task:
			m.Deploy = 1
		}
	}
	w.migrate()
	w.do("fail over")
	runs, tasks := w.countByDeploy()
	require.Equal(t, map[uint32]int{2: 3}, runs)
	require.Equal(t, map[uint32]int{2: 3}, tasks)
	for _, m := range w.records {
		if r, ok := m.(*record.Run); ok {
			require.Equal(t, map[string]string{"n": "7"}, r.Parameters)
		}
	}
}
