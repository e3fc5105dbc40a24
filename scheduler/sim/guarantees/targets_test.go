package guarantees

// oldTask returns the last instance's task of the oldest version that runs.
func oldTask(w *world) (old *task) {
	for _, t := range w.tasks {
		if t.isRunning() && (old == nil || t.version <= old.version) {
			old = t
		}
	}
	return old
}

// newTask returns the first task of a later version than oldTask's.
func newTask(w *world) *task {
	old := oldTask(w)
	return find(w.tasks, func(t *task) bool { return t.isRunning() && t.version > old.version })
}

// pairedTask returns a task that serves beside an unready one, unless it is already the old or the new task.
func pairedTask(w *world) *task {
	return otherTask(w, func(t *task) bool { return t.serves && w.hasTask(t.Instance, (*task).failsCheck) })
}

func unreadyTask(w *world) *task { return otherTask(w, (*task).failsCheck) }

func otherTask(w *world, matches func(*task) bool) *task {
	older, newer := oldTask(w), newTask(w)
	return find(w.tasks, func(t *task) bool { return t.isRunning() && matches(t) && t != older && t != newer })
}

func firstEndpoint(w *world) *task {
	return find(w.tasks, func(t *task) bool { return t.isRunning() && t.serves })
}

func preemptibleTask(w *world) *task {
	return find(w.tasks, func(t *task) bool {
		return t.isRunning() && t.serves && t.agent.isUsable() && !w.isSlowToFree(t.agent)
	})
}

func unreadyEndpoint(w *world) *task {
	return find(w.tasks, func(t *task) bool { return t.failsCheck() && !t.serves && w.holdsInstance(t) })
}

func lostTask(w *world) *task {
	return find(w.tasks, func(t *task) bool { return t.isCutOff() && t.isActive() })
}
