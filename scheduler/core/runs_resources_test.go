package core

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

const (
	sizedJob  = "ci/prod/test"
	sizedSpec = `{"job":"ci/prod/test","kind":"batch",` +
		`"resources":{"cpus":1,"memory":"1GiB","max":{"cpus":15,"memory":"8GiB"}}}`
)

// runsOfSizes returns a request whose runs have a number of different sizes, of up to 4 CPUs.
func runsOfSizes(runs, sizes int) StartRuns {
	op := StartRuns{Job: sizedJob, Runs: make([]NewRun, runs)}
	for i, n := range rand.New(rand.NewPCG(1, 2)).Perm(runs) {
		n %= sizes
		op.Runs[i].Resources = &api.RunResources{
			CPUs: new(float64(4000-n*3500/sizes) / 1000), Memory: new(api.Bytes(64+n) * api.MiB),
		}
	}
	return op
}

// newSizedCluster returns a cluster whose runs take ten seconds.
func newSizedCluster(t testing.TB, racks int) *cluster {
	c := newCluster(t, racks)
	c.start, c.runTime, c.core.cfg.MaxPending = 100, 10_000, 100_000
	c.renewsOffers = true
	c.deploy(sizedSpec)
	return c
}

// finishRuns lets time pass until all runs have ended.
func (c *cluster) finishRuns() {
	for j, start := c.core.jobByKey[sizedJob], c.now; j.runs.n+j.accepted.n > 0; c.pass(1000) {
		require.Less(c.t, c.now-start, int64(60*minute), "%d runs are left", j.runs.n)
	}
}

func TestRunResources_ManySizesStayWithinTheBudget(t *testing.T) {
	t.Parallel()
	c := newSizedCluster(t, 50)
	op := runsOfSizes(api.MaxRunsPerCall, api.MaxRunsPerCall)
	want := map[int64]int64{} // CPUs by memory
	for _, r := range op.Runs {
		want[int64(*r.Resources.Memory/api.MiB)*1000] = int64(*r.Resources.CPUs*1000 + 0.5)
	}
	got := map[int64]int64{}
	c.seen = func(r Ready) {
		c.out.Reset()
		limit := MaxStepCost
		if len(r.Replies) > 0 {
			limit = limit.plus(MaxRequestCost)
		}
		require.True(t, c.core.StepCost().below(limit), "a step costs %+v", c.core.StepCost())
	}
	c.intercept = func(call Call) {
		if accept, ok := call.(Accept); ok {
			for _, l := range accept.Launches {
				got[l.Needs.Memory] = l.Needs.CPUs
			}
		}
		c.react(call)
	}
	c.submit(op)
	c.finishRuns()
	require.Equal(t, want, got)
	require.False(t, c.core.jobByKey[sizedJob].target().class.placing.HasSizes(), "sizes outlive their tasks")
}

func TestStayWarnings_StayWithinTheirBudget(t *testing.T) {
	t.Parallel()
	c := newSizedCluster(t, 1)
	for range 3 {
		c.submit(runsOfSizes(api.MaxRunsPerCall, 10))
	}
	for c.core.jobByKey[sizedJob].accepted.n > 0 {
		c.pass(1000)
	}
	var warnings []string
	c.seen = func(r Ready) {
		c.out.Reset()
		require.True(t, c.core.StepCost().below(MaxStepCost), "a step costs %+v", c.core.StepCost())
		for _, reply := range r.Replies {
			warnings = reply.Result.Warnings
		}
	}
	c.deploy(strings.Replace(sizedSpec, `"kind"`, `"retries":1,"kind"`, 1))
	require.Empty(t, warnings, "all runs fit a spec with the same limits")
	c.deploy(strings.Replace(sizedSpec, `"cpus":15`, `"cpus":2`, 1))
	require.Len(t, warnings, 2)
	require.Contains(t, warnings[0], "waiting runs of ci/prod/test will not get the new spec")
	require.Contains(t, warnings[1], "runs of ci/prod/test could not be checked")
}

// The small runs are of the same job and group, so fair sharing does not help the large one.
func TestRunResources_LargeRunIsNotOvertakenForever(t *testing.T) {
	t.Parallel()
	c := newSizedCluster(t, 1)
	small := StartRuns{Job: sizedJob, Runs: make([]NewRun, 4)}
	addSmallRuns := func(seconds int) { // more than the cluster can finish, and at different times
		for range seconds {
			c.submit(small)
			c.pass(1000)
		}
	}
	addSmallRuns(15)
	c.submit(StartRuns{Job: sizedJob, Runs: []NewRun{{Resources: &api.RunResources{CPUs: new(15.0)}}}})
	large := c.core.jobByKey[sizedJob].runs.last
	addSmallRuns(60)
	require.Equal(t, runSucceeded, large.rec.State)
}

// BenchmarkRunSizes takes 5,000 runs through a cluster that has room for a seventh of them. It reports the longest step
// after the request, and the time of all steps for each run.
func BenchmarkRunSizes(b *testing.B) {
	for _, c := range []struct {
		name  string
		sizes int
	}{{"one-size", 1}, {"all-different", api.MaxRunsPerCall}} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				benchmarkRunSizes(b, runsOfSizes(api.MaxRunsPerCall, c.sizes))
			}
		})
	}
}

func benchmarkRunSizes(b *testing.B, op StartRuns) {
	c := newSizedCluster(b, 50)
	var took []time.Duration
	var total time.Duration
	c.timed = func(step time.Duration) { took, total = append(took, step), total+step }
	c.seen = func(Ready) { c.out.Reset() }
	c.submit(op)
	c.finishRuns()
	b.ReportMetric(took[0].Seconds()*1000, "request-ms")
	b.ReportMetric(slices.Max(took[1:]).Seconds()*1000, "later-ms")
	b.ReportMetric(total.Seconds()*1e6/float64(len(op.Runs)), "µs/run")
	b.ReportMetric(float64(len(took)), "steps")
}
