package httpapi

import (
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Quotas returns the quotas of the teams that have one, by team.
func (s *Server) Quotas() map[string]*api.Quota {
	v, teams := s.Scheduler.View(), map[string]bool{}
	v.Quotas(func(r *record.Quota) bool {
		teams[r.Team] = true
		return true
	})
	if len(teams) == 0 {
		return nil
	}
	return quotaHandlers{s.handlerDeps}.quotasOf(v, &caller{unrestricted: true},
		func(team string) bool { return teams[team] })
}

// PoolStats is the load of a pool.
type PoolStats struct {
	Name                 string
	Slots, Used, Waiting int
}

// PoolStats returns the load of all pools.
func (s *Server) PoolStats() (all []PoolStats) {
	v := s.Scheduler.View()
	var holders map[string][]*record.Run
	var waiting map[string]int
	v.Pools(func(r *record.Pool) bool {
		if holders == nil {
			holders, waiting = s.poolHolders(v), s.countAwaitingPools(v)
		}
		all = append(all, PoolStats{r.Name, int(r.Slots), len(holders[r.Name]), waiting[r.Name]})
		return true
	})
	return all
}

// countAwaitingPools counts the tasks of workflow runs that would start something if they had a slot, by pool.
func (s *handlerDeps) countAwaitingPools(v *engine.View) map[string]int {
	counts, now := map[string]int{}, time.Now().UnixMilli()
	v.Jobs("", func(j *record.Job) bool {
		if p := s.specs.Get(v.Deploy(j.Key, j.Deploy)); p == nil || p.Spec.Kind != api.KindWorkflow {
			return true
		}
		reader := s.newWorkflowReader(v, j.Key)
		v.RunsDescending(j.Key, "", func(w *record.Run) bool {
			if w.State != record.RunState_RUN_STATE_ACTIVE {
				return true
			}
			tasks, _ := reader.tasks(s.ctx, w) // only the history fails, and an active run is in the live state
			for _, t := range tasks {
				if awaitsPool(v, w, t, now) {
					counts[api.JobKey(j.Key).Team()+"/"+t.Task.Pool]++
				}
			}
			return true
		})
		return true
	})
	return counts
}
