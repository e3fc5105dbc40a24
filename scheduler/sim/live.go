package sim

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// liveTasks indexes the durable tasks that hold a place.
type liveTasks struct {
	byKey  map[string]*record.Task
	slots  map[slot][]*record.Task    // of an instance
	runs   map[runName][]*record.Task // of a run
	hosts  map[jobHost][]*record.Task // of a job on a host
	wanted map[string]int             // by job: tasks of instances that are not being stopped
}

type slot struct {
	job      string
	instance uint32
}

type runName struct{ job, run string }

type jobHost struct{ job, host string }

func newLiveTasks() *liveTasks {
	return &liveTasks{byKey: map[string]*record.Task{}, slots: map[slot][]*record.Task{},
		runs:  map[runName][]*record.Task{},
		hosts: map[jobHost][]*record.Task{}, wanted: map[string]int{}}
}

// holdsPlace reports whether a task counts for its instance or run, and against limits and quotas.
func holdsPlace(t *record.Task) bool { return !t.State.Terminal() && !t.IsPresumedLost() }

// replace replaces one version of a task by another. Either may be nil.
func (l *liveTasks) replace(key string, before, after *record.Task) {
	if before != nil && holdsPlace(before) {
		l.index(before, -1)
		delete(l.byKey, key)
	}
	if after != nil && holdsPlace(after) {
		l.index(after, 1)
		l.byKey[key] = after
	}
}

// index adds a task to the indexes if n is 1, and removes it if n is -1.
func (l *liveTasks) index(t *record.Task, n int) {
	updateIndex(l.hosts, jobHost{t.Job, t.Host}, t, n)
	if t.Run != "" {
		updateIndex(l.runs, runName{t.Job, t.Run}, t, n)
		return
	}
	updateIndex(l.slots, slotOf(t), t, n)
	if t.StopAt == 0 {
		l.wanted[t.Job] += n
	}
}

func slotOf(t *record.Task) slot { return slot{t.Job, t.Instance} }

// updateIndex adds a task to m[key] if n is positive, and otherwise removes it.
func updateIndex[K comparable](m map[K][]*record.Task, key K, t *record.Task, n int) {
	if n > 0 {
		m[key] = append(m[key], t)
		return
	}
	list := slices.DeleteFunc(m[key], func(o *record.Task) bool { return o == t })
	if len(list) == 0 {
		delete(m, key)
		return
	}
	m[key] = list
}
