package sim

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// restores holds the backups of a simulation that ends by restoring one of them. It uses a separate random source.
type restores struct {
	w       *world
	rng     *rand.Rand
	backups []backup
	done    bool
}

// backup is a snapshot of the durable state.
type backup struct {
	at      time.Time
	index   uint64
	records map[string][]byte
	pending int                       // number of pending tasks
	covered map[string]map[int64]bool // see workflowChecks
}

// restoreIncarnation is the incarnation after a restore. It sorts after the first one.
const restoreIncarnation = "simm"

func newRestores(w *world) *restores {
	return &restores{w: w, rng: rand.New(rand.NewPCG(w.opts.Seed, 1<<61))}
}

// maybeBackUp occasionally takes a backup, once the framework is registered. An earlier backup has no framework ID, so
// it could not find the tasks in Mesos.
func (r *restores) maybeBackUp() {
	if !r.w.has(withRestore) || r.rng.IntN(20) != 0 {
		return
	}
	if c, ok := r.w.journal.decoded[record.KeyCluster].(*record.Cluster); ok && c.FrameworkId != "" {
		covered := map[string]map[int64]bool{}
		for job, instants := range r.w.checks.workflows.covered {
			covered[job] = maps.Clone(instants)
		}
		r.backups = append(r.backups, backup{
			r.w.now, r.w.journal.index, maps.Clone(r.w.journal.records), r.w.journal.pendingCount(), covered,
		})
	}
}

// loseAndRestore simulates a disaster: all schedulers and the journal are lost, while Mesos keeps running. An earlier
// backup starts a new incarnation.
func (r *restores) loseAndRestore() {
	w := r.w
	if len(r.backups) == 0 {
		return
	}
	w.reseed(-2)
	w.calm = true
	w.heal()
	for range 180 { // stopped agents return, and executors keep running
		for _, s := range w.schedulers {
			if s.up { // including one whose restart was pending
				s.crash()
			}
		}
		w.performEffects()
		w.moveTo(w.now.Add(time.Second))
	}
	for _, s := range w.schedulers {
		if s.up {
			s.crash()
		}
	}
	w.performEffects()
	b := r.pickBackup()
	w.trace("-- all is lost, and a backup of %s, entry %d, is restored", b.at.Format("15:04:05"), b.index)
	w.journal.restore(b)
	w.balancer.removeUnknown(w.journal.state)
	w.checks.resetAfterRestore()
	w.checks.workflows.covered = b.covered
	w.histories = newHistories(w)
	seq := w.users.seq
	w.users = newUsers(w)
	w.users.seq = seq
	r.done = true
}

// pickBackup returns a random backup or, half the time, the one with the most pending tasks: they may be running by
// now, under IDs that the new incarnation must not reuse.
func (r *restores) pickBackup() backup {
	if r.rng.IntN(2) == 0 {
		return r.backups[r.rng.IntN(len(r.backups))]
	}
	return slices.MaxFunc(r.backups, func(a, b backup) int { return cmp.Compare(a.pending, b.pending) })
}

// pendingCount returns the number of pending tasks.
func (j *journal) pendingCount() (n int) {
	for _, t := range j.live.byKey {
		if t.State == taskPending {
			n++
		}
	}
	return n
}

// restore replaces the durable state with a backup and starts a new incarnation.
func (j *journal) restore(b backup) {
	j.records = maps.Clone(b.records)
	writes, _, err := core.BeginIncarnation(j.all(), core.Restoration{
		Incarnation: restoreIncarnation, At: j.w.now.UnixMilli(), Index: b.index, MadeAt: b.at.UnixMilli(),
	})
	if err != nil {
		panic(violation(fmt.Sprintf("a new incarnation cannot begin: %v", err)))
	}
	for _, wr := range writes {
		if wr.Record == nil {
			delete(j.records, wr.Key)
			continue
		}
		if c, ok := wr.Record.(*record.Cluster); ok && j.w.opts.Mutant == MutantNoRestoreGrace {
			c.Unsettled = false
		}
		encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(wr.Record)
		if err != nil {
			panic(violation(fmt.Sprintf("record %s cannot be encoded: %v", wr.Key, err)))
		}
		j.records[wr.Key] = encoded
	}
	j.epoch++ // fences the appends that are still in flight
	j.entries = map[uint64]*entry{}
	j.state = newState(j.all())
}

// resetAfterRestore discards the checks' state about the lost incarnation. Used IDs stay used, and agents keep running
// their tasks.
func (c *checks) resetAfterRestore() {
	c.runs, c.removed, c.userChanged = map[string][]string{}, map[string]bool{}, map[string]bool{}
	c.crons, c.deploys, c.workflows = newCronChecks(), newDeployChecks(), newWorkflowChecks()
	c.holds = newHoldChecks()
	removed, unavailable := c.events.removed, c.events.unavailable // these belong to the master
	c.events = newEventChecks()
	c.events.removed, c.events.unavailable = removed, unavailable
	for _, m := range c.w.journal.decoded { // the lost incarnation has emitted events about these records
		switch m := m.(type) {
		case *record.Run:
			c.workflows.observeRestored(m)
		case *record.Agent:
			c.events.agents[m.Id] = true
		case *record.Task:
			c.events.tasks[m.Id] = &taskEvents{transitions: m.Moments(), ended: m.State.Terminal()}
		}
	}
	c.tasks.updates, c.tasks.replaceRequested = map[string]core.MesosState{}, map[string]bool{}
	for _, t := range c.w.journal.live.byKey {
		if t.Replace || t.Run == "" && len(c.w.journal.live.slots[slotOf(t)]) > 1 { // its replacement may have begun
			c.tasks.replaceRequested[t.Id] = true
		}
	}
	c.tasks.resetEntry()
	c.volumes.resetAfterRestore(c.w.journal.volumeRecords)
}

// checkNoStrayDuplicate checks that nothing is launched beside a running task that the backup does not know: that
// would be the second task of an instance or run.
func (c *checks) checkNoStrayDuplicate(older, newer *executorProcess, desc string) {
	id := older.task.TaskID.Value
	if !c.w.restores.done || core.IncarnationOf(id) == restoreIncarnation || older.ending {
		return
	}
	c.fail(
		"at most one live task: %s of %s starts as %s, and still runs as %s, which the restored backup does not know",
		desc, newer.def.Job, newer.task.TaskID.Value, id)
}
