package core

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// replaceByClone takes the agent of the first volume away, and lets a clone of it register.
func (c *storageCluster) replaceByClone() (original, clone *clusterAgent) {
	original, clone = c.agent(c.volumes()[0].Agent), c.agent("a0")
	if original == clone {
		clone = c.agent("a1")
	}
	original.up = false
	c.reoffer(original)
	c.reserved[clone] = slices.Clone(c.reserved[original])
	c.setUp(clone, true)
	return original, clone
}

func TestVolumes_ACloneThatArrivesAloneWaitsForAChoice(t *testing.T) {
	c := withDatabase(t, 1)
	id := c.volumes()[0].Id
	original, clone := c.replaceByClone()
	c.failOver()
	c.run(20)
	require.Empty(t, clone.tasks)
	require.Contains(t, c.volumes()[0].Trouble(), "perigee volume reattach "+id+" --host "+clone.name)
	c.setUp(original, true)
	require.Empty(t, c.volumes()[0].Trouble())

	c.setUp(original, false)
	require.Contains(t, c.try(ReattachVolume{ID: id, Host: "elsewhere"}), "choose one machine")
	c.must(ReattachVolume{ID: id})
	require.Len(t, clone.tasks, 1)
	c.setUp(original, true)
	require.Equal(t, clone.name, c.volumes()[0].Agent)
	require.Empty(t, c.volumes()[0].Trouble())
}

func TestVolumes_ACloneWithTheIDOfItsAgentWaitsForAChoice(t *testing.T) {
	c := withDatabase(t, 1)
	v := c.volumes()[0]
	a := c.agent(v.Agent)
	c.must(PauseJob{Job: database})
	c.hosts[a] = "clone"
	c.reoffer(a)
	c.submit(ResumeJob{Job: database}) // before the next list
	c.run(20)
	require.Empty(t, a.tasks)
	require.Equal(t, api.VolumeUnreachable, c.volumes()[0].Status())
	c.must(ReattachVolume{ID: v.Id, Host: "clone"})
	require.Len(t, a.tasks, 1)
}

func TestAddress_IsSameMachine(t *testing.T) {
	t.Parallel()
	own := address{"db1", "http://10.0.0.1:5051"}
	require.True(t, own.isSameMachine(address{"db1", "https://10.0.0.1:6061"}))
	require.False(t, own.isSameMachine(address{"db1", "http://10.0.0.2:5051"}))
	require.False(t, own.isSameMachine(address{"db2", "http://10.0.0.1:5051"}))
}

func TestRestore_AVolumeOnTwoMachinesWaitsForAChoice(t *testing.T) {
	c := newRestoredCluster(t)
	c.backup = maps.Clone(c.records)
	c.must(c.database(1, 1, dataVolume))
	c.must(PauseJob{Job: database})
	id := c.volumes()[0].Id
	original, clone := c.replaceByClone()
	c.setUp(original, true)
	c.restoreBackup(false)
	c.must(c.database(1, 1, dataVolume))
	c.run(330)
	require.Contains(t, c.pendingReason(), "one is a clone")
	require.Contains(t, c.try(ReattachVolume{ID: id}), "choose one machine")

	c.setUp(original, false)
	require.Empty(t, clone.tasks, "the machine that has left may be the original")
	require.Contains(t, c.try(ReattachVolume{ID: id, Host: original.name}), "wait for it")
	c.setUp(original, true)
	c.must(ReattachVolume{ID: id, Host: original.name})
	require.Len(t, original.tasks, 1)
}

func TestRestore_TwoVolumesOfAnInstanceWaitForAChoice(t *testing.T) {
	for name, choice := range map[string]int{"the abandoned one": 0, "the attached one": 1} {
		t.Run(name, func(t *testing.T) {
			c := reattachAfterBackup(t, true)
			c.must(PauseJob{Job: database})
			c.launched = nil // the master has failed over
			c.restoreBackup(false)
			c.waiting = append(c.waiting, Update{Task: c.volumes()[1].Task, State: MesosGone, Source: SourceMaster})
			c.run(330)
			c.failOver()
			c.run(20)
			require.Empty(t, c.launched)
			require.Contains(t, c.pendingReason(), "`perigee volume reattach "+c.volumes()[0].Id+"`")

			chosen := c.volumes()[choice].Id
			c.must(ReattachVolume{ID: chosen})
			require.Len(t, c.launched, 1)
			require.Equal(t, chosen, c.launched[0].Volume)
			require.Empty(t, c.volumes()[0].Trouble()+c.volumes()[1].Trouble())
		})
	}
}

func TestRestore_ARunningTaskSettlesItsVolume(t *testing.T) {
	c := newRestoredCluster(t)
	c.must(c.database(1, 1, dataVolume))
	c.must(AbandonVolume{ID: c.volumes()[0].Id})
	c.backup = maps.Clone(c.records)
	c.restoreBackup(false)
	c.run(330)
	c.must(PauseJob{Job: database})
	c.failOver()
	c.must(ResumeJob{Job: database})
	c.requireVolumes("0 data orphaned 10GiB", firstInUse)
}
