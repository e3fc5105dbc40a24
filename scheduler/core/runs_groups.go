package core

import (
	"cmp"
	"container/list"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core/rungroup"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A run group's record changes in the step that accepts or ends one of its runs, so its result depends neither on the
// retention of runs nor on a history. It also outlives its job, so that a client that waits for it sees the end.

// Limits of the groups that are kept after their last run has ended. Beyond them, only a history has a group.
const (
	runGroupTTL       = 30 * 24 * 60 * 60 * 1000 // ms
	maxEndedRunGroups = 50_000
	maxUnrepairedRuns = 200_000
	// minRunGroupTTL leaves waiting clients the time to see the end, whatever the other limits say, in ms.
	minRunGroupTTL = 60_000
	// maxListedRuns is how many unrepaired runs are listed in all groups together. Further ones are only counted.
	maxListedRuns = 2 * maxUnrepairedRuns
)

// MaxRevivedRuns is how many unrepaired runs a group lists when a rerun brings it back from a history.
const MaxRevivedRuns = 5000

type runGroupID struct{ job, name string }

// runGroup is the runs of a job that have the same group.
type runGroup struct {
	entry[*record.RunGroup]
	unrepaired map[string]*record.UnrepairedRun // by ID
	ended      *list.Element                    // in runGroups.ended; nil while it has unfinished runs
	dropping   []string                         // unrepaired runs that pruneRunGroups has yet to unlist
}

// runGroups has the run groups of all jobs.
type runGroups struct {
	byID   map[runGroupID]*runGroup
	ended  list.List // of *runGroup, in the order in which they ended
	listed int       // unrepaired runs in all groups
}

// find returns a group, or nil if it has no record.
func (gs *runGroups) find(job, name string) *runGroup { return gs.byID[runGroupID{job, name}] }

// of returns the group in which a run counts, or nil.
func (gs *runGroups) of(r *record.Run) *runGroup {
	if r.Group == "" {
		return nil
	}
	return gs.find(r.Job, r.Group)
}

func (gs *runGroups) add(rec *record.RunGroup) *runGroup {
	if gs.byID == nil {
		gs.byID = map[runGroupID]*runGroup{}
	}
	g := &runGroup{entry: entryOf(rec)}
	gs.byID[runGroupID{rec.Job, rec.Name}] = g
	gs.reindex(g)
	return g
}

// reindex keeps a group in the list of ended ones exactly while it has no unfinished run.
func (gs *runGroups) reindex(g *runGroup) {
	hasEnded := g.rec.Unfinished() == 0
	switch {
	case hasEnded && g.ended == nil:
		g.ended = gs.ended.PushBack(g)
	case !hasEnded && g.ended != nil:
		gs.ended.Remove(g.ended)
		g.ended, g.dropping = nil, nil
	}
}

func (gs *runGroups) list(g *runGroup, u *record.UnrepairedRun) {
	if g.unrepaired == nil {
		g.unrepaired = map[string]*record.UnrepairedRun{}
	}
	g.unrepaired[u.Id] = u
	gs.listed++
}

// record returns the record of a group, which may be nil.
func (g *runGroup) record() *record.RunGroup {
	if g == nil {
		return nil
	}
	return g.rec
}

// lists reports whether a group lists a run as unrepaired.
func (g *runGroup) lists(id string) bool { return g.unrepaired[id] != nil }

// hasUnlisted reports whether a group counts unrepaired runs whose IDs it does not know.
func (g *runGroup) hasUnlisted() bool { return g.rec.Unsuccessful() > len(g.unrepaired) }

// counts reports whether an ended run that has no rerun counts in a group.
func (g *runGroup) counts(r *record.Run) bool {
	isMember := r.Group == g.rec.Name && r.CreatedAt >= g.rec.CreatedAt // or else of an earlier group of that name
	needsNoListing := r.State == runSucceeded || g.hasUnlisted()
	countsUnlisted := isMember && needsNoListing
	return g.lists(r.Id) || countsUnlisted
}

func (s *state) editRunGroup(g *runGroup) *record.RunGroup {
	return change(&s.ledger, &g.entry, proto.CloneOf, func(rec *record.RunGroup) string {
		return record.RunGroupKey(rec.Job, rec.Name)
	})
}

func (s *state) createRunGroup(rec *record.RunGroup) *runGroup {
	g := s.runGroups.add(rec)
	create(&s.ledger, &g.entry, record.RunGroupKey(rec.Job, rec.Name))
	return g
}

func (s *state) listUnrepaired(g *runGroup, u *record.UnrepairedRun) {
	if s.runGroups.listed < maxListedRuns {
		s.runGroups.list(g, u)
		s.put(record.UnrepairedKey(u.Job, u.Group, u.Id), u)
	}
}

func (s *state) unlistUnrepaired(g *runGroup, id string) {
	delete(g.unrepaired, id)
	s.runGroups.listed--
	s.delete(record.UnrepairedKey(g.rec.Job, g.rec.Name, id))
}

// reviveGroups restores the records of groups that only a history had, unless they have one by now.
func (rn *runs) reviveGroups(archived []rungroup.Group) {
	for _, a := range archived {
		if rn.runGroups.find(a.Job, a.Name) != nil {
			continue
		}
		g := rn.createRunGroup(proto.CloneOf(a.RunGroup))
		for _, u := range a.Unrepaired {
			rn.listUnrepaired(g, u)
		}
	}
}

// joinGroup counts an accepted run in its group, instead of the one that it replaces.
func (rn *runs) joinGroup(j *job, n NewRun) {
	if n.Group == "" {
		return
	}
	g := rn.runGroups.find(j.rec.Key, n.Group)
	if g == nil {
		g = rn.createRunGroup(&record.RunGroup{Job: j.rec.Key, Name: n.Group, CreatedAt: rn.now})
	}
	rec := rn.editRunGroup(g)
	switch {
	case g.lists(n.RerunOf):
		rungroup.Withdraw(rec, g.unrepaired[n.RerunOf].State)
		rn.unlistUnrepaired(g, n.RerunOf)
	case n.Replaces != nil && g.counts(n.Replaces):
		rungroup.Withdraw(rec, n.Replaces.State)
	}
	rec.Total++
	rn.runGroups.reindex(g)
}

// countInGroup counts a run that has just ended in its group.
func (s *state) countInGroup(r *record.Run) {
	g := s.runGroups.of(r)
	if g == nil {
		return
	}
	if u := rungroup.End(s.editRunGroup(g), r); u != nil {
		s.listUnrepaired(g, u)
	}
	s.runGroups.reindex(g)
}

// pruneRunGroups drops the oldest ended groups beyond the limits, as far as the step's budget allows. A group lists
// fewer and fewer runs before it goes, and keeps its counts until then.
func (rt *retention) pruneRunGroups() {
	gs := &rt.runGroups
	limit := rt.costs.spent.plus(pruneBudget)
	for gs.ended.Len() > 0 && rt.costs.spent.below(limit) {
		g := gs.ended.Front().Value.(*runGroup)
		isBeingDropped := g.dropping != nil
		if !isBeingDropped && !rt.isDue(g) {
			return
		}
		if !isBeingDropped {
			g.dropping = slices.Sorted(maps.Keys(g.unrepaired))
			rt.charge(len(g.dropping))
		}
		if len(g.dropping) > 0 {
			rt.unlistUnrepaired(g, g.dropping[0])
			g.dropping = g.dropping[1:]
			continue
		}
		rt.editRunGroup(g)
		g.gone = true
		gs.ended.Remove(g.ended)
		delete(gs.byID, runGroupID{g.rec.Job, g.rec.Name})
	}
}

// isDue reports whether the group that ended first should be dropped.
func (rt *retention) isDue(g *runGroup) bool {
	age := rt.now - g.rec.EndedAt
	isExpired := age > runGroupTTL && rt.now >= rt.noExpiryUntil
	isOverLimit := rt.runGroups.ended.Len() > maxEndedRunGroups || rt.runGroups.listed > maxUnrepairedRuns
	return isExpired || isOverLimit && age > minRunGroupTTL
}

func (l *loader) linkRunGroups() {
	gs := &l.core.runGroups
	slices.SortFunc(l.runGroups, func(a, b *record.RunGroup) int {
		return cmp.Or(cmp.Compare(a.EndedAt, b.EndedAt), cmp.Compare(a.Job, b.Job), cmp.Compare(a.Name, b.Name))
	})
	for _, rec := range l.runGroups {
		gs.add(rec)
	}
	for _, u := range l.unrepaired {
		if g := gs.find(u.Job, u.Group); g != nil {
			gs.list(g, u)
		}
	}
}
