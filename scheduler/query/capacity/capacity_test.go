package capacity

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	minute  = int64(time.Minute / time.Millisecond)
	within  = 10 * minute
	pending = record.TaskState_TASK_STATE_PENDING
	running = record.TaskState_TASK_STATE_RUNNING
	ended   = record.TaskState_TASK_STATE_FINISHED
)

// cluster has agents of 16 CPUs and 64 GiB, each in a rack with one other.
type cluster struct {
	*testing.T
	state State
	tasks []*record.Task
	specs map[string]*api.Spec
}

func newCluster(t *testing.T, agents int) *cluster {
	c := &cluster{T: t, specs: map[string]*api.Spec{}}
	c.state = State{Now: 1000 * minute, Observed: &core.Observed{Subscribed: true},
		Tasks: func(yield func(*record.Task) bool) {
			for _, task := range c.tasks {
				if !yield(task) {
					return
				}
			}
		},
		Spec: func(job string, _ uint32) *api.Spec { return c.specs[job] }}
	for i := range agents {
		c.state.Observed.Agents = append(c.state.Observed.Agents,
			placement.Status{ID: fmt.Sprint("a", i), Host: fmt.Sprint("host-", i), Active: true,
				Attributes: placement.Attributes{{Name: "rack", Value: fmt.Sprint("r", i/2)}},
				Total:      placement.Amounts{CPUs: 16_000, Memory: 65_536_000, Disk: 1 << 40}})
	}
	return c
}

func (c *cluster) job(name, fields string) {
	c.Helper()
	spec := &api.Spec{Job: name, Kind: api.KindBatch, Command: "x", Resources: api.Resources{CPUs: 1, Memory: api.GiB}}
	require.NoError(c, json.Unmarshal([]byte(fields), spec))
	full := spec.WithDefaults()
	c.specs[name] = &full
}

// add adds tasks that began some minutes ago, on an agent unless they are pending.
func (c *cluster) add(n int, job string, state record.TaskState, agent int, began int64) {
	for range n {
		t := &record.Task{
			Id:        fmt.Sprint("t", len(c.tasks)),
			Job:       job,
			Deploy:    1,
			State:     state,
			Attempt:   1,
			CreatedAt: c.state.Now - began*minute,
			Group:     "build",
		}
		needs := c.specs[job].Needs()
		t.Cpus, t.Memory = uint32(needs.CPUs*1000), uint32(needs.Memory/api.MiB)
		t.Disk, t.Gpus = uint32(needs.Disk/api.MiB), uint32(needs.GPUs)
		if c.specs[job].Kind != api.KindService {
			t.Run = t.Id
		}
		if state != pending {
			t.RunningAt = t.CreatedAt
			t.Agent, t.Host = fmt.Sprint("a", agent), fmt.Sprint("host-", agent)
			t.PlacedOn = map[string]string{"rack": fmt.Sprint("r", agent/2)}
			need := placement.NeedsOf(c.specs[job])
			if state != ended {
				c.state.Observed.Agents[agent].Used = c.state.Observed.Agents[agent].Used.Plus(need)
				c.state.Observed.Agents[agent].Tasks++
			}
		}
		c.tasks = append(c.tasks, t)
	}
}

// addFinished adds runs that ended, each of which took some minutes, long ago.
func (c *cluster) addFinished(job string, minutes int64) {
	c.add(3, job, ended, 0, 100)
	for _, t := range c.tasks[len(c.tasks)-3:] {
		t.EndedAt = t.RunningAt + minutes*minute
	}
}

func (c *cluster) queue() *api.Queue {
	a := c.state.Observed.Agents[0]
	return Queue(&c.state,
		&placement.Status{ID: "new", Host: "new", Active: true, Attributes: a.Attributes, Total: a.Total}, within)
}

func TestQueue_CountsMissingMachines(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.job("ci/devel/short", `{}`)
	c.job("ci/devel/long", `{}`)
	c.addFinished("ci/devel/short", 1)
	c.addFinished("ci/devel/long", 5)
	require.Zero(t, c.queue().Need)

	c.add(100, "ci/devel/short", pending, 0, 0)
	q := c.queue()
	require.Equal(t, []int{100, 100, 0}, []int{q.Tasks, q.Helped, q.Need}, "16 CPUs run 144 of them in time")
	require.Equal(t, api.Duration(time.Minute), q.Waiting[0].Lasts)

	c.add(300, "ci/devel/long", pending, 0, 2)
	q = c.queue()
	require.Equal(t, 11, q.Need, "1600 minutes of a CPU, of which the agent has 144")
	require.Equal(t, api.Duration(2*time.Minute), q.Oldest)
	require.Equal(t, api.QueuedGroup{Job: "ci/devel/long", Group: "build", Tasks: 300,
		Oldest: api.Duration(2 * time.Minute)}, q.Groups[0])
}

