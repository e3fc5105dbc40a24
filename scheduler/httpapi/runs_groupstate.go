package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/rungroup"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// groupRuns holds the known runs of a group. They only add details to the group's record. A group without a complete
// record is counted from them.
type groupRuns struct {
	job, name string
	since     int64                               // earlier runs belong to an expired group of the same name
	runs      map[string]*record.Run              // by ID
	shared    map[string]*record.SharedParameters // that its runs refer to, by ID
	first     string                              // the lowest ID
	reported  map[string]bool                     // runs whose end a stream has sent
	// The IDs of a backfill's runs begin with the times of their intervals.
	isBackfill bool
	// All live runs of the job were visited once. Until then, the group may have unfinished runs of any age.
	isScanned bool
}

func newGroupRuns(job, name string) *groupRuns {
	return &groupRuns{job: job, name: name, runs: map[string]*record.Run{}, reported: map[string]bool{},
		shared: map[string]*record.SharedParameters{}}
}

func (g *groupRuns) add(r *record.Run) {
	if r.CreatedAt < g.since {
		return
	}
	g.runs[r.Id], g.isBackfill = r, g.isBackfill || r.Instant != 0
	if g.first == "" || r.Id < g.first {
		g.first = r.Id
	}
}

// lowerBound returns an ID before which the group has no runs. IDs begin with a time. It is a minute before the first
// known run, since a scheduler's clock may have been set back.
func (g *groupRuns) lowerBound() string {
	at, err := time.Parse("20060102T150405Z", g.first[:min(len(g.first), len("20060102T150405Z"))])
	if err != nil {
		return ""
	}
	return at.Add(-time.Minute).Format("20060102T150405Z")
}

// readLive updates the group's runs from the live state.
func (g *groupRuns) readLive(v *engine.View) {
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
}

// detailsTimeout is how long a response waits for each query of history that only adds details.
const detailsTimeout = 2 * time.Second

// historyPageTimeout is the same for a query that the response depends on.
const historyPageTimeout = 30 * time.Second

// readHistory adds the group's runs from history, which may be nil. timeout applies to each page.
func (g *groupRuns) readHistory(ctx context.Context, history History, timeout time.Duration) error {
	filter := api.HistoryFilter{Job: g.job, Group: g.name, Limit: 1000}
	values := map[string]string{}
	for more := history != nil; more; {
		pageCtx, cancel := context.WithTimeout(ctx, timeout)
		past, next, err := history.Runs(pageCtx, filter)
		cancel()
		if err != nil {
			return err
		}
		for _, r := range past {
			for name, value := range r.Parameters { // in history, each run has a copy of the defaults
				r.Parameters[name] = cmp.Or(values[value], value)
				values[value] = r.Parameters[name]
			}
			g.add(r)
		}
		filter.Cursor, more = next, next != ""
	}
	return nil
}

// readAll reads the runs of a group that has no record. It fails unless that gives all that are kept.
func (g *groupRuns) readAll(ctx context.Context, v *engine.View, history History) error {
	if err := g.readHistory(ctx, history, historyPageTimeout); err != nil {
		return historyProblem(err)
	}
	g.readLive(v)
	if len(g.runs) == 0 {
		return newProblem(http.StatusNotFound, "%s has no runs in group %q, or they are no longer kept",
			g.job, g.name).withKind("not-found")
	}
	return nil
}

// completeRunGroup returns the record of a group, or nil if only its runs tell its result.
func completeRunGroup(v *engine.View, history History, job, name string) *record.RunGroup {
	g := v.RunGroup(job, name)
	if g.GetPartial() && history != nil {
		return nil
	}
	return g
}

// readRunGroup returns a group with its unrepaired runs. Only if it lacks a complete record, it reads its runs.
func (s *handlerDeps) readRunGroup(ctx context.Context, v *engine.View, runs *groupRuns) (rungroup.Group, error) {
	g := rungroup.Group{RunGroup: completeRunGroup(v, s.History, runs.job, runs.name)}
	if g.RunGroup == nil {
		err := runs.readAll(ctx, v, s.History)
		return runs.tally(), err
	}
	v.UnrepairedRuns(runs.job, runs.name, func(u *record.UnrepairedRun) bool {
		g.Unrepaired = append(g.Unrepaired, u)
		return true
	})
	return g, nil
}

// tally counts the known runs.
func (g *groupRuns) tally() rungroup.Group { return rungroup.Tally(g.job, g.name, g.runs) }

// vanished returns the runs that were unfinished when they were last seen, and have left the live state since.
func (g *groupRuns) vanished(v *engine.View) (all []*record.Run) {
	for id, r := range g.runs {
		if !r.State.Terminal() && v.Run(g.job, id) == nil {
			all = append(all, r)
		}
	}
	return all
}

// running returns how many of the group's runs are running.
func (g *groupRuns) running(v *engine.View) (n int) {
	for id, r := range g.runs {
		if isRunRunning(v, r) && v.Run(g.job, id) != nil {
			n++
		}
	}
	return n
}

func isRunRunning(v *engine.View, r *record.Run) bool {
	if r.State != record.RunState_RUN_STATE_ACTIVE {
		return false
	}
	isWorkflowRun := r.Task == ""
	return isWorkflowRun || v.Task(r.Task).GetState() == record.TaskState_TASK_STATE_RUNNING
}

// ended returns the known runs that have ended and that no rerun has replaced, by ID.
func (g *groupRuns) ended() []*record.Run {
	return slices.DeleteFunc(rungroup.Counting(g.runs), func(r *record.Run) bool { return !r.State.Terminal() })
}

// maxRunsPerEvent limits the ended runs in one event.
const maxRunsPerEvent = 5000

// takeUnreported returns those of the ended runs that it has not returned before, in the order in which they ended, and
// whether there are more. It stops at maxPageBytes, since clients reject an event of twice that size.
func (g *groupRuns) takeUnreported(ended []*record.Run) (runs []api.Run, more bool) {
	all := slices.DeleteFunc(slices.Clone(ended), func(r *record.Run) bool { return g.reported[r.Id] })
	slices.SortStableFunc(all, func(a, b *record.Run) int { return cmp.Compare(a.EndedAt, b.EndedAt) })
	bytes := 0
	for _, r := range all {
		if len(runs) == maxRunsPerEvent || bytes >= maxPageBytes {
			return runs, true
		}
		run := runOf(r.Resolve(g.shared[r.Shared]))
		encoded, _ := json.Marshal(run) // the stream reports an error when it encodes the event
		bytes += len(encoded)
		g.reported[r.Id] = true
		runs = append(runs, run)
	}
	return runs, false
}

// runGroupOf converts a group, of whose runs that many are running.
func runGroupOf(g *record.RunGroup, running int) api.RunGroup {
	running = min(running, g.Unfinished())
	out := api.RunGroup{Job: g.Job, Group: g.Name, CreatedAt: millis(g.CreatedAt), Runs: api.RunCounts{
		Total: int(g.Total), Waiting: g.Unfinished() - running, Running: running,
		Succeeded: int(g.Succeeded), Failed: int(g.Failed), Cancelled: int(g.Cancelled),
	}}
	if g.Unfinished() == 0 {
		out.EndedAt = record.OptionalTime(g.EndedAt)
	}
	return out
}
