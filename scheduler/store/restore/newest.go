package restore

import (
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/continuity"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
)

// witnesses may know that a cluster has got further than a state.
type witnesses struct {
	seen  []api.SeenEntry // in histories and memories
	mesos *MesosView      // may be nil
}

// isNewest reports whether a state that continues a backup knows all that has happened since.
func isNewest(s, backup *contents.State, w witnesses) bool {
	return knowsWhatFollowed(s, backup) && !w.haveSeenMore(s) && !w.haveNewerTask(s)
}

// knowsWhatFollowed is false for a mere copy of the backup, and if a restore since then has left a gap.
func knowsWhatFollowed(s, backup *contents.State) bool {
	if s.Cluster().GetIncarnation() == backup.Cluster().GetIncarnation() {
		return s.Index > backup.Index
	}
	for _, r := range slices.Backward(s.Cluster().GetRestores()) {
		if !r.KeptNewest || r.Incarnation == backup.Cluster().GetIncarnation() {
			return r.KeptNewest
		}
	}
	return false
}

// haveSeenMore reports whether an entry is missing from a state, or is of an incarnation that it does not know.
func (w witnesses) haveSeenMore(s *contents.State) bool {
	j, known := journalOf(s), Incarnations(s, nil)
	return slices.ContainsFunc(w.seen, func(e api.SeenEntry) bool {
		return j.Lacks(e) || e.Incarnation != "" && !known[e.Incarnation]
	})
}

// haveNewerTask reports whether Mesos knows a task that was created after a state.
func (w witnesses) haveNewerTask(s *contents.State) bool {
	if w.mesos == nil {
		return false
	}
	c := s.Cluster()
	for id := range w.mesos.Ended {
		number, isOwn := strings.CutPrefix(id, c.GetIncarnation()+"-")
		if sequence, err := strconv.ParseUint(number, 36, 64); isOwn && err == nil && sequence > c.GetSequenceThrough() {
			return true
		}
	}
	return slices.ContainsFunc(w.mesos.Tasks, func(t MesosTask) bool {
		return strings.HasPrefix(t.ID, c.GetIncarnation()+"-") && s.Get(record.TaskKey(t.ID)) == nil
	})
}

func journalOf(s *contents.State) continuity.Journal {
	return continuity.Journal{Incarnation: s.Cluster().GetIncarnation(), Index: s.Index,
		Leaderships: recordOf[*record.Leaderships](s, record.KeyLeaderships)}
}
