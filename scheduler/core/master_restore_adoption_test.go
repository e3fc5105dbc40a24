package core

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// restoredCluster is a cluster whose master lists its tasks, and responds to RECONCILE.
type restoredCluster struct {
	*storageCluster
	launched    []ListedTask
	delaysLists bool
	owesList    bool
}

func newRestoredCluster(t *testing.T) *restoredCluster {
	t.Parallel()
	c := &restoredCluster{storageCluster: newStorageCluster(t, 1)}
	c.intercept = c.respond
	c.lead(Elected{Scheduler: "s1", Secret: []byte("secret")})
	return c
}

func (c *restoredCluster) respond(call Call) {
	switch call := call.(type) {
	case ListTasks:
		c.owesList = c.delaysLists
		if !c.owesList {
			c.waiting = append(c.waiting, c.taskList())
		}
	case Reconcile:
		c.reconcile(call)
	case Accept:
		for _, l := range call.Launches {
			t := ListedTask{ID: l.Task, Name: l.Name, Agent: call.Agent, Ports: map[string]uint32{}}
			for i, name := range l.Spec.Ports {
				t.Ports[name] = l.Ports[i]
			}
			if len(l.Volumes) > 0 {
				t.Volume = l.Volumes[0].ID
			}
			c.launched = append(c.launched, t)
		}
	}
	c.handle(call)
}

func (c *restoredCluster) stateOf(task, agent string) MesosState {
	if agent == "" || !c.agent(agent).up {
		return MesosUnknown
	}
	if c.agent(agent).tasks[task] > 0 {
		return MesosRunning
	}
	return MesosGone
}

func (c *restoredCluster) reconcile(call Reconcile) {
	asked := call.Tasks
	for _, t := range c.launched {
		if len(call.Tasks) == 0 && c.stateOf(t.ID, t.Agent) == MesosRunning {
			asked = append(asked, TaskAgent{t.ID, t.Agent})
		}
	}
	for _, t := range asked {
		c.waiting = append(c.waiting,
			Update{Task: t.Task, Agent: t.Agent, State: c.stateOf(t.Task, t.Agent), Source: SourceMaster})
	}
}

func (c *restoredCluster) taskList() Tasks {
	list := Tasks{Agents: map[string]string{}}
	for _, a := range c.agents {
		if a.up {
			list.Agents[a.name] = a.name
		}
	}
	for _, t := range c.launched {
		t.State = c.stateOf(t.ID, t.Agent)
		if t.State != MesosUnknown {
			list.Tasks = append(list.Tasks, t)
		}
	}
	return list
}

func (c *restoredCluster) lead(e Elected) {
	c.load()
	c.waiting = nil
	c.play(e, Connecting{}, Subscribed{FrameworkID: "f1", ListsTasks: true})
}

func (c *restoredCluster) failOver() { c.lead(Elected{Scheduler: "s2"}) }

func (c *restoredCluster) restoreBackup(isCopy bool) { c.restoreAs(Restoration{Copy: isCopy}) }

// restoreAs starts an incarnation whose IDs sort before those of the lost one.
func (c *restoredCluster) restoreAs(r Restoration) {
	r.Incarnation, r.At = "aaaa", c.now
	writes, _, err := BeginIncarnation(maps.All(c.backup), r)
	require.NoError(c.t, err)
	c.records, c.deployStates = maps.Clone(c.backup), map[deployID]record.DeployState{}
	for _, w := range writes {
		c.records[w.Key] = w.Record
		if w.Record == nil {
			delete(c.records, w.Key)
		}
	}
	c.lead(Elected{Scheduler: "s1", Secret: []byte("another")})
}

func (c *restoredCluster) isRunning(t *record.Task) bool {
	return c.stateOf(t.Id, t.Agent) == MesosRunning
}

// restartAfterBackup returns the task that serves a service's only instance, and that the backup does not know.
func (c *restoredCluster) restartAfterBackup(cpus float64, fields ...string) *record.Task {
	c.must(c.service(frontend, cpus, fields...))
	c.backup = maps.Clone(c.records)
	c.must(KillTask{Task: c.ready(frontend)[0].Id})
	return c.ready(frontend)[0]
}

