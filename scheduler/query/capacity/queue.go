package capacity

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

const (
	// maxUtilization is the share of its agents that a busy cluster uses: sizes never fit exactly.
	maxUtilization = 0.9
	// maxTrialLanes limits the lanes that get a trial placement, starting with the lanes with the most tasks.
	maxTrialLanes = 200
	// roundingError keeps a whole number from being rounded up.
	roundingError = 1e-9
)

// Queue reports the pending tasks, and how many more machines would start all of them within a horizon, in ms.
func Queue(s *State, machine *placement.Status, horizon int64) *api.Queue {
	l := measure(s, horizon)
	machine = l.withoutOverhead(s, *machine)
	out := &api.Queue{
		Delayed: l.delayed, Unreachable: l.unreachable, Groups: []api.QueuedGroup{}, Waiting: []api.QueuedNeed{},
	}
	slices.SortStableFunc(l.lanes, func(a, b *lane) int { return cmp.Or(b.tasks-a.tasks, cmp.Compare(a.job, b.job)) })
	var pending demand
	var batches []batch
	stuck, left := false, maps.Clone(s.Observed.Launchable)
	for i, w := range l.lanes {
		q := api.QueuedNeed{Job: w.job, Tasks: w.tasks, Oldest: age(s, w.oldest), Needs: resources(w.needs)}
		if duration := l.duration(w.job); w.spec.Kind != api.KindService && duration != forever {
			q.Lasts = millis(duration)
		}
		q.Why = w.blocker()
		if w.inBackoff {
			q.Why = "its tasks are in backoff after a failure"
		}
		if q.Why == "" && i < maxTrialLanes {
			q.Why = cmp.Or(unplaceableReason(s, []placement.Status{*machine}, w), l.limitsOf(s, w).blocker(machine))
		}
		launchable := w.tasks
		if q.Why == "" && i < maxTrialLanes && w.spec.Kind == api.KindService {
			launchable = l.limitsOf(s, w).allowance(s.Observed.Agents, machine, w.tasks)
		}
		if n, limited := left[w.job]; limited && q.Why == "" { // runs that cannot start do not count for max_running
			launchable = min(w.tasks, n)
			left[w.job] -= launchable
		}
		if launchable == 0 {
			q.Why = "other waiting runs of the job will fill its max_running"
		}
		q.Helped = q.Why == ""
		if q.Helped {
			duration := l.duration(w.job)
			if w.spec.Kind == api.KindService {
				duration = forever
			}
			taskTime := float64(launchable) * float64(min(duration, horizon))
			if IsShared(machine) && w.spec.MesosRole == "" { // the others are only packed
				pending.add(w.needs, taskTime)
			}
			out.Helped += launchable
			stuck = stuck || s.Now-w.oldest >= horizon
			if i < maxTrialLanes {
				batches = append(batches, batch{lane: w, slots: taskTime / float64(horizon)})
			}
		}
		out.Tasks, out.Oldest = out.Tasks+w.tasks, max(out.Oldest, q.Oldest)
		out.Waiting = append(out.Waiting, q)
	}
	for _, g := range l.groups {
		out.Groups = append(out.Groups, api.QueuedGroup{
			Job: g.job, Group: g.group, Tasks: g.tasks, Oldest: age(s, g.oldest),
		})
	}
	slices.SortFunc(out.Groups, func(a, b api.QueuedGroup) int {
		return cmp.Or(b.Tasks-a.Tasks, cmp.Compare(a.Job, b.Job), cmp.Compare(a.Group, b.Group))
	})
	if out.Helped > 0 {
		out.Need = max(l.machinesNeeded(s, machine, pending), l.machinesToPack(s, machine, batches))
		if out.Need == 0 && stuck { // there is enough capacity, but it is too fragmented
			out.Need = 1
		}
	}
	return out
}

// machinesNeeded returns how many more machines the pending demand needs, on top of running tasks and arriving runs.
// All of that is demand on the shared capacity.
func (l *load) machinesNeeded(s *State, machine *placement.Status, pending demand) int {
	if pending == (demand{}) {
		return 0
	}
	ms := float64(l.horizon)
	var supply placement.Amounts
	for i := range s.Observed.Agents {
		if a := &s.Observed.Agents[i]; a.UnschedulableReason() == "" {
			supply = supply.Plus(l.usable(a))
		}
	}
	shortfall := func(need float64, supply int64) float64 { return max(need-float64(supply)*ms*maxUtilization, 0) }
	sum := demand{pending.cpus + l.busy.cpus + l.arriving.cpus, pending.memory + l.busy.memory + l.arriving.memory,
		pending.disk + l.busy.disk + l.arriving.disk, pending.gpus + l.busy.gpus + l.arriving.gpus}
	missing := demand{
		shortfall(sum.cpus, supply.CPUs), shortfall(sum.memory, supply.Memory), shortfall(sum.disk, supply.Disk),
		shortfall(sum.gpus, supply.GPUs),
	}
	return int(math.Ceil(missing.share(machine.In("").Total, ms)/maxUtilization - roundingError))
}

// unplaceableReason returns why a lane's tasks could not run on any of these empty machines, or "" if they could.
func unplaceableReason(s *State, empty []placement.Status, w *lane) string {
	team, stage, _ := api.JobKey(w.job).Split()
	if b, limited := s.Observed.Budgets[core.BudgetKey{Team: team,
		Production: slices.Contains(s.Observed.Production, stage)}]; limited && w.spec.Kind != api.KindService {
		need := placement.Charge{Amounts: w.needs.Minus(s.Observed.Overhead), Ports: int64(len(w.spec.Ports))}
		if reason := b.Exceeds(b.Reserved.Plus(b.Running), need); reason != "" {
			return reason
		}
		if need != b.Held && b.Affords(b.Reserved.Plus(b.Running).Plus(b.Held), need) == 0 {
			return b.HoldReason(b.Held)
		}
	}
	spec := *w.spec
	spec.Near = maps.Clone(spec.Near) // which tasks will run near the new machine is not known, except on itself
	maps.DeleteFunc(spec.Near, func(_, attribute string) bool { return attribute != "host" })
	t, err := newTrial(s, empty, &spec, w.deploy, w.needs)
	if err != nil || t.Place() {
		return ""
	}
	return t.Explain("").Summary
}

// newTrial prepares to place tasks of a spec that need certain amounts with their executor.
func newTrial(
	s *State, agents []placement.Status, spec *api.Spec, deploy uint32, needs placement.Amounts,
) (*placement.Trial, error) {
	exact := *spec
	exact.Sidecars, exact.After = nil, nil
	exact.Resources = resources(needs.Minus(s.Observed.Overhead))
	var runtime placement.Runtime
	if spec.NeedsImages() {
		runtime = placement.RuntimeOf(spec, api.ParseImageConfig(s.Deploy(spec.Job, deploy).GetImage()))
	}
	t, err := placement.NewTrial(agents, s.Observed.Quotas, s.Observed.Overhead, &exact, runtime)
	if err == nil {
		t.CountPorts(s.Tasks)
	}
	return t, err
}
