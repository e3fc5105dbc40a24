package service

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/record"
)

var absent = AbsentAgents{"gone": {Disconnected, 5}, "awaited": {Recovered, 7}}

// trait changes a running task of deploy 2.
type trait func(*record.Task)

func ready(t *record.Task)       { t.Ready, t.ReadyAt = true, 1 }
func unready(t *record.Task)     { t.ChecksReadiness, t.ReadyAt = true, 1 }
func proven(t *record.Task)      { t.Proven = true }
func stopped(t *record.Task)     { t.StopAt = 1 }
func withdrawn(t *record.Task)   { t.Withdrawn = true }
func queued(t *record.Task)      { t.State, t.Agent = pending, "" }
func lost(t *record.Task)        { t.State = unreachable }
func kept(t *record.Task)        { t.EditWaits().UnconfirmedEndpoint = true }
func failed(t *record.Task)      { t.State = record.TaskState_TASK_STATE_FAILED }
func old(t *record.Task)         { t.Deploy = 1 }
func on(agent string) trait      { return func(t *record.Task) { t.Agent = agent } }
func at(number uint32) trait     { return func(t *record.Task) { t.Instance = number } }
func after(crashes uint32) trait { return func(t *record.Task) { t.QuickFailures = crashes } }

func task(traits ...trait) *record.Task {
	t := &record.Task{Deploy: 2, State: running, Agent: "up"}
	for _, apply := range traits {
		apply(t)
	}
	return t
}

func TestRouteOf(t *testing.T) {
	t.Parallel()
	const serves, counts, endpoint, none = "serves", "counts as ready", "only an endpoint", "no endpoint"
	for name, c := range map[string]struct {
		job     *record.Job
		task    *record.Task
		route   string
		blocker Blocker
		health  instance.Health
	}{
		"ready":             {nil, task(ready), serves, None, instance.Healthy},
		"master failover":   {nil, task(ready, on("awaited")), counts, AgentAbsent, instance.Away},
		"disconnected":      {nil, task(ready, on("gone")), endpoint, AgentAbsent, instance.Away},
		"mass outage":       {nil, task(lost, kept), endpoint, AgentUnreachable, instance.Away},
		"unreachable":       {nil, task(lost), none, AgentUnreachable, instance.Away},
		"stopping":          {nil, task(ready, stopped), none, Stopping, instance.Missing},
		"withdrawn":         {nil, task(withdrawn), none, Startup, instance.Starting},
		"unready":           {nil, task(unready), none, ReadinessCheck, instance.Unready},
		"not announced":     {nil, task(proven), none, Routers, instance.Starting},
		"starting":          {nil, task(), none, Startup, instance.Starting},
		"pending":           {nil, task(queued), none, Placement, instance.Starting},
		"after a crash":     {nil, task(queued, after(1)), none, Backoff, instance.Starting},
		"crash loop":        {nil, task(after(2)), none, CrashLoop, instance.CrashLooping},
		"after a loop":      {nil, task(after(2), ready), serves, None, instance.Healthy},
		"before the switch": {&record.Job{Withheld: 2}, task(ready), none, Standby, instance.Healthy},
		"beside a new set":  {&record.Job{Withheld: 3}, task(ready), serves, None, instance.Healthy},
		"after the switch":  {&record.Job{ServingOnly: 2}, task(ready), serves, None, instance.Healthy},
		"the old set":       {&record.Job{ServingOnly: 3}, task(ready), none, Standby, instance.Healthy},
	} {
		route, got := RouteOf(cmp.Or(c.job, &record.Job{Instances: 1}), absent, c.task), none
		switch {
		case route.Serves():
			got = serves
		case route.CountsAsReady():
			got = counts
		case route.IsEndpoint:
			got = endpoint
		}
		require.Equal(t, c.route, got, name)
		require.Equal(t, c.blocker, BlockerOf(c.task, route), name)
		health, _ := HealthOf(c.task, route, Timing{Now: 10, Deadline: 60_000})
		require.Equal(t, c.health, health, name)
	}
	require.Zero(t, RouteOf(nil, absent, task(ready, failed, on("gone"))))
}

