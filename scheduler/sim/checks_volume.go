package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	mesosapi "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/devcluster/model"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	volumeCreating = record.VolumeState_VOLUME_STATE_CREATING
	volumeReady    = record.VolumeState_VOLUME_STATE_READY
	volumeLost     = record.VolumeState_VOLUME_STATE_LOST
	volumeRemoving = record.VolumeState_VOLUME_STATE_REMOVING
)

// volumeChecks follow the volumes on the agents' disks. Unless noted, the keys are the IDs of volumes.
type volumeChecks struct {
	onDisk           map[string]*diskVolume
	recorded         map[string]bool // it has had a durable record
	removalRequested map[string]bool
	givenUp          map[string]bool   // a user has abandoned or removed it
	retired          map[string]bool   // the same, since the last restore
	lastUsed         map[string]string // ID by purpose

	mayErase          map[string]bool // a task has verified it, or a user has forced its removal
	reattachRequested map[slot]bool
	lastSpec          map[string]*parsedSpec // of its last task, unless it has been orphaned since
	hasRun            map[deployID]bool      // the journal has had a running task of it with volumes
}

// diskVolume is a volume that exists on an agent.
type diskVolume struct {
	agent        *agent
	job, purpose string
}

func purposeOf(r *mesosapi.Resource) string {
	return fmt.Sprintf("%s of instance %s of %s", labelOf(r, "name"), labelOf(r, "instance"), labelOf(r, "job"))
}

func newVolumeChecks() volumeChecks {
	return volumeChecks{onDisk: map[string]*diskVolume{}, recorded: map[string]bool{}, givenUp: map[string]bool{},
		removalRequested: map[string]bool{}, retired: map[string]bool{}, lastUsed: map[string]string{},
		mayErase: map[string]bool{}, reattachRequested: map[slot]bool{}, lastSpec: map[string]*parsedSpec{},
		hasRun: map[deployID]bool{}}
}

// resetAfterRestore forgets what neither the backup nor an agent knows.
func (vc *volumeChecks) resetAfterRestore(restored map[string]*record.Volume) {
	for _, v := range restored {
		vc.givenUp[v.Id] = vc.givenUp[v.Id] || v.Abandoned // even if it was reattached after the backup
	}
	clear(vc.retired)
	clear(vc.lastSpec)
	clear(vc.hasRun)
	maps.DeleteFunc(vc.lastUsed, func(_, id string) bool { return vc.onDisk[id] == nil })
}

// excuseUndiscovered gives up the volumes that a restored scheduler cannot find, because their agents are down.
func (c *checks) excuseUndiscovered() {
	if !c.w.restores.done {
		return
	}
	for id, v := range c.volumes.onDisk {
		if !v.agent.up && c.w.journal.decoded[record.VolumeKey(v.job, id)] == nil {
			c.volumes.givenUp[id] = true
		}
	}
}

func (c *checks) volumeWritten(before, after *record.Volume) {
	vc, id := &c.volumes, max(before.GetId(), after.GetId())
	c.w.trace("volume %s: %v", id, after)
	vc.recorded[id] = true
	if t := c.w.journal.task(after.GetTask()); t != nil && !t.State.Terminal() && after.Orphaned == "" {
		vc.lastSpec[id] = c.specOf(c.w.journal.deploy(t.Job, t.Deploy))
	} else if after.GetOrphaned() != "" {
		delete(vc.lastSpec, id)
	}
	wasForgotten := before == nil && vc.retired[id] // one entry may find it as abandoned, and reattach it
	wasAbandoned := before.GetAbandoned() || wasForgotten
	if vc.reattachRequested[slot{after.GetJob(), after.GetInstance()}] && after.Abandoned != wasAbandoned {
		vc.givenUp[id], vc.retired[id] = after.Abandoned, after.Abandoned // they change places
	}
	if vc.retired[id] && after != nil && after.IsAttached() {
		c.fail("a volume that was given up is not used again: %v", after)
	}
	// One entry may forget a volume, and find it again.
	hasReappeared := before.GetUnreachableAt() != 0 && after.GetAdopted() && after.Abandoned
	if vc.removalRequested[id] && (after == nil || after.State == volumeRemoving || hasReappeared) ||
		strings.HasPrefix(after.GetOrphaned(), "abandoned by request-") {
		vc.givenUp[id], vc.retired[id] = true, true
	}
	switch {
	case after == nil && before.UnreachableAt != 0 && !before.IsLeaving() && vc.removalRequested[id]:
		c.w.cover("volume forgotten")
	case after == nil:
	case before == nil && after.Adopted:
		c.w.cover("reservation adopted")
	case before == nil:
	case before.Agent != after.Agent:
		c.w.cover("volume follows its agent to a new ID")
	case before.State == volumeReady && after.State == volumeCreating:
		c.w.cover("volume created again")
	}
}

