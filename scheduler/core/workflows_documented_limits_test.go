package core

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file triggers the limits in the manual that no other test reaches.

func TestLimit_Warnings(t *testing.T) {
	t.Parallel()
	hundred := JoinWarnings(make([]string, 60), make([]string, 40))
	require.Len(t, hundred, 100)
	cut := JoinWarnings(hundred, make([]string, 5))
	require.Equal(t, []string{"and 5 more warnings"}, cut[100:])
	require.Equal(t, []string{"and 7 more warnings"}, JoinWarnings(cut, make([]string, 2))[100:])
}

func TestLimit_ItemsFromAValue(t *testing.T) {
	t.Parallel()
	w, r := startItems(t, api.MaxItems+1, 1)
	require.Equal(t, runFailed, r.rec.State)
	require.Contains(t, r.rec.Reason, "list.days has 10001 items: at most 10000 are allowed")
	require.Zero(t, w.core.placer.Queued())
}

func TestLimit_InputOfARun(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	spec, declared := fan(1, object{"needs": []string{"first"}}), object{}
	for i := range 6 {
		declared[fmt.Sprint("p", i)] = object{"default": ""}
	}
	spec["parameters"] = declared
	w.deploy("a/prod/flow", "workflow", spec)
	start := func(parameters, size, keptKiB int) {
		run := NewRun{Parameters: map[string]string{}}
		for i := range parameters {
			run.Parameters[fmt.Sprint("p", i)] = strings.Repeat("x", size)
		}
		values := flow.Values{"n": strings.Repeat("x", keptKiB<<10)}.Text()
		run.Settled = []*record.ResolvedTask{{Task: "first", State: runSucceeded, Values: values}}
		w.request(StartRuns{Job: "a/prod/flow", Runs: []NewRun{run}})
	}
	start(1, api.MaxValues, 255)
	require.Nil(t, w.reply.Err)
	start(1, api.MaxValues+1, 0)
	require.Equal(t, "runs[0].parameters.p0", w.reply.Err.Fields[0].Location)
	start(0, 0, 257)
	require.Contains(t, w.reply.Err.Fields[0].Message, "keeps at most 256 KiB")
	start(6, api.MaxValues, 30)
	require.Contains(t, w.reply.Err.Fields[0].Message, "have 30 KiB, and it keeps at most 25 KiB")
}

func TestLimit_Backfill(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	spec := fan(0, nil)
	spec["schedule"], spec["parameters"] = object{"cron": "@hourly"}, largeDefaults(1)
	w.deploy("a/prod/flow", "workflow", spec)
	from := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC).Unix()
	hours := func(n int64) Backfill { return Backfill{Job: "a/prod/flow", From: from, To: from + n*3600} }
	plan := hours(api.MaxItems)
	plan.Plan = true
	require.Len(t, w.must(plan).Instants, api.MaxItems)
	w.request(hours(api.MaxItems + 1))
	require.ErrorContains(t, w.reply.Err, "more than 10000 intervals")
}

func TestLimit_ShareAmongMoreThanTenTeams(t *testing.T) {
	w := newBudgetWorld(t, 200)
	for i := range 20 {
		w.deploy(fmt.Sprintf("t%d/prod/work", i), "batch", object{})
	}
	for i := range 19 {
		w.start(fmt.Sprintf("t%d/prod/work", i), 10)
	}
	w.request(StartRuns{Job: "t19/prod/work", Runs: make([]NewRun, 11)})
	require.NotNil(t, w.reply.Err, "a twentieth of 200 is 10")
	w.start("t19/prod/work", 10)
}

func TestLimit_PreemptionsPerSecond(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.do("preempt-after 30s")
	w.do("agents a1 cpus=51 mem=100000; a2 cpus=51 mem=100000")
	w.deploy("ci/devel/build", "batch", object{"isolation": "fresh"})
	w.start("ci/devel/build", 100)
	w.do("offer a1 cpus=51 mem=100000")
	w.do("offer a2 cpus=51 mem=100000")
	w.do("serve ci/devel/build")
	w.deploy("web/prod/big", "batch", object{"isolation": "fresh", "resources": object{"cpus": 50, "memory": "100MiB"}})
	w.start("web/prod/big", 2)
	stopping := func() (n int) {
		for _, task := range w.core.taskByID {
			if task.stopping() {
				n++
			}
		}
		return n
	}
	for range 600 {
		w.wait(100)
		if stopping() > 0 {
			break
		}
	}
	require.Equal(t, 50, stopping(), "the tasks that make room for one stop together")
	w.wait(2000)
	require.Equal(t, 50, stopping(), "50 tasks take two and a half seconds")
	w.wait(1000)
	require.Equal(t, 100, stopping())
}
