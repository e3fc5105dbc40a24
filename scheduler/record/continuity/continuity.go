// Package continuity decides whether a journal still has every entry that was once durable in it. It does not if it has
// returned from an older copy of its storage.
//
// An index alone cannot tell, since the older journal may have grown again. Neither can an epoch, which returns to its
// old value too. So every leadership has a random ID, and an entry is identified by its index and that ID.
//
// The package is pure. The engine collects the evidence and acts on the result.
package continuity

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// MaxLeaderships is how many leaderships a journal remembers. Entries from before them are compared by index only.
const MaxLeaderships = 100

// Journal is a journal as of one entry.
type Journal struct {
	Incarnation string // "" if it is empty
	Index       uint64
	Leaderships *record.Leaderships // may be nil
}

// current returns the record of leaderships, or nil if it was restored with the state of another incarnation.
func (j Journal) current() *record.Leaderships {
	if j.Leaderships.GetIncarnation() != j.Incarnation {
		return nil
	}
	return j.Leaderships
}

// FirstIndex returns the index before which entries belong to an earlier incarnation.
func (j Journal) FirstIndex() uint64 { return j.current().GetFirstIndex() }

// WithLeadership returns the record that also has a leadership whose first group ends at an index.
func (j Journal) WithLeadership(id string, index uint64) *record.Leaderships {
	latest := j.current().GetLatest()
	latest = latest[max(len(latest)-MaxLeaderships+1, 0):]
	return &record.Leaderships{
		Incarnation: j.Incarnation, FirstIndex: j.FirstIndex(),
		Latest: append(slices.Clip(latest), &record.Leadership{Id: id, Index: index}),
	}
}

// leadershipAt returns the ID of the last leadership that was recorded up to an index, or "" if none was.
func (j Journal) leadershipAt(index uint64) (id string, isRemembered bool) {
	latest := j.current().GetLatest()
	for _, l := range slices.Backward(latest) {
		if l.Index <= index {
			return l.Id, true
		}
	}
	return "", len(latest) < MaxLeaderships
}

// Last returns the journal's last entry, without saying where it was seen.
func (j Journal) Last() api.SeenEntry {
	id, _ := j.leadershipAt(j.Index)
	return api.SeenEntry{Incarnation: j.Incarnation, Index: j.Index, Leadership: id}
}

// Lacks reports whether an entry is missing. That proves a loss only if the entry was seen before the journal was
// fenced and read: otherwise a later leader may have written it.
func (j Journal) Lacks(seen api.SeenEntry) bool {
	switch {
	case seen.Incarnation == "":
		return false
	case j.Incarnation == "":
		return seen.In == api.SeenInMemory // a history may be left over from the cluster that this one replaces
	case seen.Incarnation != j.Incarnation:
		return false // a restore, or another cluster
	case seen.Index > j.Index:
		return true
	}
	id, isRemembered := j.leadershipAt(seen.Index)
	return isRemembered && id != seen.Leadership
}

// Missing returns the most useful entry that the journal lacks: the newest in a memory, which has the whole state, or
// else the newest in a history.
func (j Journal) Missing(seen []api.SeenEntry) (missing api.SeenEntry, found bool) {
	for _, s := range seen {
		isBetter := s.Index > missing.Index
		if s.In != missing.In {
			isBetter = s.In == api.SeenInMemory
		}
		if j.Lacks(s) && (isBetter || !found) {
			missing, found = s, true
		}
	}
	return missing, found
}