func (c *restoredCluster) requireReplaced(newer *record.Task) {
	c.t.Helper()
	require.False(c.t, c.isRunning(newer))
	require.Len(c.t, c.ready(frontend), 1)
	require.Equal(c.t, "aaaa", IncarnationOf(c.ready(frontend)[0].Id))
	require.Equal(c.t, 1, c.core.jobByKey[frontend].live)
}

func TestRestore_ANewerInstanceServesUntilItsReplacementIsReady(t *testing.T) {
	for _, when := range []string{"at once", "after reconciliation", "with failovers"} {
		t.Run(when, func(t *testing.T) {
			c := newRestoredCluster(t)
			newer := c.restartAfterBackup(1, `"ports":["http"]`)
			c.delaysLists = when == "after reconciliation"
			c.restoreBackup(false)
			if c.owesList {
				c.run(20)
				c.play(c.taskList())
			}
			require.Len(t, c.ready(frontend), 1)
			require.Equal(t, newer.Id, c.ready(frontend)[0].Id)
			require.Equal(t, newer.Ports, c.ready(frontend)[0].Ports)
			for second := range 30 {
				if when == "with failovers" && second%3 == 0 {
					c.failOver()
				}
				c.run(1)
				require.True(t, slices.ContainsFunc(c.ready(frontend), c.isRunning), "after %d s", second)
			}
			c.requireReplaced(newer)
		})
	}
}

func TestRestore_AdoptsATaskThatWasPendingInTheBackup(t *testing.T) {
	c := newRestoredCluster(t)
	c.must(c.service(frontend, 1))
	newer := c.ready(frontend)[0]
	c.backup = maps.Clone(c.records)
	c.backup[record.TaskKey(newer.Id)] = &record.Task{Id: newer.Id, Job: frontend, Deploy: 1, Attempt: 1,
		State: taskPending, CreatedAt: newer.CreatedAt, Cpus: newer.Cpus, Memory: newer.Memory}
	c.restoreBackup(false)
	require.Len(t, c.ready(frontend), 1)
	require.Equal(t, newer.Id, c.ready(frontend)[0].Id)
	c.run(30)
	c.requireReplaced(newer)
}

func TestRestore_TheNextLeaderKnowsWhichTaskIsTheReplacement(t *testing.T) {
	c := newRestoredCluster(t)
	newer := c.restartAfterBackup(1)
	c.restoreBackup(false)
	c.run(1)
	replacement := c.launched[len(c.launched)-1].ID
	require.NotEqual(t, newer.Id, replacement)
	c.failOver()
	c.run(20)
	require.Equal(t, replacement, c.ready(frontend)[0].Id)
	c.requireReplaced(newer)
}

func TestRestore_ANewerInstanceMakesRoomIfItMust(t *testing.T) {
	c := newRestoredCluster(t)
	newer := c.restartAfterBackup(10, onFirst)
	c.restoreBackup(false)
	c.run(60)
	c.requireReplaced(newer)
}

func TestRestore_KillsANewerInstanceThatCannotServeBesideAnother(t *testing.T) {
	for name, fields := range map[string]string{
		"volume": withData, "fixed port": fixedPort, "stop first": `"update":{"stop_first":true}`,
		"copy": `"instances":1`, "no list of tasks": `"instances":1`,
	} {
		t.Run(name, func(t *testing.T) {
			c := newRestoredCluster(t)
			newer := c.restartAfterBackup(1, fields)
			c.delaysLists = name == "no list of tasks"
			c.restoreBackup(name == "copy")
			require.Nil(t, c.core.taskByID[newer.Id])
			c.run(130)
			c.requireReplaced(newer)
		})
	}
}

func TestRestore_KillsANewerTaskOfAnInstanceThatStillRuns(t *testing.T) {
	c := newRestoredCluster(t)
	c.must(c.service(frontend, 1))
	c.backup = maps.Clone(c.records)
	kept := c.ready(frontend)[0]
	c.submit(c.service(frontend, 2))
	require.Len(t, c.launched, 2)
	c.restoreBackup(false)
	c.run(20)
	require.Equal(t, kept.Id, c.ready(frontend)[0].Id)
	require.Len(t, c.launched, 2)
	require.Equal(t, MesosGone, c.stateOf(c.launched[1].ID, c.launched[1].Agent))
}
