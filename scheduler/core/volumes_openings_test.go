package core

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// attachedFirst returns what the last task has been told about the first volume.
func (c *storageCluster) attachedFirst() api.AttachedVolume {
	return c.inUse[c.volumes()[0].Id].Volumes[0]
}

func (c *storageCluster) mayFollow(last api.VolumeOpening) bool {
	a := c.attachedFirst()
	return a.Known.Allows(a.Opening.Digest, last)
}

func (c *storageCluster) refuseFirst(last api.VolumeOpening) {
	v := c.volumes()[0]
	c.end(c.agent(v.Agent), v.Task, MesosFailed)
	*c.waiting[0].(Update).Report = api.Report{Phase: api.PhaseEnd,
		UnknownOpenings: map[string]api.VolumeOpening{v.Id: last}}
	c.play()
}

func TestVolumes_TasksMayFollowEachOpeningThatWasLaunched(t *testing.T) {
	c := withDatabase(t, 1)
	first := c.attachedFirst().Opening
	c.fails = func(deploy uint32) bool { return deploy > 1 }
	c.must(c.database(1, 2, dataVolume))
	second := c.attachedFirst().Opening
	require.NotEqual(t, first.Digest, second.Digest)
	c.failOver()
	c.fails = func(uint32) bool { return false }
	c.must(RollBack{Job: database})
	c.run(60)
	require.Equal(t, first.Digest, c.attachedFirst().Opening.Digest)
	require.Subset(t, c.attachedFirst().Known.Launched, []api.VolumeOpening{first, second})
}

func TestVolumes_RememberALimitedNumberOfOpenings(t *testing.T) {
	c := withDatabase(t, 1)
	for range maxLaunchedOpenings + 1 {
		c.must(Bounce{Job: database})
	}
	require.Len(t, c.volumes()[0].Openings.Launched, maxLaunchedOpenings)
	c.must(c.database(1, 2, dataVolume))
	require.True(t, c.mayFollow(api.VolumeOpening{Digest: c.attachedFirst().Known.Started, Deploy: 1}))
}

func TestVolumes_AnUnknownOpeningWaitsForAUser(t *testing.T) {
	c := withDatabase(t, 1)
	id, unknown := c.volumes()[0].Id, api.VolumeOpening{Digest: "0123456789abcdef", Deploy: 7}
	c.refuseFirst(unknown)
	c.failOver()
	c.run(60)
	c.requireVolumes("0 data ready 10GiB 1.01 CPUs")
	require.Contains(t, c.pendingReason(), "deploy 7")
	require.Contains(t, c.volumes()[0].Trouble(), "perigee volume accept "+id)

	c.must(PauseJob{Job: database})
	c.must(c.execOnFirst(1))
	require.Zero(t, c.attachedFirst().Opening)
	c.endOnFirst(MesosFinished)
	c.must(ResumeJob{Job: database})
	require.Empty(t, c.ready(database))

	c.must(AcceptVolume{ID: id})
	c.requireVolumes(firstInUse)
	require.True(t, c.mayFollow(unknown))
	require.Empty(t, c.volumes()[0].Trouble())
}

func TestVolumes_TheSpecOfAnUnknownOpeningStartsAtOnce(t *testing.T) {
	c := withDatabase(t, 1)
	c.must(c.database(1, 2, dataVolume))
	newer := api.VolumeOpening{Digest: c.attachedFirst().Opening.Digest, Deploy: 7}
	c.must(c.database(1, 1, dataVolume))
	c.refuseFirst(newer)
	c.run(1)
	c.submit(c.database(1, 2, dataVolume))
	c.run(5)
	c.requireVolumes("0 data ready 10GiB 2.01 CPUs in use")
	require.Empty(t, c.volumes()[0].Trouble())
}

// upgradeFromEarlierRelease fails over from a release that records neither openings nor choices.
func (c *storageCluster) upgradeFromEarlierRelease() {
	for key, m := range c.records {
		if v, ok := m.(*record.Volume); ok {
			v = proto.CloneOf(v)
			v.Openings, v.ChosenIn = nil, ""
			c.records[key] = v
		}
	}
	c.failOver()
}

var staleOpening = api.VolumeOpening{Digest: "0123456789abcdef", Deploy: 7}

func TestVolumes_AnyOpeningMayBeStaleAfterATaskOfAnEarlierRelease(t *testing.T) {
	c := withDatabase(t, 1)
	require.False(t, c.mayFollow(staleOpening))
	c.upgradeFromEarlierRelease()
	c.must(Bounce{Job: database})
	require.True(t, c.mayFollow(staleOpening))
	c.must(Bounce{Job: database})
	require.False(t, c.mayFollow(staleOpening), "the last task has recorded its opening")

	c.must(PauseJob{Job: database})
	c.upgradeFromEarlierRelease()
	c.must(c.execOnFirst(1))
	c.endOnFirst(MesosFinished)
	c.failOver()
	c.must(ResumeJob{Job: database})
	require.True(t, c.mayFollow(staleOpening), "a command records nothing")
}

func TestRestore_NoOpeningPassesForStale(t *testing.T) {
	c := newRestoredCluster(t)
	c.must(c.database(1, 1, dataVolume))
	c.must(PauseJob{Job: database})
	c.upgradeFromEarlierRelease()
	c.backup = maps.Clone(c.records)
	c.restoreBackup(false)
	c.run(330)
	c.must(c.execOnFirst(1))
	c.endOnFirst(MesosFinished)
	c.must(ResumeJob{Job: database})
	require.False(t, c.mayFollow(staleOpening))
}

func TestRestore_ALaunchOfAnEarlierReleaseSettlesItsVolume(t *testing.T) {
	c := newRestoredCluster(t)
	c.must(c.database(1, 1, dataVolume))
	c.must(AbandonVolume{ID: c.volumes()[0].Id})
	c.backup = maps.Clone(c.records)
	c.restoreBackup(false)
	c.run(330)
	c.must(Bounce{Job: database})
	c.must(PauseJob{Job: database})
	c.upgradeFromEarlierRelease()
	c.must(ResumeJob{Job: database})
	c.requireVolumes("0 data orphaned 10GiB", firstInUse)
}
