package sim

import (
	"maps"
	"slices"
	"time"

	mesosapi "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/devcluster/model"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file has the work and the faults of persistent volumes.

// mountDisks returns the mount disks of agent i. Each is large enough for any volume.
func mountDisks(i int) (disks []mesosapi.Resource) {
	for n, root := range []string{"/mnt/a", "/mnt/b", "/mnt/c"}[:i%4] {
		disks = append(disks, mesosapi.Resource{
			Name: "disk", Type: mesosapi.SCALAR.Enum(), Scalar: &mesosapi.Value_Scalar{Value: float64(2000 + 500*n)},
			Disk: &mesosapi.Resource_DiskInfo{Source: &mesosapi.Resource_DiskInfo_Source{
				Type:  mesosapi.Resource_DiskInfo_Source_MOUNT,
				Mount: &mesosapi.Resource_DiskInfo_Source_Mount{Root: &root},
			}},
		})
	}
	return disks
}

// addVolumes usually keeps the volumes that a job has, and sometimes adds more or makes them larger.
func addVolumes(w *world, spec *api.Spec) {
	j := w.journal.job(spec.Job)
	switch {
	case j != nil && w.checks.spec(j).IsStateful() && !w.chance(6):
		old := w.checks.spec(j)
		spec.Volumes, spec.Image, spec.Containerizer = old.PersistentVolumes(), old.Image, old.Containerizer
	case w.chance(2), j != nil && w.chance(2):
		return
	}
	if name := []string{"data", "data", "index", "wal"}[w.rng.IntN(4)]; len(spec.Volumes) == 0 ||
		w.chance(3) && !slices.ContainsFunc(spec.Volumes, func(v api.Volume) bool { return v.Name == name }) {
		spec.Volumes = append(spec.Volumes, api.Volume{Name: name, Path: name, Size: 500 * api.MiB})
	}
	for i := range spec.Volumes {
		v := &spec.Volumes[i]
		if spec.Image != "" {
			v.Path = "/" + v.Name
		}
		if v.Name == "wal" {
			v.Disk = api.DiskMount
		} else if w.chance(3) {
			v.Size += api.Bytes(w.rng.IntN(800)) * api.MiB
		}
	}
	spec.Resources.CPUs += float64(w.rng.IntN(3)) / 4
	spec.Resources.Memory += api.Bytes(w.rng.IntN(3)) * 100 * api.MiB
	spec.Resources.Disk = api.Bytes(w.rng.IntN(3)) * 50 * api.MiB
}

// actOnVolume abandons, reattaches, removes or runs a command on a volume, preferably one that is not ready.
func (u *users) actOnVolume() {
	all := u.w.journal.volumes()
	if !u.w.chance(4) {
		all = slices.DeleteFunc(all, func(v *record.Volume) bool { return v.Status() == api.VolumeReady })
	}
	if len(all) == 0 {
		return
	}
	v := all[u.w.rng.IntN(len(all))]
	switch w, vc := u.w, &u.w.checks.volumes; {
	case v.AwaitsChoice():
		u.submit(core.ReattachVolume{ID: v.Id})
	case w.chance(4):
		u.submit(execOn(v))
		u.submit(core.AcceptVolume{ID: v.Id})
	case v.Abandoned && w.chance(2):
		vc.reattachRequested[slot{v.Job, v.Instance}] = true
		u.submit(core.ReattachVolume{ID: v.Id})
	case v.Orphaned == "" && !w.chance(3):
		u.submit(core.AbandonVolume{ID: v.Id})
	default:
		op := core.RemoveVolume{ID: v.Id, Forget: v.UnreachableAt != 0 && w.chance(2), Force: w.chance(4)}
		vc.removalRequested[v.Id], vc.mayErase[v.Id] = true, vc.mayErase[v.Id] || op.Force
		u.submit(op)
	}
}

// chooseVolumes keeps each instance that waits for a choice on the volume that it has.
func (u *users) chooseVolumes() {
	for _, v := range u.w.journal.volumes() {
		if v.AwaitsChoice() {
			u.submit(core.ReattachVolume{ID: v.Id})
		}
	}
}

// resetAgent reboots a machine, whose agent returns with a new ID.
func (w *world) resetAgent() {
	a := w.pickBusyAgent()
	if !a.up {
		return
	}
	w.stopFor(a, w.randDuration(3*time.Minute))
	a.reboot()
	delete(w.inactive, a)
	a.clearState()
}

// clearState makes a stopped agent start with a new ID. It keeps its volumes unless its disk is wiped.
func (a *agent) clearState() {
	w := a.w
	if !w.has(withVolumes) || w.chance(3) {
		clear(a.records)
		w.checks.observeWipe(a)
		return
	}
	w.trace("agent %s loses its ID, and keeps its volumes", a.name)
	maps.DeleteFunc(a.records, func(key string, _ []byte) bool { return key != model.ResourcesRecord })
}

// disturbOperations makes the master drop an operation of an ACCEPT, or the agent miss all of them.
func (s *schedulerProcess) disturbOperations(accept core.Accept, call *scheduler.Call_Accept) {
	w := s.w
	if len(accept.Operations) == 0 || call == nil {
		return
	}
	w.trace("scheduler %d: operations %v", s.number, accept.Operations)
	for _, a := range w.agents {
		if !a.up && a.lastID == accept.Agent {
			a.hasMissedOperation = true
		}
	}
	switch {
	case !w.losesMessages():
	case w.chance(8):
		i := w.rng.IntN(len(accept.Operations))
		w.trace("  the master drops operation %d", i)
		w.cover("operation dropped")
		call.Operations = slices.Delete(call.Operations, i, i+1)
	case w.chance(12):
		for _, a := range w.agents {
			if w.model.AgentID(a.name) == accept.Agent {
				a.loseOperations()
			}
		}
	case w.chance(20):
		w.cover("scheduler dies after an operation")
		w.after(0, w.crashScheduler)
	}
}

// loseOperations makes an agent miss operations until it restarts, within a minute.
func (a *agent) loseOperations() {
	w := a.w
	w.trace("  agent %s gets no operations", a.name)
	w.cover("operation never reaches its agent")
	w.model.LoseOperations(a.name)
	a.hasMissedOperation = true
	w.after(w.randDuration(time.Minute), func() { w.stopFor(a, w.randDuration(10*time.Second)) })
}
