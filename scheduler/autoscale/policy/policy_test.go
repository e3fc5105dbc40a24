package policy

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

var start = time.Date(2027, 1, 4, 0, 0, 0, 0, time.UTC)

func spec(low int, cpu api.Portion, perInstance float64) *api.Autoscale {
	a := &api.Autoscale{Min: &low, Max: 40, CPU: cpu, ScaleDownDelay: new(api.DefaultScaleDownDelay)}
	if perInstance > 0 {
		a.Query = &api.AutoscaleQuery{PromQL: "depth", PerInstance: perInstance}
	}
	return a
}

// settle returns the decision once the same signals have lasted for a whole window.
func settle(in Input) Decision {
	in.Now = start
	_, w := Decide(in, nil)
	in.Now = start.Add(in.Spec.ScaleDownDelay.Std())
	d, _ := Decide(in, w)
	return d
}

func TestDecide(t *testing.T) {
	t.Parallel()
	byCPU, byQuery, byBoth := spec(1, "50%", 0), spec(0, "", 100), spec(0, "50%", 100)
	for reason, c := range map[string]struct {
		in   Input
		want int
	}{
		"cpu: 4 instances at 90% / 50% = 7.2": {Input{Spec: byCPU, Instances: 4, CPU: CPU{4, 3.6, 0}}, 8},
		"cpu: 8 instances at 25% / 50% = 4":   {Input{Spec: byCPU, Instances: 8, CPU: CPU{8, 2, 0}}, 4},
		"cpu: 20 instances at 54% / 50% = 21.6; that is within the tolerance for 20": {
			Input{Spec: byCPU, Instances: 20, CPU: CPU{20, 10.8, 0}}, 20},
		"cpu: 20 instances at 46% / 50% = 18.4; that is within the tolerance for 20": {
			Input{Spec: byCPU, Instances: 20, CPU: CPU{20, 9.2, 0}}, 20},
		// Instances that are starting cause no second scale-up, and crashing ones no scale-down.
		"cpu: 4 instances at 90% / 50% = 7.2, or 8 with the 4 not measured yet": {
			Input{Spec: byCPU, Instances: 8, CPU: CPU{4, 3.6, 0}}, 8},
		"cpu: 1 instance at 100% / 50% = 2, or 10 with the 9 not measured yet": {
			Input{Spec: byCPU, Instances: 10, CPU: CPU{1, 1, 0}}, 10},
		"cpu: no ready instance has a recent measurement": {Input{Spec: byCPU, Instances: 3}, 3},
		"cpu: 20 instances at 99% / 95% = 20.84": {
			Input{Spec: spec(1, "95%", 0), Instances: 20, CPU: CPU{20, 19.8, 0}}, 21},
		"cpu: 2 instances at 0% / 50% = 0; autoscale.min is 1": {Input{Spec: byCPU, Instances: 2, CPU: CPU{2, 0, 0}}, 1},

		"query: 1 / 100 per instance = 0.01": {Input{Spec: byQuery, Query: Query{Value: 1}}, 1},
		"query: 0 / 100 per instance = 0":    {Input{Spec: byQuery, Instances: 5}, 0},
		"query: 0 / 100 per instance = 0; it does not scale down during a deploy": {
			Input{Spec: byQuery, Instances: 5, Deploying: true}, 5},
		"query: 200 / 100 per instance = 2; it keeps 4, since instance 0 is not ready": {
			Input{Spec: byQuery, Instances: 6, Unready: []int{0, 2, 5}, Query: Query{Value: 200}}, 4},
		"query: 300 / 100 per instance = 3": {
			Input{Spec: byQuery, Instances: 6, Unready: []int{1, 2, 3, 4, 5}, Query: Query{Value: 300}}, 3},
		"query: 1e+300 / 100 per instance = 1e+298; autoscale.max is 40": {
			Input{Spec: byQuery, Instances: 5, Query: Query{Value: 1e300}}, 40},
		"query: 0.3 / 0.1 per instance = 3": {Input{Spec: spec(0, "", 0.1), Query: Query{Value: 0.1 + 0.2}}, 3},

		"cpu: 4 instances at 25% / 50% = 2; query: 650 / 100 per instance = 6.5": {
			Input{Spec: byBoth, Instances: 4, CPU: CPU{4, 1, 0}, Query: Query{Value: 650}}, 7},
		"cpu: 1 instance at 2% / 50% = 0.04, which is idle; query: 0 / 100 per instance = 0": {
			Input{Spec: byBoth, Instances: 1, CPU: CPU{1, 0.02, 0}}, 0},
		"cpu: no instances; query: 250 / 100 per instance = 2.5": {Input{Spec: byBoth, Query: Query{Value: 250}}, 3},
	} {
		d := settle(c.in)
		require.Equal(t, reason, d.Reason)
		require.Equal(t, c.want, d.Instances, reason)
		require.Empty(t, d.Problem, reason)
	}
}

