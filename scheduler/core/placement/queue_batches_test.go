package placement

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// launchOrder starts services of one size at once, and returns the job of each launch.
func launchOrder(t *testing.T, services, instances int) (jobs []string) {
	p := New(nil)
	for i := range services {
		req, err := ParseRequirements(
			&api.Spec{Job: fmt.Sprint("web/prod/s", i), Kind: api.KindService, Instances: &instances})
		require.NoError(t, err)
		cl := NewClass(req, Runtime{}, 1, Amounts{CPUs: 1}, NewSiblings())
		for n := range instances {
			task := &attempt{cl: cl, rec: &record.Task{
				Id: fmt.Sprint(cl.Job, "/", n), Job: cl.Job, State: record.TaskState_TASK_STATE_PENDING,
			}}
			p.Track(task)
			p.Enqueue(task)
		}
	}
	p.AddOffers([]Offer{{ID: "h1", Agent: "h1", Host: "h1", Free: Amounts{CPUs: 1e9, Memory: 1e9}}})
	p.Pass(func(task Task, at Place) {
		task.Record().Agent, task.Record().Host = at.Agent, at.Host
		jobs = append(jobs, task.Record().Job)
	})
	require.Equal(t, services*instances, len(jobs), "launches")
	return jobs
}

func TestPass_FewServicesAlternate(t *testing.T) {
	require.Len(t, slices.Compact(launchOrder(t, 3, 200)), 3*200)
}

func TestPass_ManyServicesTakeTurnsInSmallBatches(t *testing.T) {
	const services, instances = 40, 160
	jobs := launchOrder(t, services, instances)
	last := jobs[services-1]
	launched := map[string]int{}
	for _, job := range jobs {
		launched[job]++
		lead := launched[job] - launched[last]
		require.LessOrEqual(t, lead, max(launched[last]/8, 1), "the lead of %s", job)
	}
	require.Len(t, slices.Compact(jobs[len(jobs)-128:]), 8, "the turns of the last 128 launches")
}
