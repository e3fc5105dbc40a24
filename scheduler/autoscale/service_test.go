package autoscale

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/autoscale/policy"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A manual scale may begin and end between two evaluations.
func TestDecide_KeepsInstancesThatAUserHasAdded(t *testing.T) {
	spec := api.Spec{Kind: api.KindService, Autoscale: &api.Autoscale{Max: 4, CPU: "70%"}}.WithDefaults().Autoscale
	s := &service{Autoscaler: &Autoscaler{}}
	s.Interval = 15 * time.Second
	in := policy.Input{Now: time.Unix(1e9, 0), Spec: spec, Instances: 1, CPU: policy.CPU{Measured: 1, Utilization: 0.1}}
	require.Equal(t, 1, s.decide(&record.Job{}, in).Instances)
	in.Instances = 4
	for waited := time.Duration(0); waited < spec.ScaleDownDelay.Std(); waited += s.Interval {
		in.Now = in.Now.Add(s.Interval)
		require.Equal(t, 4, s.decide(&record.Job{}, in).Instances, waited)
	}
	in.Now = in.Now.Add(s.Interval)
	require.Equal(t, 1, s.decide(&record.Job{}, in).Instances)
}

func TestDecide_CountsUnreadyInstancesOnlyForAScaleUp(t *testing.T) {
	spec := api.Spec{Kind: api.KindService, Autoscale: &api.Autoscale{Max: 8, CPU: "50%"}}.WithDefaults().Autoscale
	overloaded := policy.Input{Spec: spec, Instances: 2, Unready: []int{0, 1},
		UnreadyCPU: policy.CPU{Measured: 2, Utilization: 1.9}}
	d, _ := policy.Decide(overloaded, nil)
	require.Equal(t, 4, d.Instances)
	require.Equal(t, "cpu: 2 instances at 95% / 50% = 3.8", d.Reason)

	idle := overloaded
	idle.UnreadyCPU.Utilization = 0.02
	d, _ = policy.Decide(idle, nil)
	require.Nil(t, d.Demand)
}

func TestProblemToReport_IgnoresTheTimeInAnError(t *testing.T) {
	s := &service{Autoscaler: &Autoscaler{}, hadProblem: true}
	const recorded = "query: it failed in Prometheus: unknown function (time=1700000000)"
	r := &record.Job{Autoscaling: &record.Autoscaling{Problem: recorded}}
	report := func(problem string) string {
		return s.problemToReport(r, policy.Input{Spec: &api.Autoscale{}}, policy.Decision{Problem: problem})
	}
	require.Equal(t, recorded, report("query: it failed in Prometheus: unknown function (time=1700000015)"))
	require.Equal(t, "query: it returns no data", report("query: it returns no data"))
}
