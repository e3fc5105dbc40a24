package core

import "github.com/perigee-sched/perigee/api"

// An instance that ran on an agent before that was dedicated stays there, since nobody has asked for its restart. A
// user's request to rebalance moves it, like a drain.

// movableIntruders returns the instances that can leave dedicated agents, by job.
func (sv *services) movableIntruders() map[*job][]*task {
	byJob := map[*job][]*task{}
	sv.charge(sv.placer.Size() / visitsPerUnit)
	for _, intruder := range sv.placer.Intruders() {
		if t := intruder.(*task); t.run == nil && !t.isPinned() && !t.stopping() {
			byJob[t.job] = append(byJob[t.job], t)
		}
	}
	return byJob
}

// moveIntruders describes the moves of a job's intruders. Unless isPlan, it begins them, and reports whether it has.
func (sv *services) moveIntruders(j *job, intruders []*task, isPlan bool) (moves []api.Move, hasBegun bool) {
	const reason = "leaves an agent that is dedicated"
	obstacle := ""
	switch {
	case j.inProgress() != nil || j.rec.Paused || j.rec.Removing:
		obstacle = "stays on a dedicated agent, since a deploy is in progress: rebalance again after it"
	case !sv.placer.HasRoomFor(j.target().class.placing):
		obstacle = "stays on a dedicated agent, since no other can take it now: rebalance again once one can"
	}
	for _, t := range intruders {
		move := api.Move{Job: j.rec.Key, Instance: int(t.rec.Instance), Host: t.rec.Host, Reason: reason}
		switch {
		case t.rec.Replace:
		case obstacle != "":
			move.Reason = obstacle
		case !isPlan:
			rec := sv.editTask(t)
			rec.Replace, rec.Moves = true, true
			sv.emitTask(t, "task.restart_asked", reason, "")
			sv.touch(j)
			hasBegun = true
		}
		moves = append(moves, move)
	}
	return moves, hasBegun
}
