package guarantees

import "slices"

func (w *world) starvedByOldSet(i uint32) *violation {
	isKept := func(t *task) bool {
		return t.Deploy < w.rollout.Deploy && t.isRunning() && t.Ready && t.agent.isUsable()
	}
	isQueued := func(t *task) bool { return t.Deploy == w.rollout.Deploy && t.Host == "" && !w.isCrashing(t) }
	if w.rollout.GetPhase() != keeping || w.isServed(i) || slices.ContainsFunc(w.tasks, (*task).lingers) {
		return nil
	}
	isInCrashLoop := func(t *task) bool { return t.isPending() && t.QuickFailures > 1 }
	if w.hasTask(i, isQueued) && w.instancesWith(isKept) > 0 && !w.hasTask(i, isInCrashLoop) {
		return &violation{1, "the old set of a blue-green deploy keeps capacity that an instance needs"}
	}
	return nil
}

// starvedByDeploy reports an instance that cannot restart, since an extra task has taken its place after a crash.
func (w *world) starvedByDeploy(i uint32) *violation {
	last := w.instances[i].lastCrashed
	if last == nil || w.isServed(i) || w.instances[i].crashes[last.version] > 1 { // a crash loop keeps no place
		return nil
	}
	if last.agent.repairedAt.UnixMilli() > last.EndedAt { // the place was lost with its agent
		return nil
	}
	hasRestarted := w.hasTask(i, func(t *task) bool { return t.version == last.version && t.isPlaced() })
	hasTakenPlace := func(t *task) bool {
		isExtra := t.Instance == i || w.isServed(t.Instance)
		wasQueued := t.CreatedAt < last.EndedAt && t.LaunchedAt >= last.EndedAt
		return wasQueued && t.agent == last.agent && t.failsCheck() && t.version > last.version && isExtra
	}
	if !hasRestarted && isDeploying(w) && slices.ContainsFunc(w.tasks, hasTakenPlace) {
		return &violation{1, "an unready task of a deploy takes the place of one that has crashed"}
	}
	return nil
}
