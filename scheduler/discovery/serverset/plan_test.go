package serverset

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// oneTask is the view of a job with one deploy and one reachable task.
type oneTask struct {
	View
	deploy *record.Deploy
	task   *record.Task
}

func (v oneTask) Job(key string) *record.Job                   { return &record.Job{Key: key, Deploy: 1} }
func (v oneTask) Deploy(string, uint32) *record.Deploy         { return v.deploy }
func (v oneTask) Reachable(*record.Job) ([]*record.Task, bool) { return []*record.Task{v.task}, false }

// Core emits no event if a task that has yet to become ready fails its readiness check, or passes it again.
func TestPlan_WatchesAMemberUntilItIsReady(t *testing.T) {
	t.Parallel()
	const job = "web/prod/shop"
	spec, err := (&api.Spec{Job: job, Kind: api.KindService, Ports: []string{"http"},
		Announce: &api.Announce{ServerSet: "zk://zk1/shop"}}).Canonical()
	require.NoError(t, err)
	p := &planner{owner: func(string) string { return "" }, locator: new(locator), specs: map[string]*announceSpec{}}
	for _, isReady := range []bool{false, true} {
		task := &record.Task{Ready: isReady, Proven: !isReady, Ports: []uint32{31000}}
		plan := p.plan(oneTask{deploy: &record.Deploy{Number: 1, Spec: spec}, task: task}, job, nil)
		require.Len(t, plan.claims[0].members, 1)
		require.Equal(t, !isReady, plan.watchTasks)
	}
}

// canary is the view of a job that deploys its second spec. Its only task is not reachable yet.
type canary struct {
	View
	specs [2][]byte
}

func (v canary) Job(key string) *record.Job                   { return &record.Job{Key: key, Stable: 1, Deploy: 2} }
func (v canary) Reachable(*record.Job) ([]*record.Task, bool) { return nil, true }

func (v canary) Deploy(_ string, number uint32) *record.Deploy {
	spec := v.specs[number-1]
	return &record.Deploy{Number: number, Spec: spec, Digest: string(spec)}
}

// A task passes ready.after without an event, and may be one of the stable version.
func TestPlan_WatchesStartingTasksIfEitherVersionIsAnnounced(t *testing.T) {
	t.Parallel()
	const job = "web/prod/shop"
	specWith := func(isAnnounced bool) []byte {
		return specAt(t, job, map[bool]string{true: "zk://zk1/shop"}[isAnnounced])
	}
	p := &planner{locator: new(locator), specs: map[string]*announceSpec{}}
	isWatched := func(stable, current bool) bool {
		return p.plan(canary{specs: [2][]byte{specWith(stable), specWith(current)}}, job, nil).watchTasks
	}
	require.True(t, isWatched(true, false))
	require.True(t, isWatched(false, true))
	require.False(t, isWatched(false, false))
}

// returning is a job whose deploy 2 is being undone, and still has a task.
type returning struct{ canary }

func (returning) Job(key string) *record.Job {
	return &record.Job{Key: key, Stable: 1, Deploy: 1, LastDeploy: 2}
}

func (returning) Reachable(*record.Job) ([]*record.Task, bool) {
	return []*record.Task{{Deploy: 2, Ready: true, Ports: []uint32{31000}}}, true
}

func (v returning) Deploys(job string, yield func(*record.Deploy) bool) {
	_ = yield(v.Deploy(job, 1)) && yield(v.Deploy(job, 2))
}

func TestPlan_ANewLeaderAnnouncesTheVersionThatARollbackHasYetToReplace(t *testing.T) {
	t.Parallel()
	const job = "web/prod/shop"
	p := &planner{owner: func(string) string { return "" }, locator: new(locator), specs: map[string]*announceSpec{}}
	plan := p.plan(returning{canary{specs: [2][]byte{specAt(t, job, ""), specAt(t, job, "zk://zk1/shop")}}}, job, nil)
	require.Len(t, plan.claims, 1)
	require.Len(t, plan.claims[0].members, 1)
	require.True(t, plan.watchTasks)
}

// specAt returns the spec of a service with a ServerSet, or without one for "".
func specAt(t *testing.T, job, serverSet string) []byte {
	s := api.Spec{Job: job, Kind: api.KindService, Ports: []string{"http"}}
	if serverSet != "" {
		s.Announce = &api.Announce{ServerSet: serverSet}
	}
	spec, err := s.Canonical()
	require.NoError(t, err)
	return spec
}

// switching is the view of a blue-green deploy that switches from its first spec to its second.
type switching struct{ canary }

func (v switching) Job(key string) *record.Job {
	return &record.Job{Key: key, Stable: 1, Deploy: 2, Withheld: 2, Switching: 2}
}

func (v switching) Deploy(job string, number uint32) *record.Deploy {
	d := v.canary.Deploy(job, number)
	d.Generation = number
	return d
}

func (v switching) Reachable(*record.Job) (all []*record.Task, _ bool) {
	for deploy := range uint32(2) {
		all = append(all, &record.Task{Deploy: deploy + 1, Ready: true, Ports: []uint32{31000}})
	}
	return all, false
}

func TestPlan_KeepsTheOldSetOfASwitchOnlyInAnotherServerSet(t *testing.T) {
	t.Parallel()
	const job = "web/prod/shop"
	for next, want := range map[string]map[string][]uint32{
		"zk://zk1/shop":  {"/shop": {2}},
		"zk://zk1/store": {"/shop": {1}, "/store": {2}},
	} {
		p := &planner{owner: func(string) string { return "" }, locator: new(locator), specs: map[string]*announceSpec{}}
		plan := p.plan(switching{canary{specs: [2][]byte{specAt(t, job, "zk://zk1/shop"), specAt(t, job, next)}}}, job, nil)
		got := map[string][]uint32{}
		for _, c := range plan.claims {
			for _, m := range c.members {
				got[c.loc.path] = append(got[c.loc.path], m.task.Deploy)
			}
		}
		require.Equal(t, want, got)
		require.EqualValues(t, 2, plan.claims[0].waiting)
	}
}