func (c *checks) checkVolumeCreated(e model.CreateVolume) {
	vc, id, purpose := &c.volumes, e.Volume.Disk.Persistence.ID, purposeOf(&e.Volume)
	c.w.trace("%v: %s", e, purpose)
	if !vc.recorded[id] {
		c.fail("durable before visible: volume %s is created, and the journal does not know it", id)
	}
	for _, other := range slices.Sorted(maps.Keys(vc.onDisk)) {
		if other == id || vc.onDisk[other].purpose == purpose && !vc.givenUp[other] && !vc.givenUp[id] {
			c.fail("never a second volume: %s is created as %s, and exists as %s", purpose, id, other)
		}
	}
	vc.onDisk[id] = &diskVolume{c.w.byName[e.Agent], labelOf(&e.Volume, "job"), purpose}
}

func (c *checks) checkVolumeDestroyed(e model.DestroyVolume) {
	vc, id := &c.volumes, e.Volume.Disk.Persistence.ID
	c.w.trace("%v", e)
	c.w.cover("volume destroyed")
	if !vc.removalRequested[id] || !vc.givenUp[id] {
		c.fail("only a user destroys data: nobody has removed volume %s", id)
	}
	if !vc.mayErase[id] {
		c.fail("a volume is verified before it is destroyed: %s was not", id)
	}
	delete(vc.onDisk, id)
}

func (c *checks) observeWipe(a *agent) {
	c.w.trace("the disk of agent %s is wiped", a.name)
	maps.DeleteFunc(c.volumes.onDisk, func(_ string, v *diskVolume) bool { return v.agent == a })
}

// isOfRemovedJob reports whether old, which Mesos has reported as gone, has no record and none of next's volumes.
func (c *checks) isOfRemovedJob(old, next *executorProcess) bool {
	isShared := func(v api.Volume) bool {
		return slices.ContainsFunc(next.def.Spec.Volumes, func(own api.Volume) bool { return own.Name == v.Name })
	}
	return c.w.journal.task(old.task.TaskID.Value) == nil && !slices.ContainsFunc(old.def.Spec.Volumes, isShared)
}

// checkWriter checks that a task that starts has its instance's data, and is its only writer.
func (c *checks) checkWriter(x *executorProcess) {
	vc, task := &c.volumes, x.task.TaskID.Value
	for _, o := range x.a.executors {
		for _, v := range o.def.Volumes {
			isSame := func(own api.AttachedVolume) bool { return own.ID == v.ID }
			if o != x && !o.taskEnded && slices.ContainsFunc(x.def.Volumes, isSame) {
				c.fail("never two writers: %s starts on volume %s beside %s", task, v.ID, o.task.TaskID.Value)
			}
		}
	}
	if isOneOff(x.def.Job) {
		return
	}
	isWriter := func(x *executorProcess) bool {
		return len(x.def.Volumes) > 0 && !x.taskEnded &&
			!slices.ContainsFunc(x.def.Volumes, func(v api.AttachedVolume) bool { return vc.givenUp[v.ID] })
	}
	for _, spec := range x.def.Spec.PersistentVolumes() {
		c.checkAttached(x, spec)
	}
	if !isWriter(x) {
		return
	}
	for _, a := range c.w.agents {
		for _, id := range a.containerIDs() {
			o := a.executors[id]
			isSameInstance := o != x && o.def.Job == x.def.Job && o.def.Instance == x.def.Instance
			if isSameInstance && isWriter(o) && !c.isOfRemovedJob(o, x) {
				c.fail("never two writers: %s starts, and %s still runs", task, o.task.TaskID.Value)
			}
		}
	}
}

func (c *checks) checkAttached(x *executorProcess, spec api.Volume) {
	vc, task, resources := &c.volumes, x.task.TaskID.Value, x.task.Executor.Resources
	purpose := fmt.Sprintf("%s of instance %d of %s", spec.Name, x.def.Instance, x.def.Job)
	i := slices.IndexFunc(resources, func(r mesosapi.Resource) bool { return r.Disk != nil && purposeOf(&r) == purpose })
	if i < 0 || amountsOf(&resources[i]).Disk < placement.SizeOf(spec) {
		c.fail("a task has the volumes of its spec: %s lacks %s with %v", task, purpose, spec.Size)
	}
	id, last := resources[i].Disk.Persistence.ID, vc.lastUsed[purpose]
	switch {
	case vc.retired[id]: // after the launch
		return
	case id == last && x.def.Run != "":
		c.w.cover("run finds its data")
	case id == last && spec.Disk == api.DiskMount:
		c.w.cover("instance finds its mount disk")
	case id == last:
		c.w.cover("instance finds its data")
	case last != "" && !vc.givenUp[last]:
		c.fail("an instance keeps its data: %s gets %s as %s, which was %s", task, id, purpose, last)
	}
	vc.lastUsed[purpose] = id
}
