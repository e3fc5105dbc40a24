package sizing

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
)

const (
	now  = 20_000 * rollup.Day
	week = float64(7 * rollup.Day)
	big  = `"resources": {"cpus": 2, "memory": "4GiB"}`
)

// advise returns the advice for a job with 4 tasks at all times of a week, which used 0.2 CPUs and 400 MiB at most.
func advise(t *testing.T, kind api.Kind, fields string, change func(*Job, *rollup.Sums)) (*api.Waste, bool) {
	t.Helper()
	spec, err := api.DecodeSpec(fmt.Appendf(nil, `{"job": "a/b/c", "kind": %q, "command": "x", %s}`, kind, fields))
	require.NoError(t, err)
	j := Job{Record: &record.Job{Key: "a/b/c", Instances: 4}, Spec: new(spec.WithDefaults())}
	s := &rollup.Sums{TaskTime: 4 * week, MeasuredTime: 4 * week, DefaultTime: 4 * week, Observed: week, Runs: 100,
		PeakCPUs: 200, PeakMemory: 400, TimeWithPeak: 4 * week, RunsWithPeak: 100}
	if change != nil {
		change(&j, s)
	}
	return j.Advise(s, rollup.Period{From: now - RunWindow, Since: now - int64(week), To: now})
}

func TestAdvise_Line(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		kind               api.Kind
		fields, line, note string
		frees              api.Resources
	}{
		{api.KindService, big, "{cpus: 0.25, memory: 512MiB}", "", api.Resources{CPUs: 7, Memory: 14 * api.GiB}},
		{api.KindBatch, `"resources": {"cpus": 2, "memory": "600MiB", "disk": "1GiB", "gpus": 1}`,
			"{cpus: 0.25, memory: 600MiB, disk: 1GiB, gpus: 1}", "", api.Resources{CPUs: 7}},
		{api.KindBatch, `"resources": {"cpus": 2, "memory": "auto"}`,
			"{cpus: 0.25, memory: auto}", "", api.Resources{CPUs: 7}},
		{api.KindBatch, `"resources": {"cpus": 2, "memory": "4GiB", "max": {"memory": "32GiB"}}`,
			"{cpus: 0.25, memory: 512MiB, max: {cpus: 2, memory: 32GiB}}", "",
			api.Resources{CPUs: 7, Memory: 14 * api.GiB}},
		{api.KindService, big + `, "autoscale": {"max": 9, "cpu": "70%"}`,
			"{cpus: 2, memory: 512MiB}", "autoscale.cpu", api.Resources{Memory: 14 * api.GiB}},
		{api.KindService,
			big + `, "sidecars": [{"name": "p", "command": "x", "resources": {"cpus": 0.1, "memory": "128MiB"}}]`,
			"{cpus: 0.15, memory: 384MiB}", "sidecars", api.Resources{CPUs: 7.4, Memory: 14848 * api.MiB}},
		{api.KindBatch,
			big + `, "after": [{"name": "h", "command": "x", "resources": {"cpus": 1, "memory": "4GiB"}}]`,
			"{cpus: 0.25, memory: 4GiB}", "", api.Resources{CPUs: 4}},
	} {
		w, _ := advise(t, c.kind, c.fields, nil)
		require.NotNil(t, w, c.fields)
		require.Equal(t, "resources: "+c.line, w.Line)
		require.Equal(t, c.frees, w.Wasted, c.fields)
		require.False(t, w.Provisional, c.fields)
		require.Contains(t, w.Note, c.note)
	}
	w, isMeasured := advise(t, api.KindService, `"resources": {"cpus": 0.3, "memory": "600MiB"}`, nil)
	require.Nil(t, w, "the saving is small")
	require.True(t, isMeasured)
}

func TestAdvise_SaysWhenThereIsLittleData(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		kind   api.Kind
		change func(*Job, *rollup.Sums)
		note   string // "" for no advice
	}{
		{api.KindService, func(_ *Job, s *rollup.Sums) { s.Observed = float64(minObserved - 1) }, ""},
		{api.KindService, func(_ *Job, s *rollup.Sums) { s.Observed = float64(minObserved) }, "less than a day"},
		{api.KindService, func(_ *Job, s *rollup.Sums) { s.MeasuredTime = week }, "was not measured"},
		{api.KindService, func(j *Job, _ *rollup.Sums) { j.DeployedAt = now - rollup.Minute }, "in the last hour"},
		{api.KindBatch, func(_ *Job, s *rollup.Sums) { s.Runs = 2 }, ""},
		{api.KindBatch, func(_ *Job, s *rollup.Sums) { s.Runs = 19 }, "fewer than 20 runs"},
	} {
		w, isMeasured := advise(t, c.kind, big, c.change)
		require.Equal(t, c.note != "", isMeasured)
		if isMeasured {
			require.True(t, w.Provisional)
			require.Contains(t, w.Note, c.note)
		}
	}
}

func TestAdvise_RestsOnTheTruePeak(t *testing.T) {
	t.Parallel()
	const migrates = big + `, "update": {"before": {"command": "migrate"}}`
	for _, c := range []struct {
		kind         api.Kind
		fields       string
		change       func(*Job, *rollup.Sums)
		memory, note string
	}{
		{api.KindService, big, func(j *Job, _ *rollup.Sums) { j.HasUnknownPeak = true }, "4GiB", "a running instance"},
		{api.KindService, big, func(_ *Job, s *rollup.Sums) { s.TimeWithPeak = 0 }, "4GiB", "less than 10 minutes"},
		{api.KindService, big, func(_ *Job, s *rollup.Sums) { s.TimeWithPeak = week / 7 }, "512MiB", "less than a day"},
		{api.KindBatch, big, func(_ *Job, s *rollup.Sums) { s.RunsWithPeak = 2 }, "4GiB", "fewer than 3 runs"},
		{api.KindBatch, big, func(_ *Job, s *rollup.Sums) { s.RunsWithPeak = 3 }, "512MiB", "fewer than 20 runs"},
		{api.KindService, migrates, func(j *Job, _ *rollup.Sums) { j.Before = &Before{} }, "4GiB",
			"set update.before.resources"},
		{api.KindService, migrates, func(j *Job, _ *rollup.Sums) { j.Before = &Before{800 * api.MiB, true} }, "1GiB",
			"update.before, which used 800MiB"},
	} {
		w, _ := advise(t, c.kind, c.fields, c.change)
		require.Equal(t, "resources: {cpus: 0.25, memory: "+c.memory+"}", w.Line, c.note)
		require.Contains(t, w.Note, c.note)
	}
	w, _ := advise(t, api.KindBatch, `"resources": {"cpus": 0.25, "memory": "4GiB"}`,
		func(_ *Job, s *rollup.Sums) { s.RunsWithPeak = 0 })
	require.Zero(t, w.Wasted)
	require.Contains(t, w.Note, "its memory is unchanged", "it says why, also without other advice")
}
