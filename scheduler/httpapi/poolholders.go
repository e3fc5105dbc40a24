package httpapi

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// How many holders a pool lists, and the reason of a waiting task.
const maxPoolHolders, maxHoldersNamed = 100, 3

// poolHolders returns the child runs that hold a slot, by pool, oldest first.
func (s *common) poolHolders(v *engine.View) map[string][]*record.Run {
	holders := map[string][]*record.Run{}
	for r := range v.AllRuns {
		p := r.Parent
		if p == nil || r.State.Terminal() || r.AwaitsSlot {
			continue
		}
		workflow := s.specs.Get(v.Deploy(p.Job, v.Run(p.Job, p.Run).GetDeploy()))
		if workflow == nil {
			continue
		}
		if t := workflow.Spec.Tasks[p.Task]; t != nil && t.Pool != "" {
			name := api.JobKey(p.Job).Team() + "/" + t.Pool
			holders[name] = append(holders[name], r)
		}
	}
	for _, runs := range holders {
		slices.SortStableFunc(runs, func(a, b *record.Run) int { return cmp.Compare(a.CreatedAt, b.CreatedAt) })
	}
	return holders
}

// visibleHolders returns the first holders that c may see.
func (c *caller) visibleHolders(runs []*record.Run, limit int) (visible []api.PoolHolder) {
	for _, r := range runs {
		if len(visible) == limit {
			break
		}
		if c.sees(r.Parent.Job) {
			visible = append(visible,
				api.PoolHolder{Job: r.Job, Run: r.Id, Part: *runOf(r).Part, CreatedAt: millis(r.CreatedAt)})
		}
	}
	return visible
}

// awaitsPool reports whether a task of the workflow run w would start an item or a retry if it had a slot.
func awaitsPool(v *engine.View, w *record.Run, t *flow.Task, now int64) bool {
	if t.State != flow.Running || t.Task.Pool == "" {
		return false
	}
	active := 0
	for _, r := range t.Runs {
		if r.State.Terminal() {
			continue
		}
		active++
		if r.AwaitsSlot && v.Task(r.Task).GetNotBefore() <= now {
			return true
		}
	}
	hasMore := t.IsQueued() || len(t.Runs)+int(t.Detail.Kept) < int(t.Detail.Items)
	return hasMore && !t.StartsNoMore(w) && (t.Task.Limit == 0 || active < t.Task.Limit) && !v.Job(w.Job).GetPaused()
}

// describeHolders names the first holders that c may see, and counts the rest.
func (c *caller) describeHolders(runs []*record.Run) string {
	var names []string
	for _, h := range c.visibleHolders(runs, maxHoldersNamed) {
		names = append(names, fmt.Sprintf("%s of %s/%s", h.Part.Label(), h.Part.Workflow, h.Part.Run))
	}
	if n := len(runs) - len(names); n > 0 {
		names = append(names, english.Count(n, "other run"))
	}
	return english.List(names, len(names))
}
