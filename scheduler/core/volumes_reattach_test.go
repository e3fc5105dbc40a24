package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

const (
	onePerHost = `"limits":{"host":1}`
	onFirstTwo = `"constraints":["host in (a0, a1)"]`
	twoOfThem  = `"instances":2`
)

func TestVolumeReturn_WaitsWhileApartForbidsIt(t *testing.T) {
	t.Parallel()
	for name, rules := range map[string][2]string{
		"apart":    {`"apart":{"` + replica + `":"host"}`, `"instances":1`},
		"repelled": {`"instances":1`, `"apart":{"` + database + `":"host"}`},
	} {
		t.Run(name, func(t *testing.T) {
			c := parallelCluster(t, 1)
			c.must(c.service(database, 1, withData, onFirst, rules[0]))
			c.must(ScaleJob{Job: database})
			c.must(c.service(replica, 1, onFirst, rules[1]))
			c.must(ScaleJob{Job: database, Instances: 1})
			c.failOver()
			c.run(20)
			c.requireVolumes("0 data orphaned 10GiB")
			require.Contains(t, c.pendingReason(), "on a0 it would break `apart`")
			require.Contains(t, c.pendingReason(), "perigee volume abandon "+c.volumes()[0].Id)
			c.must(RemoveJob{Job: replica})
			c.run(5)
			c.requireVolumes(firstInUse)
		})
	}
}

func TestVolumeReturn_RespectsLimitsUntilTheVolumesAreAbandoned(t *testing.T) {
	c, both := parallelCluster(t, 1), `"volumes":[`+dataVolume+`,{"name":"log","path":"log","size":"1GiB"}]`
	c.must(c.service(database, 1, both, onFirst, twoOfThem))
	c.must(RemoveJob{Job: database})
	c.must(c.service(database, 1, both, onePerHost, twoOfThem))
	require.Len(t, c.ready(database), 1)
	require.Contains(t, c.pendingReason(), "on a0 it would break `limits` (at most 1 per host)")
	refused := c.core.storage.byJob[database].attached(1)[0].rec
	require.Equal(t, api.VolumeOrphaned, refused.Status())
	c.must(AbandonVolume{ID: refused.Id})
	require.Len(t, c.ready(database), 2)
	require.NotEqual(t, "a0", c.ready(database)[1].Host)
	require.NotContains(t, c.sent, Destroy)
}

func TestVolumeReturn_IsNotKeptByTheTaskThatItReplaces(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(database, 1, withData, onFirst, onePerHost))
	c.must(RemoveJob{Job: database})
	c.must(c.service(database, 1, onFirst, onePerHost))
	c.must(c.service(database, 1, withData, onFirst, onePerHost))
	c.run(20)
	c.requireVolumes(firstInUse)
}

func TestVolumeReturn_IsCheckedInARollback(t *testing.T) {
	c, apart := parallelCluster(t, 1), `"apart":{"`+replica+`":"host"}`
	c.must(c.service(database, 1, withData, onFirst, apart))
	c.must(PauseJob{Job: database})
	c.must(c.service(database, 1, `"constraints":["host = nowhere"]`, `"update":{"deadline":"1m"}`))
	c.must(ResumeJob{Job: database})
	c.must(c.service(replica, 1, onFirst))
	require.Len(t, c.ready(replica), 1)
	c.run(60)
	require.Empty(t, c.ready(database))
	require.Contains(t, c.pendingReason(), "on a0 it would break `apart`")
	c.must(RemoveJob{Job: replica})
	c.requireVolumes(firstInUse)
}

func TestVolumeReturn_ATrialRefusesTheSameInstance(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(database, 1, withData, onFirst, twoOfThem))
	c.must(RemoveJob{Job: database})
	spec := &api.Spec{Job: database, Kind: api.KindService, Limits: map[string]int{"host": 1},
		Volumes: []api.Volume{{Name: "data", Path: "data", Size: 10 * api.GiB}}}
	trial, err := placement.NewTrial(c.core.Observe().Agents, nil, placement.Amounts{}, spec, placement.Runtime{})
	require.NoError(t, err)
	all := c.volumes()
	for _, v := range all {
		trial.CountReservation(v)
	}
	require.Empty(t, trial.GrowReservation(spec, all[:1], nil, nil))
	require.Contains(t, trial.GrowReservation(spec, all[1:], nil, nil), "would break `limits`")
}

func TestReattachVolume_RespectsLimits(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(database, 1, withData, onFirstTwo, onePerHost))
	old := c.volumes()[0].Id
	c.must(AbandonVolume{ID: old})
	c.must(ScaleJob{Job: database, Instances: 2})
	require.Contains(t, c.try(ReattachVolume{ID: old}), "at most 1 per host")
	c.must(PauseJob{Job: database})
	require.Contains(t, c.try(ReattachVolume{ID: old}), "at most 1 per host")
	c.must(ScaleJob{Job: database, Instances: 1})
	c.must(ReattachVolume{ID: old})
	c.must(ScaleJob{Job: database, Instances: 2})
	c.must(ResumeJob{Job: database})
	require.Len(t, c.ready(database), 1)
}

func TestReattachVolume_NoLongerSaysAbandoned(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(database, 1, withData))
	c.must(ScaleJob{Job: database})
	id := c.volumes()[0].Id
	c.must(AbandonVolume{ID: id})
	_, err := c.core.volumes.reattach(id, "") // without the reconciliation, which a new leader has to put off
	require.Nil(t, err)
	require.Contains(t, c.core.storage.byID[id].rec.Orphaned, "was reattached")
}

func TestVolumeReturn_IsLeftRoomByNewVolumes(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(database, 1, withData, onFirstTwo, onePerHost, twoOfThem))
	c.must(ScaleJob{Job: database, Instances: 1})
	c.must(AbandonVolume{ID: c.volumes()[0].Id})
	c.must(ScaleJob{Job: database, Instances: 2})
	require.Len(t, c.ready(database), 2)
	require.NotEqual(t, c.ready(database)[0].Host, c.ready(database)[1].Host)
}

func TestVolumes_OnAFrozenAgentDeployWithoutAWarning(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(database, 1, withData, onFirst))
	c.must(HoldAgents{Hosts: []string{"a0"}})
	require.Empty(t, c.core.placer.Warnings(c.core.jobByKey[database].target().class.placing))
}