func TestQueue_CountsTheSizeOfEachRun(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.job("ml/devel/train", `{}`)
	c.add(11, "ml/devel/train", pending, 0, 1)
	for _, task := range c.tasks {
		task.Cpus, task.Memory, task.Sized = 8000, 1024, true
	}
	c.tasks[10].Gpus = 1
	q := c.queue()
	require.Equal(t, []int{11, 10, 5}, []int{q.Tasks, q.Helped, q.Need})
	require.Equal(t, api.Resources{CPUs: 8, Memory: api.GiB}, q.Waiting[0].Needs)
	require.Contains(t, q.Waiting[1].Why, "needs 1 GPU")
}

func TestQueue_NeedsAMachineForAShortRunThatExceedsAllAgents(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 20)
	c.job("ml/devel/train", `{}`)
	c.addFinished("ml/devel/train", 1)
	c.add(1, "ml/devel/train", pending, 0, 0)
	run, machine := c.tasks[len(c.tasks)-1], c.state.Observed.Agents[0]
	run.Memory, run.Sized, machine.Total.CPUs = 1024, true, 64_000
	for cpus, need := range map[uint32]int{16_000: 0, 17_000: 1} {
		run.Cpus = cpus
		require.Equal(t, need, Queue(&c.state, &machine, 10*minute).Need, cpus)
	}
}

func TestQueue_CountsWholeTasksOnAgentsThatCanRunThem(t *testing.T) {
	t.Parallel()
	const sevenCPUs = `"resources":{"cpus":7,"memory":"1GiB"}`
	for name, test := range map[string]struct {
		fields                      string
		agentCPUs, minutes          int64
		busyCPUs, jobs, tasks, need int
	}{
		"too large for the agents":  {fields: sevenCPUs, agentCPUs: 4, jobs: 1, tasks: 5, need: 3},
		"of several jobs":           {fields: sevenCPUs, agentCPUs: 4, jobs: 5, tasks: 1, need: 3},
		"short, so they take turns": {fields: sevenCPUs, agentCPUs: 4, minutes: 2, jobs: 5, tasks: 2, need: 1},
		"too large for the gaps":    {fields: sevenCPUs, agentCPUs: 16, busyCPUs: 10, jobs: 1, tasks: 5, need: 3},
		"that fit into the gaps":    {fields: sevenCPUs, agentCPUs: 16, busyCPUs: 9, jobs: 1, tasks: 5, need: 0},
		"for another rack": {
			fields: sevenCPUs + `,"constraints":["rack = new"]`, agentCPUs: 16, jobs: 1, tasks: 5, need: 3,
		},
	} {
		c := newCluster(t, 20)
		machine := c.state.Observed.Agents[0]
		machine.Attributes = placement.Attributes{{Name: "rack", Value: "new"}}
		c.job("web/prod/shop", `{"kind":"service"}`)
		for i := range c.state.Observed.Agents {
			c.state.Observed.Agents[i].Total.CPUs = test.agentCPUs * 1000
			c.add(test.busyCPUs, "web/prod/shop", running, i, 500)
		}
		for i := range test.jobs {
			job := fmt.Sprint("ml/devel/train-", i)
			c.job(job, "{"+test.fields+"}")
			if test.minutes > 0 {
				c.addFinished(job, test.minutes)
			}
			c.add(test.tasks, job, pending, 0, 0)
		}
		require.Equal(t, test.need, Queue(&c.state, &machine, within).Need, name)
	}
}

