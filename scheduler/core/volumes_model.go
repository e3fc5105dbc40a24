package core

import (
	"cmp"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	volumeCreating  = record.VolumeState_VOLUME_STATE_CREATING
	volumeReady     = record.VolumeState_VOLUME_STATE_READY
	volumeLost      = record.VolumeState_VOLUME_STATE_LOST
	volumeRemoving  = record.VolumeState_VOLUME_STATE_REMOVING
	volumeReleasing = record.VolumeState_VOLUME_STATE_RELEASING
)

// volume is a persistent volume. rec is durable; each leader rebuilds the other fields.
type volume struct {
	entry[*record.Volume]
	set *volumeSet

	// reserved is its reservation in Mesos, if isKnown. While sentAt is set, it is what the operations in flight will
	// make it.
	reserved      placement.Reservation
	isKnown       bool
	sentAt        int64                       // when operations were sent that no list of agents has confirmed, Unix ms
	drops         int                         // how many times in a row they had no effect
	retryAt       int64                       // Unix ms
	shortSince    int64                       // since when its agent has offered too little for it, Unix ms
	goal          volumeGoal                  // the most that its reservation keeps
	awaited       volumeGoal                  // what pending tasks need
	resident      *placement.ReservedInstance // nil unless it stands for its instance in placement
	bare          placement.BareVolume        // zero unless placement leaves headroom for it
	delivery      delivery
	isForRollback bool   // only a rollback would use it, so it does not count for the placement rules
	refusal       string // why it stays orphaned although its instance wants it

	isCheckedAfterRestore bool // see needsRestoreCheck

	borrower      *volumeSet // of the temporary job of a one-off task, or nil
	verifyInImage bool       // see failVerification
	verifiedUntil int64      // it may be destroyed until then, Unix ms
}

// delivery follows the operations of a volume to the master. They may wait long for the journal or a busy master.
type delivery struct {
	session     uint32 // the subscription in which they were sent
	inFlight    int
	respondedAt int64 // Unix ms
	failed      bool  // the last ACCEPT got no 202
}

// volumeGoal is what the specs of an instance need from one of its volumes.
type volumeGoal struct {
	forTask placement.Amounts // only one volume of an instance has these
	room    int64             // the largest size in these specs; 0 if none has the volume
}

func (g volumeGoal) max(other volumeGoal) volumeGoal {
	return volumeGoal{g.forTask.Max(other.forTask), max(g.room, other.room)}
}

// volumeSet holds the volumes of a job, which may no longer exist.
type volumeSet struct {
	key        string
	all        []*volume            // oldest first
	byInstance map[uint32][]*volume // the attached or borrowed ones, oldest first
	charged    int64                // disk space in the team's budget
	promised   int64                // the part of that which no volume has yet
	orphaned   int64                // the part that orphaned volumes have
	compared   uint64               // number of the last list of agents that it was compared with
	dirty      bool                 // is in storage.dirty
	busy       bool                 // is in volumes.busy

	// These are valid unless it is dirty.
	hasQueued bool      // some task waits for an offer
	unsettled []*volume // those whose reservation has to change
	refused   []*volume // those with a refusal

	runAgents []string // the agents that its runs were last pinned to, by deploy
	retryAt   int64    // when placement next retries the tasks that fit nowhere, Unix ms
}

// storage holds all persistent volumes.
type storage struct {
	byID   map[string]*volume
	byJob  map[string]*volumeSet
	dirty  []*volumeSet // to reconcile
	mounts map[hostMount]int
	inUse  map[string]bool // see noteInUse
	// hasNewRole means that a volume may have a role that the scheduler is not subscribed to.
	hasNewRole bool
	demand     map[string]bool // the roles in which some volume or task waits for an offer

	operations map[string][]VolumeOperation // for the next ACCEPT, by agent
	unverified []*volume                    // to verify before they are destroyed
	oneOffs    map[string]*job              // the temporary jobs
}

// hostMount is a mount disk. It may hold data for as long as a record names it, even if Mesos offers it as free.
type hostMount struct{ host, root string }

func newStorage() storage {
	return storage{byID: map[string]*volume{}, byJob: map[string]*volumeSet{}, mounts: map[hostMount]int{},
		operations: map[string][]VolumeOperation{}, oneOffs: map[string]*job{}, inUse: map[string]bool{}}
}

