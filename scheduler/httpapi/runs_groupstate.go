package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// runGroup holds the known runs of a group, by ID.
type runGroup struct {
	job, name string
	runs      map[string]*record.Run
	shared    map[string]*record.SharedParameters // that its runs refer to, by ID
	first     string                              // the lowest ID
	reported  map[string]bool                     // runs whose end a stream has sent
	// Runs that ended and left the live state between two views, with the journal index of the second.
	expired map[string]uint64
	// The IDs of a backfill's runs begin with the times of their intervals.
	isBackfill bool
	archived   bool // runs includes the runs in history
	// All live runs of the job were visited once. Until then, the group may have unfinished runs of any age.
	isScanned bool
}

func newRunGroup(job, name string) *runGroup {
	return &runGroup{job: job, name: name, runs: map[string]*record.Run{}, reported: map[string]bool{},
		shared: map[string]*record.SharedParameters{}, expired: map[string]uint64{}}
}

func (g *runGroup) add(r *record.Run) {
	g.runs[r.Id], g.isBackfill = r, g.isBackfill || r.Instant != 0
	if g.first == "" || r.Id < g.first {
		g.first = r.Id
	}
}

// lowerBound returns an ID before which the group has no runs. IDs begin with a time. It is a minute before the first
// known run, since a scheduler's clock may have been set back.
func (g *runGroup) lowerBound() string {
	at, err := time.Parse("20060102T150405Z", g.first[:min(len(g.first), len("20060102T150405Z"))])
	if err != nil {
		return ""
	}
	return at.Add(-time.Minute).Format("20060102T150405Z")
}

// refresh updates the group's runs from the live state.
func (g *runGroup) refresh(v *engine.View) {
	from := ""
	if g.isScanned && !g.isBackfill {
		from = g.lowerBound()
	}
	v.RunsDescending(g.job, "", func(r *record.Run) bool {
		if r.Group == g.name {
			g.add(r)
			if r.Shared != "" && g.shared[r.Shared] == nil {
				g.shared[r.Shared] = v.Shared(r)
			}
		}
		return r.Id >= from
	})
	g.isScanned = true
	for id, r := range g.runs {
		if !r.State.Terminal() && v.Run(g.job, id) == nil && g.expired[id] == 0 {
			g.expired[id] = v.Index
		}
	}
}

// resolveExpired reads the outcomes of expired runs from history, which may be nil. While history lags or is
// unavailable, they count as unfinished.
func (g *runGroup) resolveExpired(ctx context.Context, v *engine.View, history History) {
	if len(g.expired) == 0 {
		return
	}
	if history == nil {
		for id := range g.expired {
			g.giveUp(v, id)
		}
		return
	}
	through := history.State(ctx).Through
	for id, index := range g.expired {
		switch r, err := history.FindRun(ctx, g.job, id); {
		case err != nil:
			return // the next poll retries
		case r != nil:
			g.runs[id] = r
			delete(g.expired, id)
		case through >= index:
			g.giveUp(v, id)
		}
	}
}

// giveUp handles an expired run whose outcome is recorded nowhere. It is left out, as in a new request for the group,
// unless the removal of its job has cancelled it.
func (g *runGroup) giveUp(v *engine.View, id string) {
	delete(g.expired, id)
	if v.Job(g.job) != nil {
		g.archived = false
		for r := g.runs[id]; r != nil; r = g.runs[r.RerunOf] { // or the runs that it superseded would count again
			delete(g.runs, r.Id)
			delete(g.expired, r.Id)
		}
		return
	}
	r := g.runs[id].Copy()
	r.State, r.Reason, r.EndedAt = record.RunState_RUN_STATE_CANCELLED, "the job was removed", time.Now().UnixMilli()
	g.runs[id] = r
}

