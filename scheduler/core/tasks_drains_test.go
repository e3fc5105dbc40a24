package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

const publicPort = `"ports":["http"]`

// drainOf returns how many seconds an ended task was stopping.
func (c *cluster) drainOf(t *record.Task) int64 {
	rec := c.core.taskByID[t.Id].rec
	require.NotZero(c.t, rec.EndedAt)
	return (rec.EndedAt - rec.StopAt) / 1000
}

func TestDrain_HasADefaultWhereNothingWaits(t *testing.T) {
	type change func(c *storageCluster, old *record.Task, fields string) Op
	deploy := func(c *storageCluster, _ *record.Task, fields string) Op { return c.service(frontend, 2, fields) }
	kill := func(_ *storageCluster, old *record.Task, _ string) Op { return KillTask{Task: old.Id} }
	always := func(op Op) change { return func(*storageCluster, *record.Task, string) Op { return op } }
	drain := func(_ *storageCluster, old *record.Task, _ string) Op {
		return HoldAgents{Hosts: []string{old.Host}, Drain: true}
	}
	blueGreen := func(keep string) string {
		return publicPort + `,"update":{"strategy":"blue-green","keep":"` + keep + `"}`
	}
	for name, tc := range map[string]struct {
		fields  string
		change  change
		seconds int64
	}{
		"deploy":          {publicPort, deploy, 15},
		"bounce":          {publicPort, always(Bounce{Job: frontend}), 15},
		"drain":           {publicPort, drain, 15},
		"scale":           {publicPort, always(ScaleJob{Job: frontend}), 15},
		"no keep":         {blueGreen("0s"), deploy, 15},
		"short keep":      {blueGreen("5s"), deploy, 10},
		"long keep":       {blueGreen("20s"), deploy, 0},
		"kill":            {publicPort, kill, 0},
		"pause":           {publicPort, always(PauseJob{Job: frontend}), 0},
		"stop_first":      {publicPort + `,"update":{"stop_first":true}`, deploy, 0},
		"no port":         {`"instances":1`, deploy, 0},
		"private port":    {publicPort + `,"port_mappings":{"http":{"private":true}}`, deploy, 0},
		"explicit 0":      {publicPort + `,"stop":{"drain":"0s"}`, deploy, 0},
		"explicit":        {publicPort + `,"stop":{"drain":"4s"}`, deploy, 4},
		"explicit, kill":  {publicPort + `,"stop":{"drain":"4s"}`, kill, 4},
		"explicit, pause": {publicPort + `,"stop":{"drain":"4s"}`, always(PauseJob{Job: frontend}), 4},
	} {
		t.Run(name, func(t *testing.T) {
			c := parallelCluster(t, 1)
			c.must(c.service(frontend, 1, tc.fields))
			old := c.ready(frontend)[0]
			c.submit(tc.change(c, old, tc.fields))
			c.run(60)
			require.Equal(t, tc.seconds, c.drainOf(old))
		})
	}
}

func TestDrain_EndsOnceSomethingWaitsForIt(t *testing.T) {
	for name, op := range map[string]func(*record.Task) Op{
		"kill":     func(old *record.Task) Op { return KillTask{Task: old.Id} },
		"pause":    func(*record.Task) Op { return PauseJob{Job: frontend} },
		"scale up": func(*record.Task) Op { return ScaleJob{Job: frontend, Instances: 1} },
		"deadline": func(old *record.Task) Op { return HoldAgents{Hosts: []string{old.Host}, Drain: true, DrainTimeout: 1} },
	} {
		t.Run(name, func(t *testing.T) {
			c := parallelCluster(t, 1)
			c.must(c.service(frontend, 1, publicPort))
			old := c.ready(frontend)[0]
			c.submit(ScaleJob{Job: frontend})
			c.run(3)
			c.submit(op(old))
			c.run(20)
			require.EqualValues(t, 3, c.drainOf(old))
		})
	}
}

func TestDrain_DoesNotDelayTheResultOfADeploy(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(frontend, 1, publicPort, `"instances":4`))
	c.submit(c.service(frontend, 2, publicPort, `"instances":4`))
	c.run(12)
	require.Equal(t, deploySucceeded, c.latestOf(frontend).State)
	require.Equal(t, 8, c.core.jobByKey[frontend].live)
}

func TestDrain_CountsATaskThatBecomesUnreachable(t *testing.T) {
	c := parallelCluster(t, 2)
	c.must(c.service(frontend, 1, `"instances":2,"limits":{"host":1}`, publicPort))
	lost := c.ready(frontend)[1]
	c.submit(ScaleJob{Job: frontend, Instances: 1})
	c.sendUpdate(c.agent(lost.Agent), lost.Id, MesosUnreachable)
	c.run(1)
	require.Equal(t, taskUnreachable, c.core.taskByID[lost.Id].rec.State)
	require.Equal(t, slotChanging, c.core.jobByKey[frontend].summaryOf(1).phase)
}