func TestDecide_BadDataScalesOnlyUp(t *testing.T) {
	t.Parallel()
	for name, in := range map[string]Input{
		"missing":  {Query: Query{Problem: "no data"}},
		"partial":  {Query: Query{Value: 1, Problem: "a store is down", Partial: true}},
		"NaN":      {Query: Query{Value: math.NaN()}},
		"infinite": {Query: Query{Value: math.Inf(1)}},
		"negative": {Query: Query{Value: -1}},
		"stale":    {CPU: CPU{Stale: 1}},
	} {
		in.Spec, in.Instances, in.CPU.Measured = spec(0, "50%", 100), 10, 10-in.CPU.Stale
		d := settle(in)
		require.Equal(t, 10, d.Instances, name)
		require.NotEmpty(t, d.Problem, name)
		in.CPU.Utilization = 8
		require.Equal(t, 16, settle(in).Instances, name)
	}
}

func TestDecide_SaysWhenTheMaximumIsTheLimit(t *testing.T) {
	t.Parallel()
	in := Input{Spec: spec(0, "", 1), Instances: 40, Query: Query{Value: 52}}
	require.Equal(t, "the demand is 52 instances, and autoscale.max is 40", settle(in).OverMax)
	in.Query.Value = 40
	require.Empty(t, settle(in).OverMax)
}

// The oracle keeps every demand, and knows nothing of windows.
func TestDecide_ScalesDownOnlyAfterAWindowOfCompleteData(t *testing.T) {
	t.Parallel()
	const interval = 15 * time.Second
	downs := 0
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 1))
		in := Input{Spec: spec(0, "", 1), Instances: 10, Now: start}
		var w Window
		var past []float64 // +Inf for an evaluation without data, and for the time before a leadership
		for level := 0; len(past) < 1000; in.Now = in.Now.Add(interval) {
			if rng.IntN(30) == 0 {
				level = rng.IntN(30)
			}
			in.Query = Query{Value: float64(level * (2 + rng.IntN(2)) / 2)}
			past = append(past, in.Query.Value)
			if rng.IntN(100) == 0 {
				in.Query, past[len(past)-1] = Query{Problem: "down"}, math.Inf(1)
			} else if len(past) == 1 || rng.IntN(200) == 0 {
				w, past[len(past)-1] = nil, math.Inf(1)
			}
			var d Decision
			d, w = Decide(in, w)
			if d.Instances < in.Instances {
				downs++
				for _, demand := range past[max(len(past)-int(in.Spec.ScaleDownDelay.Std()/interval), 0):] {
					require.GreaterOrEqual(t, float64(d.Instances)*(1+tolerance), demand, "seed %d", seed)
				}
			}
			require.GreaterOrEqual(t, float64(d.Instances)*(1+tolerance), min(in.Query.Value, 40), "seed %d", seed)
			in.Instances = d.Instances
		}
	}
	require.Greater(t, downs, 100)
}
