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
