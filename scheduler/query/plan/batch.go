package plan

import (
	"slices"
	"strconv"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
)

// A trial knows two versions: whatever runs now, and the planned spec.
const (
	oldVersion reconcile.Version = iota + 1
	newVersion
)

// batchTrial runs the scheduler's reconciler on one deploy step. Old tasks serve and stop at once, and new ones are
// ready as soon as they are placed. The ID of an old task is the number of its instance.
type batchTrial struct {
	*trial
	service reconcile.Service
	pin     string // the agent of a per-agent instance
	// hasFreed means that a task has stopped since pending tasks were last tried.
	hasFreed bool
}

// newBatchTrial prepares a step that moves size of n instances.
func (t *trial) newBatchTrial(n, size int) *batchTrial {
	b := &batchTrial{trial: t}
	policy, limits := t.policy(), &b.service.Limits
	limits.Surge, limits.UpdateUnavailable = policy.MoveLimits(n, size, 0)
	b.service.ProtectsOnlyInstance = t.spec.ProtectsOnlyInstance(n) && t.readyInstances()[0]
	if policy.StopFirst {
		b.service.StopFirst = []reconcile.Version{newVersion}
		limits.UpdateUnavailable = max(limits.UpdateUnavailable, 1) // checkUnavailable warns if the job can spare nothing
	}
	return b
}

// run moves the instances from first to end-1. It returns the wave that does not fit, or nil.
func (b *batchTrial) run(first, end int) *wave {
	var queue []reconcile.Instance
	for i := first; i < end; i++ {
		if in := b.instance(i); in.Current == reconcile.None {
			b.service.Instances = append(b.service.Instances, in)
		} else {
			queue = append(queue, in)
		}
	}
	// The limits keep any further instances waiting, and each round would have to visit them.
	window := len(b.service.Instances) + max(b.service.Limits.Surge, b.service.Limits.UpdateUnavailable, 1)
	var stuck *wave
	for len(queue)+len(b.service.Instances) > 0 {
		admitted := min(window-len(b.service.Instances), len(queue))
		b.service.Instances = append(b.service.Instances, queue[:admitted]...)
		queue = queue[admitted:]
		hasActed := b.reconcile()
		w := b.placePending()
		b.Fit.Needs = max(b.Fit.Needs, w.size)
		if w.placed == w.size {
			stuck = nil
		} else if stuck == nil || w.placed > 0 {
			stuck = &w
		}
		if !hasActed && w.placed == 0 && admitted == 0 {
			return stuck
		}
		b.service.Instances = slices.DeleteFunc(b.service.Instances, isUpdated)
	}
	return nil
}

func (b *batchTrial) instance(number int) reconcile.Instance {
	in := reconcile.Instance{Number: uint32(number), Goal: reconcile.Goal{Next: newVersion, Turn: reconcile.Now}}
	if len(b.tasksOf(number)) == 0 || b.keepsTasks() {
		return in
	}
	if b.policy().Strategy == api.StrategyBlueGreen {
		in.Goal = reconcile.Goal{Withheld: newVersion}
	}
	in.Current = oldVersion
	in.Tasks = []reconcile.Task{{ID: strconv.Itoa(number), Version: oldVersion, State: reconcile.Ready}}
	return in
}

func isUpdated(in reconcile.Instance) bool {
	return len(in.Tasks) == 1 && in.Tasks[0].Version == newVersion && in.Tasks[0].State == reconcile.Ready
}

// reconcile applies the reconciler's actions, and reports whether any task has started or stopped.
func (b *batchTrial) reconcile() (hasActed bool) {
	byNumber := make(map[int]*reconcile.Instance, len(b.service.Instances))
	for i, in := range b.service.Instances {
		byNumber[int(in.Number)] = &b.service.Instances[i]
	}
	for action := range reconcile.Reconcile(b.service, b) {
		switch a := action.(type) {
		case reconcile.Start:
			in := byNumber[int(a.Instance)]
			in.Tasks = append(in.Tasks, reconcile.Task{Version: newVersion, State: reconcile.Pending})
			hasActed = true
		case reconcile.Stop:
			b.stopOld(byNumber[instanceOf(a.Task)], a.Cause)
			hasActed = true
		case reconcile.Wait:
			if a.Reason == reconcile.ForRoom && !b.isBlocked {
				b.isBlocked = true
				b.warnf("with the resources that are free now, instance %s would keep its old task: %s", a.Task, a.Reason)
			}
		}
	}
	return hasActed
}

func (b *batchTrial) stopOld(in *reconcile.Instance, cause reconcile.Cause) {
	b.vacate(int(in.Number))
	in.Current = reconcile.None
	in.Tasks = in.Tasks[1:]
	if cause == reconcile.UpdateNeedsCapacity {
		b.Fit.StopFirst = append(b.Fit.StopFirst, int(in.Number))
	} else {
		b.hasFreed = true
	}
}

// placePending places as many pending tasks as fit.
func (b *batchTrial) placePending() (w wave) {
	b.hasFreed = false
	for _, in := range b.service.Instances {
		i := slices.IndexFunc(in.Tasks, func(t reconcile.Task) bool { return t.State == reconcile.Pending })
		if i < 0 {
			continue
		}
		if w.size == 0 || int(in.Number) < w.first {
			w.first = int(in.Number)
		}
		w.last = max(w.last, int(in.Number))
		if w.placed == w.size && b.place() { // all are alike, so none fits after the first that does not
			in.Tasks[i].State = reconcile.Ready
			w.placed++
		}
		w.size++
	}
	return w
}

func (b *batchTrial) place() bool {
	if b.pin != "" {
		return b.PlaceOn(b.pin) == ""
	}
	return b.Place()
}

// NeedsCapacity implements reconcile.Placement.
func (b *batchTrial) NeedsCapacity(_, _ string) bool { return !b.hasFreed }

// CanRun implements reconcile.Placement. A trial has no broken tasks, so this only decides the reason of a wait.
func (b *batchTrial) CanRun(id string, _ reconcile.Version) bool {
	old := b.tasksOf(instanceOf(id))[0]
	return b.StopObstacle(old, b.specOf(old), b.pin) == ""
}

// CanOverlap implements reconcile.Placement.
func (b *batchTrial) CanOverlap(id string, _ reconcile.Version) bool {
	return b.Trial.CanOverlap(b.tasksOf(instanceOf(id))[0])
}

// CheckStop implements reconcile.Placement. It warns of the first stop that the scheduler would refuse, but allows it,
// so that the plan can say what the new task lacks.
func (b *batchTrial) CheckStop(id string, _ reconcile.Version) reconcile.Verdict {
	if old := b.tasksOf(instanceOf(id))[0]; b.policy().StopFirst && !b.isBlocked && (old.Ready || old.IsUnready()) {
		if obstacle := b.StopObstacle(old, b.specOf(old), b.pin); obstacle != "" {
			b.isBlocked = true
			b.warnf("with the resources that are free now, instance %s would keep its old task: %s", id, obstacle)
		}
	}
	return reconcile.Verdict{}
}

func instanceOf(id string) int {
	number, _ := strconv.Atoi(id) // see batchTrial
	return number
}
