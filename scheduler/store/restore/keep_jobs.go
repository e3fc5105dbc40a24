package restore

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// laterJob returns a job of the backup as the later state has it, or nil if it was removed since.
func (k *keeper) laterJob(job string) *record.Job {
	old := recordOf[*record.Job](k.state, record.JobKey(job))
	newer := recordOf[*record.Job](k.later, record.JobKey(job))
	if old == nil || newer == nil || newer.CreatedAt != old.CreatedAt {
		return nil
	}
	return newer
}

// keepPauses pauses the jobs that were paused since the backup. One that was resumed since stays paused.
func keepPauses(k *keeper) {
	if k.later == nil {
		return
	}
	var paused []string
	for key, j := range recordsOf[*record.Job](k.state.Clone(), record.PrefixJob) {
		newer := k.laterJob(j.Key)
		isPausedForGood := j.Paused && !slices.ContainsFunc(j.Timed, isTimedPause)
		if !newer.GetPaused() || isPausedForGood {
			continue
		}
		pause(j, newer.PauseReason)
		if i := slices.IndexFunc(newer.Timed, isTimedPause); i >= 0 {
			j.Timed = append(j.Timed, newer.Timed[i])
		}
		k.put(key, j)
		paused = append(paused, j.Key)
	}
	k.note("the pauses of jobs", paused)
}

func isTimedPause(t *record.Timed) bool { return t.Action == record.TimedAction_TIMED_ACTION_PAUSE }

// pause pauses a job without an end.
func pause(j *record.Job, reason string) {
	j.Paused, j.PauseReason = true, reason
	j.Timed = slices.DeleteFunc(j.Timed, isTimedPause)
}

// keepInterruptedCommands pauses each job on whose volume a `volume exec` was running when the schedulers stopped.
func keepInterruptedCommands(k *keeper) {
	if k.later == nil {
		return
	}
	borrowed := map[string]bool{}
	for _, j := range recordsOf[*record.Job](k.later, record.PrefixJob) {
		if api.OneOff(j.OneOff) == api.OneOffExec && !j.Removing {
			borrowed[j.Volume] = true
		}
	}
	for _, v := range recordsOf[*record.Volume](k.later, record.PrefixVolume) {
		owner := recordOf[*record.Job](k.state, record.JobKey(v.Job))
		if owner != nil && borrowed[v.Id] && v.IsAttached() {
			pause(owner, "a command on volume "+v.Id+" may be half done: check the data before you resume the job")
			k.put(record.JobKey(v.Job), owner)
		}
	}
}

// keepUpstreams adds the addresses that a job has given to its load balancer since the backup, so that the first leader
// removes the outdated ones even if the load balancer cannot list them.
func keepUpstreams(k *keeper) {
	for key, u := range recordsOf[*record.Upstreams](k.state.Clone(), record.PrefixUpstreams) {
		newer := recordOf[*record.Upstreams](k.replaced, key)
		for _, each := range slices.Concat(newer.GetAll(), newer.GetChange().GetAdd()) {
			isSame := func(old *record.Upstream) bool { return old.Address == each.Address && old.Group == each.Group }
			if !slices.ContainsFunc(u.All, isSame) {
				added := proto.CloneOf(each)
				added.Unsure = true
				u.All = append(u.All, added)
			}
		}
		k.put(key, u)
	}
}