func (st *storage) isMountTaken(host, root string) bool { return st.mounts[hostMount{host, root}] > 0 }

func (st *storage) countMount(rec *record.Volume, n int) {
	if key := (hostMount{rec.Host, rec.Mount}); rec.Mount != "" {
		st.mounts[key] += n
		if st.mounts[key] == 0 {
			delete(st.mounts, key)
		}
	}
}

// touch marks the volumes of a job to be reconciled, and returns them.
func (st *storage) touch(job string) *volumeSet {
	set := st.byJob[job]
	if set == nil {
		set = &volumeSet{key: job, byInstance: map[uint32][]*volume{}}
		st.byJob[job] = set
	}
	if !set.dirty {
		set.dirty, st.dirty = true, append(st.dirty, set)
	}
	return set
}

func (st *storage) add(rec *record.Volume) *volume {
	v := &volume{entry: entryOf(rec), set: st.touch(rec.Job)}
	st.byID[rec.Id], v.set.all = v, insertByAge(v.set.all, v)
	st.countMount(rec, 1)
	if rec.IsAttached() {
		v.set.byInstance[rec.Instance] = insertByAge(v.set.byInstance[rec.Instance], v)
	}
	return v
}

func insertByAge(all []*volume, v *volume) []*volume {
	i, _ := slices.BinarySearchFunc(all, v, func(a, b *volume) int {
		return cmp.Or(cmp.Compare(a.rec.CreatedAt, b.rec.CreatedAt), cmp.Compare(a.rec.Id, b.rec.Id))
	})
	return slices.Insert(slices.Clip(all), i, v) // a copy, since callers may be iterating
}

func withoutVolume(all []*volume, v *volume) []*volume {
	return slices.DeleteFunc(slices.Clone(all), func(other *volume) bool { return other == v })
}

// detach takes a volume from its instance.
func (v *volume) detach() {
	all, instance := v.set.byInstance, v.rec.Instance
	if all[instance] = withoutVolume(all[instance], v); len(all[instance]) == 0 {
		delete(all, instance)
	}
}

// attached returns the volumes of an instance, oldest first. Those that it needs are on one agent. set may be nil.
func (set *volumeSet) attached(instance uint32) []*volume {
	if set == nil {
		return nil
	}
	return set.byInstance[instance]
}

// named returns a volume of an instance, or nil.
func (set *volumeSet) named(instance uint32, name string) *volume {
	for _, v := range set.attached(instance) {
		if v.rec.Name == name {
			return v
		}
	}
	return nil
}

// holder returns the volume with which the resources for a task are reserved: the oldest one that the task uses.
func (set *volumeSet) holder(cl *class, instance uint32) *volume {
	for _, v := range set.attached(instance) {
		if cl.hasVolume(v.rec.Name) {
			return v
		}
	}
	return nil
}

// anchor returns the volume that pins an instance of a class to its agent, or nil. An orphan of another name does not.
func (set *volumeSet) anchor(cl *class, instance uint32) *volume {
	if v := set.holder(cl, instance); v != nil {
		return v
	}
	for _, v := range set.attached(instance) {
		if v.isNeeded() {
			return v
		}
	}
	return nil
}

// isNeeded reports whether the volume's instance uses it, or may during a deploy.
func (v *volume) isNeeded() bool { return v.rec.IsAttached() && v.rec.Orphaned == "" }

// diskWith returns the size of all volumes once n instances have those of a spec. set may be nil.
func (set *volumeSet) diskWith(specs []api.Volume, n int) (sum int64) {
	for _, spec := range specs {
		sum += int64(n) * placement.SizeOf(spec)
	}
	if set == nil {
		return sum
	}
	for _, v := range set.all {
		size := v.rec.Size
		i := slices.IndexFunc(specs, func(spec api.Volume) bool { return spec.Name == v.rec.Name })
		if i >= 0 && v.rec.IsAttached() && int(v.rec.Instance) < n {
			size = max(size-placement.SizeOf(specs[i]), 0)
		}
		if !v.rec.IsLeaving() {
			sum += size
		}
	}
	return sum
}

