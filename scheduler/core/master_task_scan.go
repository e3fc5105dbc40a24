package core

import (
	"cmp"
	"maps"
	"slices"
)

// maxScannedTasks is about how many tasks a scan examines in one step.
const maxScannedTasks = 5_000

// taskScan visits the live tasks of some agents, over as many steps as it takes.
type taskScan struct {
	agents []string // not visited yet
	tasks  []*task  // found, and not returned yet
}

func (sc *taskScan) isDone() bool { return len(sc.agents)+len(sc.tasks) == 0 }

// scanAll returns a scan of all launched tasks.
func (s *state) scanAll() taskScan {
	agents := slices.AppendSeq(s.placer.AgentIDs(), maps.Keys(s.unreachable.byAgent))
	slices.Sort(agents)
	return taskScan{agents: slices.Compact(agents)}
}

// scan returns up to n more tasks that match wanted. It may return none although the scan is not done.
func (s *state) scan(sc *taskScan, n int, wanted func(*task) bool) []*task {
	if len(sc.tasks) < n {
		for scanned := 0; len(sc.agents) > 0 && scanned < maxScannedTasks; sc.agents = sc.agents[1:] {
			for resident := range s.placer.Residents(sc.agents[0]) {
				if t := resident.(*task); wanted(t) {
					sc.tasks = append(sc.tasks, t)
				}
				scanned++
			}
			for _, t := range s.unreachable.byAgent[sc.agents[0]] {
				if t.rec.IsPresumedLost() && wanted(t) {
					sc.tasks = append(sc.tasks, t)
				}
				scanned++
			}
		}
		sortByID(sc.tasks)
	}
	return slices.DeleteFunc(takeFirst(&sc.tasks, n), func(t *task) bool { return !t.live() || !wanted(t) })
}

func sortByID(tasks []*task) {
	slices.SortFunc(tasks, func(a, b *task) int { return cmp.Compare(a.rec.Id, b.rec.Id) })
}

// takeFirst removes up to n tasks from the front of a queue, and returns them.
func takeFirst(queue *[]*task, n int) []*task {
	all := *queue
	if len(all) <= n {
		*queue = nil
		return all
	}
	*queue = all[n:]
	return all[:n:n]
}
