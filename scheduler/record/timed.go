package record

import "github.com/perigee-sched/perigee/api"

// TimedScale returns the temporary scale that is in effect, or nil. It overrides autoscaling.
func (j *Job) TimedScale() *Timed { return j.timed(TimedAction_TIMED_ACTION_SCALE) }

// HasTimedPause reports whether the job is paused, and will resume by itself.
func (j *Job) HasTimedPause() bool { return j.timed(TimedAction_TIMED_ACTION_PAUSE) != nil }

// SkipHealthUntil returns when the job's checks apply again, in Unix ms, or 0 if they do now.
func (j *Job) SkipHealthUntil() int64 {
	return j.timed(TimedAction_TIMED_ACTION_SKIP_HEALTH).GetUntil()
}

func (j *Job) timed(action TimedAction) *Timed {
	for _, t := range j.GetTimed() {
		if t.Action == action {
			return t
		}
	}
	return nil
}

// KeepsTimedScale reports whether the job has a temporary scale that outlasts a spec with a number of instances. It
// does if that number is not new: the scale reverts to it anyway, or the last spec had it. current is the spec of the
// job's deploy.
func (j *Job) KeepsTimedScale(current *api.Spec, instances int) bool {
	timed := j.TimedScale()
	switch {
	case timed == nil, j.Autoscaling != nil:
		return false
	case instances == int(timed.Instances):
		return true
	case j.DeclaredInstances != nil:
		return instances == int(*j.DeclaredInstances)
	}
	return current != nil && instances == current.InitialInstances()
}