// spareFor returns what a goal needs beside the volume itself.
func (v *volume) spareFor(g volumeGoal) placement.Amounts {
	spare := g.forTask
	if v.rec.Mount == "" {
		spare.Disk += max(g.room-v.reserved.Size, 0)
	}
	return spare
}

// missingFor returns what the reservation lacks for a goal.
func (v *volume) missingFor(g volumeGoal) placement.Amounts {
	return v.spareFor(g).Above(v.reserved.Spare)
}

// surplus returns what the reservation should release.
func (v *volume) surplus() placement.Amounts {
	if v.rec.State == volumeLost {
		return v.reserved.Spare
	}
	return v.reserved.Spare.Above(v.spareFor(v.goal))
}

// mayHaveData is false if it is certain that no task has had the volume. A restored record may predate its first task.
func (s *state) mayHaveData(v *volume) bool {
	return v.rec.Task != "" || v.rec.Adopted || IncarnationOf(v.rec.Id) != s.cluster.Incarnation
}

// setStorage sets the persistent volumes of a new class.
func (cl *class) setStorage(st *storage) {
	cl.volumes, cl.placing.IsMountTaken = cl.spec.PersistentVolumes(), st.isMountTaken
	if cl.isStateful() {
		cl.replaceAfter = -1
	}
}

func (cl *class) isStateful() bool { return len(cl.volumes) > 0 }

func (cl *class) hasVolume(name string) bool {
	return slices.ContainsFunc(cl.volumes, func(v api.Volume) bool { return v.Name == name })
}

// statefulInstances returns how many instances of a job, which may be nil, keep their reservations.
func (j *job) statefulInstances() int {
	switch {
	case j == nil || j.rec.Removing:
		return 0
	case j.kind() == api.KindService:
		return j.reservedInstances()
	}
	return 1
}

// hasStatefulInstance reports whether an instance of a job, which may be nil, keeps its reservation. A rollback to a
// spec with per_agent can leave gaps in the numbers.
func (j *job) hasStatefulInstance(instance uint32) bool {
	return int(instance) < j.statefulInstances() && !slices.Contains(j.rec.Vacant, instance)
}

// editVolume returns the record for modification, and schedules the reconciliation of the job's volumes.
func (s *state) editVolume(v *volume) *record.Volume {
	s.storage.touch(v.rec.Job)
	return s.annotateVolume(v)
}

// annotateVolume is like editVolume, for fields that no decision depends on.
func (s *state) annotateVolume(v *volume) *record.Volume {
	return change(&s.ledger, &v.entry, proto.CloneOf, func(v *record.Volume) string {
		return record.VolumeKey(v.Job, v.Id)
	})
}

func (s *state) createVolume(rec *record.Volume) *volume {
	v := s.storage.add(rec)
	create(&s.ledger, &v.entry, record.VolumeKey(rec.Job, rec.Id))
	return v
}

// dropVolume deletes the record of a volume.
func (s *state) dropVolume(v *volume) {
	s.editVolume(v)
	v.detach()
	v.gone, v.set.all = true, withoutVolume(v.set.all, v)
	delete(s.storage.byID, v.rec.Id)
	s.placer.ReplaceReservation(v.resident, nil)
	v.resident = nil
	s.updateHeadroom(v)
	s.touchBorrower(v)
	s.storage.countMount(v.rec, -1)
}

func (s *state) emitVolume(v *volume, typ, message string) {
	rec := v.rec
	s.emit(&record.Event{Type: typ, Job: rec.Job, Object: rec.Id, Agent: rec.Agent, Host: rec.Host,
		Message: "volume " + rec.Name + " of instance " + strconv.Itoa(int(rec.Instance)) + " " + message})
}

// userOf returns the live task that has a volume, or nil.
func (s *state) userOf(v *volume) *task {
	if t := s.taskByID[v.rec.Task]; t != nil && t.live() {
		return t
	}
	return nil
}

// clusterLabel tells our reservations from those of another Perigee with the same role. Unlike the framework's ID and
// the incarnation, it survives a restore, unless that leaves the volumes to the original cluster.
func (s *state) clusterLabel() string { return base36(uint64(s.cluster.CreatedAt)) }

func (s *state) touchBorrower(v *volume) {
	if v.borrower != nil {
		s.touch(s.jobByKey[v.borrower.key])
	}
}
