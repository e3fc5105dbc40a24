package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

const shipper = `{"job":"ops/prod/logs","kind":"service","per_agent":true%s}`

func TestPerAgent_StaysWithinLimits(t *testing.T) {
	t.Parallel()
	for name, setLimit := range map[string]func(*cluster, int){
		"limits.instances":  func(c *cluster, n int) { c.core.cfg.MaxInstances = n },
		"quota of team ops": func(c *cluster, n int) { c.do(fmt.Sprint("quota ops production=", n)) },
	} {
		c := newCluster(t, 2)
		setLimit(c, 3)
		c.deploy(fmt.Sprintf(shipper, ""))
		require.Empty(t, c.core.jobByKey)
		require.Contains(t, c.out.String(), name)

		c.rack("r2", false)
		c.deploy(fmt.Sprintf(shipper, ""))
		c.rack("r2", true)
		c.deploy(fmt.Sprintf(shipper, `,"command":"v2"`))
		c.pass(minute)
		j := c.core.jobByKey["ops/prod/logs"]
		require.EqualValues(t, 2, j.rec.Stable)
		require.Equal(t, "2/1", c.racks(j.rec.Key))
		require.Regexp(t, "no instance on a3: .*"+name, j.rec.Uncovered)

		setLimit(c, 4)
		c.play(c.list())
		require.Equal(t, "2/2", c.racks(j.rec.Key))
		require.Empty(t, j.rec.Uncovered)
	}
}

func TestPerAgent_NeedsImageSupport(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.deploy(fmt.Sprintf(shipper, fmt.Sprintf(`,"image":"r.example/logs@sha256:%064d"`, 0)))
	c.play(ImageSupport{"a0": {Mesos: placement.Support{Run: true}}, "a1": {Mesos: placement.Support{Lacks: "no"}}})
	c.pass(minute)
	c.play(c.list()) // as for a new leader, the support is unknown again
	require.Equal(t, map[string]int{"a0": 1}, c.countByAgent("ops/prod/logs"))
	require.Zero(t, c.core.placer.Queued())
}

func TestPerAgent_JoiningAgentsDoNotFailABake(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.rack("r2", false)
	c.deploy(fmt.Sprintf(shipper, ""))
	c.pass(minute)
	c.deploy(fmt.Sprintf(shipper, `,"command":"v2","update":{"strategy":"canary",
"steps":[{"instances":"50%","bake":"5m","checks":{"healthy":true}}]}`))
	c.pass(minute)
	c.rack("r2", true)
	c.pass(10 * minute)
	require.EqualValues(t, 2, c.core.jobByKey["ops/prod/logs"].rec.Stable)
}

func TestPerAgent_ManyServicesStayWithinTheBudget(t *testing.T) {
	t.Parallel()
	const agents = 10_000
	jobs, w := testtier.Size(2, 12), newWorld(t)
	w.do("lead")
	for i := range jobs {
		w.put(fmt.Sprintf(`{"job":"t%d/prod/logs","kind":"service","per_agent":true}`, i))
	}
	var list Agents
	for i := range agents {
		list.Agents = append(list.Agents, placement.Agent{ID: fmt.Sprint(i), Host: fmt.Sprint(i), Active: true})
	}
	for range 2 { // the second list finds the services at their full size
		for r := w.core.Step(w.now, []Input{list}); ; r = w.core.Step(w.now, nil) {
			require.Less(t, w.core.costs.spent.Units, MaxStepCost.Units)
			if w.core.placer.Queued() == jobs*agents && len(w.core.rosters.queue) == 0 {
				break
			}
			require.InDelta(t, w.now, r.Wake, maxPause, "the work stalls")
			w.now = r.Wake
		}
	}
}
