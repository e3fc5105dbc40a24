package sim

import (
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// isOneOff reports whether a job is the temporary one of a task that borrows a volume.
func isOneOff(job string) bool { return strings.Contains(job, "/volume--") }

// lends reports whether a one-off task has borrowed a volume of a job.
func (s *state) lends(job string) bool {
	for _, j := range s.jobRecords {
		if j.Volume != "" && s.volumeRecords[record.VolumeKey(job, j.Volume)] != nil {
			return true
		}
	}
	return false
}

func execOn(v *record.Volume) core.Op {
	spec := core.OneOffSpec(v)
	spec.Volumes = []api.Volume{{Name: v.Name, Path: v.Name, Size: api.MiB}}
	return core.ExecVolume{ID: v.Id, Job: expand(spec), Command: []string{"ls"}}
}

// oneOffBehaviour returns what a one-off task does. Some verifications find another disk.
func (x *executorProcess) oneOffBehaviour() behaviour {
	w, v := x.a.w, x.def.Volumes[0]
	switch {
	case v.OneOff == api.OneOffExec:
		w.cover("command runs on a volume")
		return behaviour{For: 1 + w.rng.IntN(60_000)}
	case w.chance(5):
		w.cover("volume fails its verification")
		return behaviour{For: 1, Exit: 1}
	}
	w.checks.volumes.mayErase[v.ID] = true
	return behaviour{For: 1}
}