func TestQueue_IgnoresUnplaceableTasks(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.job("ci/devel/huge", `{"resources":{"cpus":64,"memory":"1GiB"}}`)
	c.job("ci/devel/elsewhere", `{"constraints":["rack = r9"]}`)
	c.job("ops/prod/limited", `{}`)
	budget := placement.NewBudget("team ops in production")
	budget.Limit.CPUs, budget.Running.CPUs = 4000, 4000
	c.state.Observed.Production = []string{"prod"}
	c.state.Observed.Budgets = map[core.BudgetKey]placement.Budget{{Team: "ops", Production: true}: *budget}
	for job := range c.specs {
		c.add(50, job, pending, 0, 30)
	}
	q := c.queue()
	require.Equal(t, []int{150, 0, 0}, []int{q.Tasks, q.Helped, q.Need})
	reason := map[string]string{}
	for _, w := range q.Waiting {
		reason[w.Job] = w.Why
	}
	require.Contains(t, reason["ci/devel/huge"], "needs 64")
	require.Contains(t, reason["ci/devel/elsewhere"], "rack = r9")
	require.Contains(t, reason["ops/prod/limited"], "the quota of team ops in production would be exceeded")

	c.job("ci/devel/stuck", `{"resources":{"cpus":12,"memory":"1GiB"}}`)
	c.addFinished("ci/devel/stuck", 1)
	c.add(1, "ci/devel/stuck", pending, 0, 11)
	require.Equal(t, 1, c.queue().Need, "it has waited for too long, although there should be room")
}

// Three of twenty full agents are lost. Their runs start again, some of them later, since the agents may return.
func TestQueue_ReplacesLostAgents(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 20)
	c.job("ci/devel/test", `{}`)
	c.job("web/prod/shop", `{"kind":"service"}`)
	for agent := range 20 {
		c.add(10, "ci/devel/test", running, agent, 5)
		c.add(5, "web/prod/shop", running, agent, 500)
	}
	require.Zero(t, c.queue().Need)
	for _, task := range c.tasks {
		if task.Agent != "a0" && task.Agent != "a1" && task.Agent != "a2" {
			continue
		}
		if task.Run == "" {
			task.State = record.TaskState_TASK_STATE_UNREACHABLE
			continue
		}
		task.State, task.Agent, task.NotBefore = pending, "", c.state.Now+minute
	}
	c.state.Observed.Agents = c.state.Observed.Agents[3:]
	q := c.queue()
	require.Equal(t, []int{30, 30, 15}, []int{q.Tasks, q.Delayed, q.Unreachable})
	require.Equal(t, 5, q.Need, "the three, and two for the runs that come as in the last hour")
	require.Empty(t, Idle(&c.state, within, 10).Items, "none can be spared")
}

func TestIdle_InTheOrderInWhichToRemoveThem(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 6)
	c.job("ci/devel/test", `{}`)
	c.job("web/prod/shop", `{"kind":"service","spread":"rack"}`)
	c.addFinished("ci/devel/test", 20)
	c.add(2, "ci/devel/test", running, 0, 5)
	c.add(1, "ci/devel/test", running, 1, 18)
	c.add(1, "web/prod/shop", running, 2, 500)
	c.add(1, "web/prod/shop", running, 4, 500)
	idle := Idle(&c.state, within, 10)
	var hosts []string
	for _, a := range idle.Items {
		hosts = append(hosts, a.Host)
	}
	require.Equal(t, []string{"host-3", "host-5", "host-1"}, hosts, "the others are the last of their racks")
	require.Equal(t, "nothing runs there", idle.Items[0].Summary)
	require.Equal(t, "1 run ends in about 2m", idle.Items[2].Summary)
	require.Contains(t, idle.Why, "it is the last agent with rack=")
	require.Equal(t, idle, Idle(&c.state, within, 3), "this limit leaves nothing out")
	require.Equal(t, &api.IdleAgents{Items: idle.Items[:2], More: true}, Idle(&c.state, within, 2))

	c.job("ci/devel/huge", `{"resources":{"cpus":64,"memory":"1GiB"}}`)
	c.add(1, "ci/devel/huge", pending, 0, 0)
	require.Len(t, Idle(&c.state, within, 10).Items, 3, "no machine helps what waits")

	c.add(1, "ci/devel/test", pending, 0, 0)
	idle = Idle(&c.state, within, 10)
	require.Empty(t, idle.Items)
	require.Contains(t, idle.Why, "tasks are waiting")
}