// report returns the group's state. Runs that were rerun do not count.
func (g *runGroup) report(v *engine.View) api.RunGroup {
	out := api.RunGroup{Job: g.job, Group: g.name, LiveOnly: !g.archived}
	created, ended := int64(0), int64(0)
	for _, r := range g.effectiveRuns() {
		if created == 0 || r.CreatedAt < created {
			created = r.CreatedAt
		}
		ended = max(ended, r.EndedAt)
		out.Runs.Total++
		switch t := v.Task(r.Task); {
		case r.State == record.RunState_RUN_STATE_SUCCEEDED:
			out.Runs.Succeeded++
		case r.State == record.RunState_RUN_STATE_FAILED:
			out.Runs.Failed++
		case r.State.Terminal():
			out.Runs.Cancelled++
		case t != nil && t.State == record.TaskState_TASK_STATE_RUNNING,
			r.Task == "" && r.State == record.RunState_RUN_STATE_ACTIVE: // of a workflow
			out.Runs.Running++
		default:
			out.Runs.Waiting++
		}
	}
	if out.Runs.Finished() == out.Runs.Total {
		set := v.Job(g.job).GetResults().FailuresOf(g.name)
		if dropped := set.Count() - out.Runs.Failed - out.Runs.Cancelled; dropped > 0 { // by retention
			out.Runs.Failed, out.Runs.Total = out.Runs.Failed+dropped, out.Runs.Total+dropped
			created, ended = cmp.Or(created, set.CreatedAt), max(ended, set.FailedAt)
		}
		ended = cmp.Or(ended, time.Now().UnixMilli()) // all of its runs may have expired
		created, out.EndedAt = cmp.Or(created, ended), record.OptionalTime(ended)
	}
	out.CreatedAt = millis(created)
	return out
}

// maxGroupFailures is how many failed runs a group lists.
const maxGroupFailures = 100

// failures returns the first runs that failed and were not rerun.
func (g *runGroup) failures() (out []api.Run) {
	failed := slices.DeleteFunc(g.effectiveRuns(), func(r *record.Run) bool {
		return r.State != record.RunState_RUN_STATE_FAILED
	})
	slices.SortFunc(failed, func(a, b *record.Run) int { return cmp.Compare(a.Id, b.Id) })
	for _, r := range failed[:min(len(failed), maxGroupFailures)] {
		out = append(out, runOf(r.Resolve(g.shared[r.Shared])))
	}
	return out
}

// effectiveRuns returns the runs that no rerun has superseded.
func (g *runGroup) effectiveRuns() []*record.Run {
	superseded := map[string]bool{}
	for _, r := range g.runs {
		superseded[r.RerunOf] = true
	}
	all := make([]*record.Run, 0, len(g.runs))
	for id, r := range g.runs {
		if !superseded[id] {
			all = append(all, r)
		}
	}
	return all
}

// maxRunsPerEvent limits the ended runs in one event.
const maxRunsPerEvent = 5000

// takeEnded returns runs that have ended since the last call, in the order in which they ended, and whether there are
// more. It stops at maxPageBytes, since clients reject an event of twice that size.
func (g *runGroup) takeEnded() (ended []api.Run, more bool) {
	var all []*record.Run
	for _, r := range g.effectiveRuns() {
		if r.State.Terminal() && !g.reported[r.Id] {
			all = append(all, r)
		}
	}
	slices.SortFunc(all, func(a, b *record.Run) int {
		return cmp.Or(cmp.Compare(a.EndedAt, b.EndedAt), cmp.Compare(a.Id, b.Id))
	})
	bytes := 0
	for _, r := range all {
		if len(ended) == maxRunsPerEvent || bytes >= maxPageBytes {
			return ended, true
		}
		run := runOf(r.Resolve(g.shared[r.Shared]))
		encoded, _ := json.Marshal(run) // the stream reports an error when it encodes the event
		bytes += len(encoded)
		g.reported[r.Id] = true
		ended = append(ended, run)
	}
	return ended, false
}