func TestInstanceOf_ChoosesTheTaskThatIsClosestToServing(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		job   *record.Job
		tasks []*record.Task
		want  int
	}{
		"the one that serves":      {nil, []*record.Task{task(ready), task()}, 0},
		"the newer of two":         {nil, []*record.Task{task(ready), task(ready)}, 1},
		"the confirmed one":        {nil, []*record.Task{task(ready), task(ready, on("gone"))}, 0},
		"the one that has served":  {nil, []*record.Task{task(unready), task()}, 0},
		"the one that stays":       {nil, []*record.Task{task(queued), task(ready, stopped)}, 0},
		"the one that is live":     {nil, []*record.Task{task(stopped), task(failed)}, 0},
		"the set that has traffic": {&record.Job{Withheld: 2}, []*record.Task{task(old, queued), task(ready)}, 0},
	} {
		require.Same(t, c.tasks[c.want], InstanceOf(c.job, absent, 0, c.tasks).Task, name)
	}
	require.Equal(t, NoTask, InstanceOf(nil, nil, 0, []*record.Task{task(failed)}).Blocker())
}

// cluster has one job.
type cluster struct {
	history
	tasks []*record.Task
}

func (c cluster) AbsentAgents() AbsentAgents { return absent }

func (c cluster) JobTasks(_, _ string, yield func(*record.Task) bool) {
	for _, t := range slices.Backward(c.tasks) { // IDs are in no useful order after a restore
		if !yield(t) {
			return
		}
	}
}

func describe(instances uint32, tasks ...*record.Task) *Description {
	for i, t := range tasks {
		t.Attempt = uint32(i + 1)
	}
	deploys := history{deploy(1, 1, succeeded), deploy(2, 2, succeeded), deploy(3, 2, inProgress)}
	return Describe(cluster{deploys, tasks}, &record.Job{Instances: instances, Deploy: 3, Stable: 2})
}

func TestDescribe_CountsInstancesAndNotTasks(t *testing.T) {
	t.Parallel()
	surplus := task(ready, at(4))
	d := describe(4, task(ready, old), task(ready), task(ready), task(at(1), after(3)), task(at(3), ready), surplus)
	var blockers []Blocker
	for _, in := range d.Instances() {
		blockers = append(blockers, in.Blocker())
	}
	require.Equal(t, []Blocker{None, CrashLoop, NoTask, None}, blockers)
	require.Equal(t, map[uint32]int{1: 1, d.Version(3): 2}, d.CountReadyByVersion())
	require.True(t, d.Route(surplus).IsSurplus)
	require.True(t, d.Route(surplus).Serves())
}

func TestDescribe_FollowsAnInstanceToAnotherVersion(t *testing.T) {
	t.Parallel()
	serving, crashed, retry := task(ready, old), task(failed), task(queued, after(1))
	d := describe(1, serving, crashed, retry)
	in := d.Instance(0)
	require.Same(t, serving, in.Task)
	require.Equal(t, Backoff, d.OnVersion(in, 2).Blocker())
	next, previous := d.Move(in, 2)
	require.Same(t, retry, next)
	require.Same(t, serving, previous)
	next, _ = d.Move(in, 1)
	require.Same(t, serving, next, "a rollback")
	require.Nil(t, d.Successor(serving), "it has another version")
	require.Same(t, retry, d.Successor(crashed))
}

func TestAbsentAgents_AreStoredCompactly(t *testing.T) {
	t.Parallel()
	all := AbsentAgents{"plain": {Disconnected, 1}, "other-S1": {Recovered, 2}}
	for i := range 1000 {
		all[fmt.Sprintf("0b7c5bd2-6a3f-4d52-9d0e-5f1f4b0c7a11-S%d", i)] = Absence{Recovered, 2}
	}
	stored := all.Records()
	require.Len(t, stored, 3)
	require.Equal(t, all, AbsentAgentsOf(&record.Cluster{AbsentAgents: stored}))
}
