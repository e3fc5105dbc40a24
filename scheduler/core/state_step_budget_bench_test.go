package core

import (
	"encoding/json"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// BenchmarkLargest makes the largest requests about runs, and steps until their work is done. It reports the time of
// the first step and of the longest later one, and the growth of the heap.
func BenchmarkLargest(b *testing.B) {
	const flow, work = "a/prod/flow", "a/prod/work"
	runs := func(job string) Op { return StartRuns{Job: job, Runs: make([]NewRun, api.MaxRunsPerCall)} }
	mark := func(name, value string) func(*Core) Op {
		return func(c *Core) Op {
			id := c.jobByKey[flow].runs.first.rec.Id
			return MarkTask{Job: flow, Run: id, Task: "first",
				Values: map[string]string{name: value}}
		}
	}
	just := func(op Op) func(*Core) Op { return func(*Core) Op { return op } }
	one := StartRuns{Job: flow, Runs: make([]NewRun, 1)}
	after, each := object{"run": work, "needs": []string{"first"}}, object{"each": object{"from": "first.n"}}
	var backlog []Op
	for range 18 {
		backlog = append(backlog, runs(work))
	}
	for _, c := range []struct {
		name     string
		workflow object
		before   []Op
		op       func(*Core) Op
	}{
		{"runs", fan(0, nil), nil, just(runs(work))},
		{"workflow-runs", fan(999, after), nil, just(runs(flow))},
		{"wide-workflow-runs", fan(999, object{"run": work}), nil, just(runs(flow))},
		{"backfill", object{"schedule": object{"cron": "* * * * *"}, "tasks": fan(100, after)["tasks"]}, nil,
			just(Backfill{Job: flow, From: 1600000020, To: 1600000020 + 60*api.MaxItems, MaxParallel: api.MaxItems})},
		{"fan-out", fan(19, each), []Op{one}, mark("n", numbers(api.MaxItems))},
		{"skip", fan(999, after), []Op{one}, mark("skip", "["+strings.Repeat("[0],", 16_000)+"0]")},
		{"cancel", fan(0, nil), backlog, just(CancelRuns{Job: work})},
		{"pause", fan(0, nil), backlog, just(PauseJob{Job: work})},
		{"resume", fan(0, nil), append(backlog, PauseJob{Job: work}), just(ResumeJob{Job: work})},
		{"remove", fan(0, nil), backlog, just(RemoveJob{Job: work})},
	} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				w := newWorld(b)
				w.cfg.MaxPending = 100_000
				w.load()
				w.do("lead")
				c.workflow["job"], c.workflow["kind"] = flow, "workflow"
				batch := object{"job": work, "kind": "batch", "parameters": largeDefaults(30)}
				for _, spec := range []object{batch, c.workflow} {
					text, err := json.Marshal(spec)
					require.NoError(b, err)
					w.put(string(text))
				}
				for _, op := range c.before {
					require.Nil(b, w.core.Step(w.now, []Input{Request{Op: op}}).Replies[0].Err)
				}
				measureSteps(b, w, c.op(w.core))
			}
		})
	}
}

func measureSteps(b *testing.B, w *world, op Op) {
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc) / (1 << 20)
	}
	before, limit := heap(), MaxStepCost.plus(MaxRequestCost)
	var took []time.Duration
	for inputs := []Input{Request{Op: op}}; inputs != nil || w.core.timers.pending[timerBacklog] > 0; {
		start := time.Now()
		ready := w.core.Step(w.now, inputs)
		took = append(took, time.Since(start))
		require.True(b, inputs == nil || ready.Replies[0].Err == nil, "the request is rejected")
		require.True(b, w.core.StepCost().below(limit), "step %d costs %+v", len(took), w.core.StepCost())
		w.now, inputs, limit = max(w.now, ready.Wake), nil, MaxStepCost
	}
	b.ReportMetric(took[0].Seconds()*1000, "request-ms")
	b.ReportMetric(slices.Max(append(took[1:], 0)).Seconds()*1000, "later-ms")
	b.ReportMetric(float64(len(took)), "steps")
	b.ReportMetric(heap()-before, "heap-MiB")
	runtime.KeepAlive(w)
}
