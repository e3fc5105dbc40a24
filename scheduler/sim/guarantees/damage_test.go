package guarantees

import (
	"slices"
	"time"
)

// These damage a service before it is deployed or disturbed.

func stickOldSet(w *world)       { w.stick(allInstances) }
func stickLastInstance(w *world) { w.stick(initialInstances - 1) }
func stickAllButFirst(w *world)  { w.stick(1, 2) }
func loseLastAgent(w *world)     { cutPower(w, oldTask(w)) }

// takeLastAgent leaves an instance without capacity, unless it can move to a spare agent.
func takeLastAgent(w *world) { preempt(w, oldTask(w)) }

// drainAllButFirst leaves a drain waiting, unless the tasks can move to spare agents.
func drainAllButFirst(w *world) {
	for _, t := range slices.Backward(w.runningTasks()[1:]) {
		drain(w, t)
	}
}

// crashAtStartup lets each instance crash twice in a row, and then serve.
func crashAtStartup(w *world) {
	w.defects = append(w.defects, defect{crashes, firstVersion, allInstances})
	for _, t := range w.runningTasks() {
		t.process.crash()
	}
	w.run(w.restartDelay + startTime + time.Second)
	w.cure(crashes)
}

// crashLoopLastInstance lets an instance that has served crash at every start.
func crashLoopLastInstance(w *world) {
	t := oldTask(w)
	w.defects = append(w.defects, defect{crashes, firstVersion, int(t.Instance)})
	crash(w, t)
}
