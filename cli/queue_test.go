package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestCapacityAdvice(t *testing.T) {
	q := &api.Queue{
		Tasks: 5, Within: api.Duration(10 * time.Minute), Machine: api.Resources{CPUs: 4, Memory: 8 * api.GiB},
	}
	require.Equal(t, "More machines with 4.00 cpus, 8GiB would not help.", capacityAdvice(q))
	q.Helped = 3
	require.Equal(t, "The cluster has enough machines to start 3 of them within 10m. "+
		"More machines with 4.00 cpus, 8GiB would not help the other 2.", capacityAdvice(q))
	q.Helped = 5
	require.Equal(t, "The cluster has enough machines to start them within 10m.", capacityAdvice(q))
	q.Need = 2
	require.Equal(t, "2 more machines with 4.00 cpus, 8GiB would start them within 10m.", capacityAdvice(q))
}

func TestQueueNeed_WarnsIfNoMachineHelps(t *testing.T) {
	t.Parallel()
	for helped, warning := range []string{"2 tasks are waiting, but .* would not help", "^$"} {
		r := newFakeAPI(t, map[string]any{"GET /v1/queue": api.Queue{Tasks: 2, Helped: helped}})
		_, out, errs := r.run("queue", "--need")
		require.Equal(t, "0\n", out)
		require.Regexp(t, warning, errs)
	}
}
