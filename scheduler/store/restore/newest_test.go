package restore

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func (w *world) at(index uint64) *world {
	w = w.clone()
	w.Index = index
	return w
}

func TestKeep_SettlesVolumesOnlyFromTheNewestState(t *testing.T) {
	t.Parallel()
	backup := newBusyWorld(t).at(13)
	later, diverged := backup.at(20), backup.at(20)
	diverged.put(record.KeyLeaderships,
		&record.Leaderships{Incarnation: "abcd", Latest: []*record.Leadership{{Id: "other", Index: 10}}})
	restored := func(replaced *world) *world {
		k, err := keep(backup.State, replaced.State, core.Restoration{Incarnation: "efgh", Index: 13}, witnesses{})
		require.NoError(t, err)
		next, _, err := Begin(k.state, k.Restoration)
		require.NoError(t, err)
		return &world{t, next}
	}
	history := func(incarnation string, index uint64) witnesses {
		return witnesses{seen: []api.SeenEntry{{In: api.SeenInHistory, Incarnation: incarnation, Index: index}}}
	}
	running := func(id string) witnesses { return witnesses{mesos: &MesosView{Tasks: []MesosTask{{ID: id}}}} }
	for name, c := range map[string]struct {
		replaced  *world
		witnesses witnesses
		isSettled bool
	}{
		"the history agrees":           {later, history("abcd", 20), true},
		"Mesos agrees":                 {later, running("abcd-000002"), true},
		"restored with the journal":    {restored(later), history("abcd", 20), true},
		"as old as the backup":         {backup, witnesses{}, false},
		"continued from an older copy": {diverged, witnesses{}, false},
		"the history is ahead":         {later, history("abcd", 21), false},
		"the history has a successor":  {later, history("wxyz", 1), false},
		"Mesos runs a newer task":      {later, running("abcd-000003"), false},
		"restored without the journal": {restored(backup.at(1)), witnesses{}, false},
	} {
		k, err := keep(backup.State, c.replaced.State, core.Restoration{Incarnation: "next"}, c.witnesses)
		require.NoError(t, err)
		v := recordOf[*record.Volume](k.state, record.VolumeKey(dbJob, "v1"))
		require.Equal(t, c.isSettled, v.ChosenIn == "next", name)
	}
}

func TestAccept_SaysWhatItKeepsAndMayLose(t *testing.T) {
	t.Parallel()
	journal := newBusyWorld(t).at(13)
	memory := journal.at(20)
	memory.put(record.TokenKey("t1"), &record.Token{Id: "t1", RevokedAt: 1})
	accept := func(memory *world, newest uint64) (kept, warnings string) {
		_, result, err := Accept(Acceptance{Journal: journal.State, Memory: memory.State, At: 5,
			Seen: []api.SeenEntry{{In: api.SeenInMemory, Incarnation: "abcd", Index: newest}}})
		require.NoError(t, err)
		return strings.Join(result.Kept, "\n"), strings.Join(result.Warnings, "\n")
	}
	kept, warnings := accept(memory, 20)
	require.Contains(t, kept, "revocations of tokens: t1")
	require.Empty(t, warnings)

	kept, warnings = accept(memory, 21)
	require.Contains(t, kept, "revocations of tokens: t1", "a peer knows more, but this has happened")
	require.Contains(t, warnings, "may run again")

	_, warnings = accept(journal, 21)
	require.Contains(t, warnings, "may run again")
}
