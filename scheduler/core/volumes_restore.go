package core

import (
	"path"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// A backup lacks a `volume exec` that began after it, and the pause of the job that kept its instance off the volume.
// So the first launch on a volume after a restore waits for a list of tasks that covers its agent. Mesos also lists
// ended tasks, so it does not matter whether the command still runs, or an earlier leader has killed it.
// The list also shows a `volume reattach` that the backup lacks.

// needsRestoreCheck reports whether a command that the state does not know may have been the last task on a volume.
func (s *state) needsRestoreCheck(v *volume) bool {
	if v.isCheckedAfterRestore || !s.mesos.taskListing.isSupported || len(s.cluster.Restores) == 0 {
		return false
	}
	current := s.cluster.Incarnation
	return IncarnationOf(v.rec.Id) != current && IncarnationOf(v.rec.Task) != current
}

// requestRestoreCheck requests a list of tasks if an idle volume needs one, at most once for each list of agents.
func (vs *volumes) requestRestoreCheck(v *volume) {
	isIdle := v.isKnown && v.isNeeded() && vs.userOf(v) == nil
	l := &vs.mesos.taskListing
	if isIdle && vs.needsRestoreCheck(v) && vs.hasCensus() && !l.isAwaited && l.census != vs.census.number {
		l.census = vs.census.number
		vs.requestTaskList()
	}
}

// restoreCheckWait returns why a task must wait for that list, or "". A user's command need not.
func (vs *volumes) restoreCheckWait(t *task) string {
	all := vs.storage.byJob[t.rec.Job].attached(t.rec.Instance)
	i := slices.IndexFunc(all, func(v *volume) bool { return v.isNeeded() && vs.needsRestoreCheck(v) })
	if i < 0 || t.job.isOneOff() {
		return ""
	}
	return all[i].describe("may have been changed by `perigee volume exec` since the backup: " +
		"waits for the Mesos master to list its tasks")
}

// checkVolumes pauses each job whose instance would be the next task on a volume after an unknown command.
func (o *oneOffs) checkVolumes(list Tasks) {
	o.volumes.repeatReattachments(list)
	lastOn := map[string]ListedTask{} // by volume
	for _, t := range list.Tasks {
		if t.Volume != "" && t.State == MesosRunning && !isCommand(t) {
			o.noteInUse(t.Volume)
		}
		if t.Volume != "" && isLaterID(t.ID, lastOn[t.Volume].ID) {
			lastOn[t.Volume] = t
		}
	}
	for _, id := range sortedKeys(o.storage.byID) {
		v := o.storage.byID[id]
		owner := o.jobByKey[v.rec.Job]
		isWanted := owner != nil && !owner.rec.Removing && v.isNeeded()
		if !o.needsRestoreCheck(v) {
			continue
		}
		o.storage.touch(v.rec.Job) // it may need another list
		if _, isCovered := list.Agents[v.rec.Agent]; !isCovered || !isWanted {
			continue
		}
		v.isCheckedAfterRestore = true
		if last := lastOn[id]; isUnknownCommand(v, last, lastOn) {
			o.pauseAfterUnknownCommand(owner, v, last.ID)
		}
	}
}

// isCommand reports whether a listed task is a one-off task, on a volume that may have no record yet.
func isCommand(t ListedTask) bool { return strings.HasPrefix(t.Name, OneOffPrefix(path.Dir(t.Name))) }

// isUnknownCommand reports whether t is a one-off task that followed all other tasks of a volume's instance. A task is
// listed with only one of its volumes.
func isUnknownCommand(v *volume, t ListedTask, lastOn map[string]ListedTask) bool {
	if !strings.HasPrefix(t.Name, OneOffPrefix(v.rec.Job)) {
		return false
	}
	return !slices.ContainsFunc(v.set.attached(v.rec.Instance), func(each *volume) bool {
		return !isLaterID(t.ID, each.rec.Task) || isLaterID(lastOn[each.rec.Id].ID, t.ID)
	})
}

// pauseAfterUnknownCommand also records the command's task, so that the next leader does not undo a user's resume.
func (o *oneOffs) pauseAfterUnknownCommand(owner *job, v *volume, task string) {
	const problem = "began after the restored backup, and may be half done"
	reason := "a command on volume " + v.rec.Id + " " + problem + ": check the data before you resume the job"
	_, _ = o.deploys.jobs.pauseJob(owner, PauseJob{Reason: reason}, byPerigee) // it cannot fail
	o.editJob(owner).PauseReason = reason                                      // even if it was paused already
	rec := o.editVolume(v)
	rec.Task = task
	rec.ExecFailure = "it " + problem + ", so " + v.rec.Job + " is paused"
}

// repeatReattachments gives each instance the volumes that it has used last, if the restored state abandons them.
func (vs *volumes) repeatReattachments(list Tasks) {
	lastUse := map[string]string{} // the last task of an instance, by volume
	for _, t := range list.Tasks {
		v := vs.storage.byID[t.Volume]
		if v != nil && !strings.HasPrefix(t.Name, OneOffPrefix(v.rec.Job)) && isLaterID(t.ID, lastUse[t.Volume]) {
			lastUse[t.Volume] = t.ID
		}
	}
	for _, id := range sortedKeys(lastUse) {
		v := vs.storage.byID[id]
		isAvailable := v.rec.Abandoned && v.rec.Status() == api.VolumeOrphaned
		if isAvailable && vs.isReplaceableAfterRestore(v, list) && v.wasUsedLast(lastUse) {
			vs.giveBack(v, v.withSiblings())
		}
	}
}

// isReplaceableAfterRestore reports whether only the restore has chosen the volumes in the place of an abandoned one,
// and the list has their tasks.
func (vs *volumes) isReplaceableAfterRestore(v *volume, list Tasks) bool {
	rival := v.set.named(v.rec.Instance, v.rec.Name)
	if rival == nil || !vs.needsRestoreCheck(rival) || vs.isSettled(rival) {
		return false
	}
	_, isCovered := list.Agents[rival.rec.Agent]
	return isCovered
}

// wasUsedLast reports whether a task that the state does not know has run on a volume after all others of its instance.
func (v *volume) wasUsedLast(lastUse map[string]string) bool {
	task := lastUse[v.rec.Id]
	return !slices.ContainsFunc(v.set.all, func(each *volume) bool {
		hasLaterTask := !isLaterID(task, each.rec.Task) || isLaterID(lastUse[each.rec.Id], task)
		return each.rec.Instance == v.rec.Instance && hasLaterTask
	})
}