func TestQueue_RunsBeyondMaxRunningNeedNoMachines(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.job("ci/devel/few", `{"max_running":2}`)
	c.add(500, "ci/devel/few", pending, 0, 1)
	c.state.Observed.Launchable = map[string]int{"ci/devel/few": 2}
	q := c.queue()
	require.Equal(t, []int{500, 2, 0}, []int{q.Tasks, q.Helped, q.Need})

	c.add(2, "ci/devel/few", running, 0, 1)
	c.state.Observed.Launchable["ci/devel/few"] = 0
	require.Equal(t, "the job has reached its max_running", c.queue().Waiting[0].Why)
	require.Len(t, Idle(&c.state, within, 10).Items, 1)
}

func TestQueue_RunsThatFitNowhereDoNotFillMaxRunning(t *testing.T) {
	t.Parallel()
	const job = "ci/devel/few"
	c := newCluster(t, 2)
	c.job(job, `{"max_running":1}`)
	c.add(4, job, pending, 0, 1)
	cpus := []uint32{900_000, 901_000, 1000, 2000}
	c.state.Tasks(func(task *record.Task) bool {
		task.Sized, task.Memory, task.Cpus, cpus = true, 64, cpus[0], cpus[1:]
		return true
	})
	c.state.Observed.Launchable = map[string]int{job: 1}
	q := c.queue()
	require.Contains(t, q.Waiting[0].Why, "insufficient cpus")
	require.Contains(t, q.Waiting[1].Why, "insufficient cpus")
	require.True(t, q.Waiting[2].Helped)
	require.Equal(t, "other waiting runs of the job will fill its max_running", q.Waiting[3].Why)
	require.Equal(t, 1, q.Helped)
}

func TestPerAgentServicesMakeMachinesSmaller(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.job("ops/prod/logs", `{"kind":"service","per_agent":true,"resources":{"cpus":8,"memory":"1GiB"}}`)
	for i, state := range []record.TaskState{running, running, pending} {
		c.add(1, "ops/prod/logs", state, i, 60)
		c.tasks[i].Pin = fmt.Sprint("a", i)
	}
	require.Zero(t, c.queue().Need)
	idle := Idle(&c.state, within, 10).Items
	require.Len(t, idle, 2)
	require.Equal(t, "only per-agent services run there", idle[0].Summary)

	c.job("web/prod/shop", `{"kind":"service"}`)
	c.add(72, "web/prod/shop", pending, 0, 0)
	require.Equal(t, 6, c.queue().Need, "80 CPUs at 90%, of which the agents have 32, and each new one 8")
}

func TestQueue_NoMachineHelpsARunBehindAQuotaHold(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.job("ops/devel/small", `{}`)
	budget := placement.NewBudget("team ops outside production")
	budget.Limit.CPUs, budget.Running.CPUs, budget.Held.CPUs = 8000, 1000, 7000
	c.state.Observed.Budgets = map[core.BudgetKey]placement.Budget{{Team: "ops"}: *budget}
	c.add(50, "ops/devel/small", pending, 0, 30)
	q := c.queue()
	require.Zero(t, q.Helped)
	require.Contains(t, q.Waiting[0].Why, "is kept for a run that has waited longer")
}

func TestQueue_NoMachineHelpsATaskInBackoff(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.job("web/prod/shop", `{"kind":"service"}`)
	c.add(3, "web/prod/shop", pending, 0, 0)
	for _, task := range c.tasks[:2] {
		task.NotBefore, task.QuickFailures = c.state.Now+minute, 4
	}
	q := c.queue()
	require.Equal(t, []int{3, 1, 2}, []int{q.Tasks, q.Helped, q.Delayed})
	require.Contains(t, q.Waiting[0].Why, "in backoff after a failure")
}

func TestQueue_RespectsLimits(t *testing.T) {
	t.Parallel()
	for limit, want := range map[string]struct {
		helped, need int
		why          string
	}{
		`"host":1`: {helped: 3, need: 3},
		`"rack":2`: {why: "its limit of 2 per rack allows no more tasks with rack r0"},
		`"rack":3`: {helped: 1},
	} {
		c := newCluster(t, 2)
		c.job("web/prod/a", `{"kind":"service","limits":{`+limit+`}}`)
		c.add(1, "web/prod/a", record.TaskState_TASK_STATE_RUNNING, 0, 5)
		c.add(1, "web/prod/a", record.TaskState_TASK_STATE_RUNNING, 1, 5)
		c.add(3, "web/prod/a", pending, 0, 1)
		q := c.queue()
		require.Equal(t, []any{want.helped, want.need, want.why}, []any{q.Helped, q.Need, q.Waiting[0].Why}, limit)
	}
}
