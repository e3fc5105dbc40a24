package core

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func (s *state) writeLeader(leader *record.Leader) {
	s.leader = leader
	s.put(record.KeyLeader, leader)
}

// touch marks a job to be reconciled before the step ends.
func (s *state) touch(j *job) {
	if !j.dirty {
		j.dirty = true
		s.dirty = append(s.dirty, j)
	}
}

// wakeWorkflow marks the run of a workflow to be advanced before the step ends.
func (s *state) wakeWorkflow(w *run) {
	if !w.workflow.woken {
		w.workflow.woken = true
		s.wokenRuns = append(s.wokenRuns, w)
	}
}

// touchAt sets a timer to reconcile a job at a time, Unix ms.
func (s *state) touchAt(j *job, at int64) {
	if j.touchAt > s.now && j.touchAt <= at {
		return // an earlier timer is set
	}
	j.touchAt = max(at, s.now+1)
	s.timers.add(timer{at: j.touchAt, kind: timerTouch, job: j})
}

// touchRollouts touches all jobs with a rollout or scaling, whose deadlines count from now on, and those whose stops
// may have waited for the master. It uses timers, which have a budget in each step.
func (s *state) touchRollouts() {
	var keys []string
	for key, j := range s.jobByKey {
		if j.rollout != nil || j.isScaling() || j.rec.Wait != nil {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	for _, key := range keys {
		s.timers.add(timer{at: s.now, kind: timerTouch, job: s.jobByKey[key]})
	}
}

// nextWake returns when to step again without inputs, 0 if never.
func (s *state) nextWake() int64 {
	timer, instant := s.timers.next(), s.instants.next()
	if instant == 0 {
		return timer
	}
	if instant += s.behind; timer == 0 {
		return instant
	}
	return min(timer, instant)
}

// since returns the start time for a deploy's deadline: the latest of the given times, this scheduler's subscription,
// and the end of a restore grace period, before which no progress was visible. A clock jump also restarts it.
func (s *state) since(times ...int64) int64 {
	since := max(s.mesos.since, s.graceEndedAt, s.clockJumpedAt)
	for _, t := range times {
		since = max(since, t)
	}
	return since
}

// countsFrom returns the effective start of a wait that began at a time. A clock jump restarts the wait.
func (s *state) countsFrom(at int64) int64 { return max(at, s.clockJumpedAt) }

// inRestoreGrace reports whether the state was restored and the restore grace period has not ended.
func (s *state) inRestoreGrace() bool { return s.cluster.GetUnsettled() }

// predatesRestore reports whether a task was created before the state was restored.
func (s *state) predatesRestore(t *task) bool {
	return IncarnationOf(t.rec.Id) != s.cluster.Incarnation
}

func (s *state) editJob(j *job) *record.Job {
	return change(&s.ledger, &j.entry, proto.CloneOf, func(j *record.Job) string { return record.JobKey(j.Key) })
}

func (s *state) editDeploy(d *deploy) *record.Deploy {
	return change(&s.ledger, &d.entry, proto.CloneOf, func(d *record.Deploy) string {
		return record.DeployKey(d.Job, d.Number)
	})
}

func (s *state) editTask(t *task) *record.Task {
	t.job.clearSummary(t)
	return change(&s.ledger, &t.entry, (*record.Task).Copy, func(t *record.Task) string { return record.TaskKey(t.Id) })
}

func (s *state) editRun(r *run) *record.Run {
	return change(&s.ledger, &r.entry, (*record.Run).Copy, func(r *record.Run) string {
		return record.RunKey(r.Job, r.Id)
	})
}

func (s *state) editRollout(r *jobRollout) *record.Rollout {
	if r.fork(&s.ledger, proto.CloneOf) {
		s.write(record.RolloutKey(r.job.rec.Key), func() Record {
			if r.gone {
				if current := r.job.rollout; current != nil && !r.job.gone {
					return current.rec // a new rollout took over the key in this step
				}
				return nil
			}
			return r.rec
		})
	}
	return r.rec
}

func (s *state) editGroup(g *deployGroup) *record.Group {
	return change(&s.ledger, &g.entry, proto.CloneOf, func(g *record.Group) string { return record.GroupKey(g.Id) })
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
