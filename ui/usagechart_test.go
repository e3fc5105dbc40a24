package ui

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// Of five minutes, the second is not measured, and the fourth is not recorded.
func TestCharts_ShowGapsAndDeploys(t *testing.T) {
	from := time.Date(2026, 11, 21, 2, 0, 0, 0, time.UTC)
	point := func(minute time.Duration, used *api.CPUsAndMemory) api.UsageAverage {
		return api.UsageAverage{At: from.Add(minute * time.Minute), Tasks: 3, Used: used,
			Requested: api.CPUsAndMemory{CPUs: 1.6, Memory: 3 * api.GiB}}
	}
	used := &api.CPUsAndMemory{CPUs: 1, Memory: api.GiB}
	charts := chartsOf(&api.UsageHistory{
		Job: "web/prod/shop", Step: api.Duration(time.Minute),
		Period:  api.UsagePeriod{From: from, To: from.Add(5 * time.Minute), Since: &from},
		Points:  []api.UsageAverage{point(0, used), point(1, nil), point(2, used), point(4, used)},
		Deploys: []api.DeployMark{{Number: 7, At: from.Add(time.Minute)}},
	}, "Instances")
	require.Equal(t, "1 (where measured) of 1.6 on average", charts[0].Summary)
	require.Equal(t, "1 GiB (where measured) of 3 GiB on average", charts[1].Summary)
	require.Equal(t, "3 on average", charts[2].Summary)
	for _, want := range []string{
		`class="used" d="M0 50.0H200M400 50.0H600M800 50.0H1000"`,
		`class="requested" d="M0 20.0H200V20.0H400V20.0H600M800 20.0H1000"`,
		`<rect class="gap" x="200" width="200.0" height="100"/><rect class="gap" x="600" width="200.0" height="100"/>`,
		`href="/ui/jobs/web/prod/shop/deploys/7"`, `<line x1="20.00%"`, `>2m ago<`,
	} {
		require.Contains(t, charts[0].SVG, want)
	}
}

func TestCharts_AverageRequestsOverAllRecordedTime(t *testing.T) {
	from := time.Date(2026, 11, 21, 2, 0, 0, 0, time.UTC)
	h := &api.UsageHistory{Step: api.Duration(time.Minute),
		Period: api.UsagePeriod{From: from, To: from.Add(2 * time.Minute), Since: &from},
		Points: []api.UsageAverage{
			{At: from, Tasks: 1, Requested: api.CPUsAndMemory{CPUs: 1}, Used: &api.CPUsAndMemory{CPUs: 0.0000412}},
			{At: from.Add(time.Minute), Tasks: 3, Requested: api.CPUsAndMemory{CPUs: 3}},
		}}
	require.Equal(t, "under 0.01 (where measured) of 2 on average", chartsOf(h, "Instances")[0].Summary)
	h.Points = h.Points[:1]
	require.Equal(t, "under 0.01 of 1 on average", chartsOf(h, "Instances")[0].Summary)
}

// A run of three seconds in a minute has tiny averages.
func TestCharts_SummarizeBriefRuns(t *testing.T) {
	from := time.Date(2026, 11, 21, 2, 0, 0, 0, time.UTC)
	charts := chartsOf(&api.UsageHistory{Step: api.Duration(time.Minute),
		Period: api.UsagePeriod{From: from, To: from.Add(time.Minute), Since: &from},
		Points: []api.UsageAverage{{At: from, Tasks: 0.05, Requested: api.CPUsAndMemory{CPUs: 0.0025},
			Used: &api.CPUsAndMemory{CPUs: 0.00004}}}}, "Runs")
	require.Equal(t, "2% of the request on average", charts[0].Summary)
	require.Equal(t, "3.0 s of run time", charts[2].Summary)
}

// During an outage, the tasks are on agents, and none is ready.
func TestCharts_ShowReadyAgainstWanted(t *testing.T) {
	from := time.Date(2026, 11, 21, 2, 0, 0, 0, time.UTC)
	c := chartsOf(&api.UsageHistory{Step: api.Duration(time.Minute),
		Period: api.UsagePeriod{From: from, To: from.Add(2 * time.Minute), Since: &from},
		Points: []api.UsageAverage{
			{At: from, Tasks: 2, Instances: &api.InstanceAverage{Ready: 2, Wanted: 2}},
			{At: from.Add(time.Minute), Tasks: 2, Instances: &api.InstanceAverage{Wanted: 2}},
		}}, "Instances")[2]
	require.Equal(t, "Ready instances: 1 of 2 on average", c.Name+": "+c.Summary)
	require.Contains(t, c.SVG, `class="used" d="M0 50.0H500V100.0H1000"`)
	require.Contains(t, c.SVG, "0, 2 wanted")
}
