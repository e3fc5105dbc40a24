package core

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Restoration describes a restore from a backup, which starts a new incarnation of the state.
type Restoration struct {
	Incarnation string // a fresh random name
	At          int64  // Unix ms
	By          string // who restored it
	// Index and MadeAt (Unix ms) of the backup.
	Index  uint64
	MadeAt int64
	// NewFramework forgets the framework id, and with it the tasks that Mesos runs.
	NewFramework bool
	// Copy means that the backup is of a cluster with another name.
	Copy bool
	// LeavesVolumes means that the persistent volumes stay with the original cluster, which may be running on the same
	// agents with the same role.
	LeavesVolumes bool
	// KeptNewest means that the records have the facts of the cluster's newest state, as far as a restore keeps any.
	KeptNewest bool
}

// The new incarnation must not reuse numbers that the lost one may have used after the backup was made. IDs differ by
// incarnation; plain counters skip more values than can have been used.
const (
	sequenceGap = 1_000_000
	revisionGap = 1_000_000 // so that no ETag of the lost incarnation matches
	deployGap   = 100       // for each job, and then up to the next hundred
	userGap     = 500       // IDs of the users of new stages
)

// BeginIncarnation returns the writes and events that start a new incarnation from the records of a backup. All other
// records stay unchanged: the first leader reconciles them.
func BeginIncarnation(records iter.Seq2[string, Record], l Restoration) ([]Write, []*record.Event, error) {
	b := restoreWriter{restore: l, oneOffs: map[string]bool{}}
	var tasks []*record.Task
	runs, deploys := map[string]*record.Run{}, map[string]*record.Deploy{}
	for key, m := range records {
		switch m := m.(type) {
		case *record.Cluster:
			b.before = m
		case *record.Leader:
			b.put(key, nil)
		case *record.Recorder:
			b.put(key, nil) // histories report their positions anew
		case *record.Quarantine:
			if key == record.KeySuspect {
				b.put(key, nil) // the backup was made during a slow step, which is not a failure
			}
		case *record.Job:
			b.putJob(key, m)
			b.oneOffs[m.Key] = m.OneOff != ""
		case *record.Upstreams: // the lost incarnation may have changed them
			next := proto.CloneOf(m)
			next.Change, next.Restored, next.RetryAt = nil, true, 0
			b.put(key, next)
		case *record.Webhook:
			next := proto.CloneOf(m)
			next.Revision += revisionGap
			b.put(key, next)
		case *record.Task:
			if m.State == taskPending {
				tasks = append(tasks, m)
			}
		case *record.Volume:
			b.putVolume(key, m)
		case *record.Deploy:
			deploys[key] = m
		case *record.Run:
			if m.State == runActive {
				runs[key] = m
			}
		}
	}
	if b.before == nil {
		return nil, nil, fmt.Errorf("there is no record %q", record.KeyCluster)
	}
	b.putCluster()
	made := time.UnixMilli(l.MadeAt).UTC().Format(time.RFC3339)
	b.emit(&record.Event{Type: "scheduler.restored", Object: l.Incarnation,
		Message: fmt.Sprintf("from a backup of %s, entry %d of incarnation %s", made, l.Index, b.before.Incarnation)})
	for _, t := range tasks {
		b.renameTask(t, runs)
	}
	b.cancelWorkflows(runs, deploys)
	return b.writes, b.events, nil
}

type restoreWriter struct {
	restore Restoration
	before  *record.Cluster
	after   *record.Cluster
	seq     uint64
	oneOffs map[string]bool // by job; their tasks have no events
	writes  []Write
	events  []*record.Event
}

func (b *restoreWriter) emit(e *record.Event) {
	e.At, e.Actor = b.restore.At, b.restore.By
	b.events = append(b.events, e)
}

func (b *restoreWriter) put(key string, m Record) {
	b.writes = append(b.writes, Write{Key: key, Record: m})
}

// putCluster writes the cluster record of the new incarnation. Nothing is launched until the first leader knows which
// tasks Mesos runs.
func (b *restoreWriter) putCluster() {
	b.after = proto.CloneOf(b.before)
	b.after.Incarnation, b.after.Unsettled = b.restore.Incarnation, true
	b.after.Secret = nil // the first leader sets another, for everything but the keys of earlier tasks
	if b.restore.NewFramework {
		b.after.FrameworkId = ""
	}
	if b.restore.LeavesVolumes {
		b.after.CreatedAt = b.restore.At // see clusterLabel
	}
	b.seq = b.before.SequenceThrough + sequenceGap
	b.after.Restores = append(b.after.Restores,
		&record.Restored{Incarnation: b.before.Incarnation, Index: b.restore.Index,
			MadeAt: b.restore.MadeAt, At: b.restore.At, By: b.restore.By, Secret: b.before.Secret,
			KeptNewest: b.restore.KeptNewest})
	if b.restore.Copy || b.restore.NewFramework {
		for _, r := range b.after.Restores {
			r.Secret = nil
		}
	}
	b.after.SequenceThrough = b.seq
	b.put(record.KeyCluster, b.after)
}

func (b *restoreWriter) putJob(key string, m *record.Job) {
	next := proto.CloneOf(m)
	next.Revision += revisionGap
	used := max(m.LastDeploy, m.DeployFloor) + deployGap
	next.DeployFloor = (used + 99) / 100 * 100
	b.put(key, next)
}

// putVolume calls off a removal: it may have failed after the backup, and the volume may be in use again.
func (b *restoreWriter) putVolume(key string, m *record.Volume) {
	next := proto.CloneOf(m)
	switch leaves := b.restore.LeavesVolumes; {
	case leaves && !m.IsLeaving():
		next.State = volumeLost // so that no task is launched on it, although it is offered
	case !leaves && m.State == volumeRemoving:
		next.CallOffRemoval(record.RemovalRestored, b.restore.At)
	default:
		return
	}
	b.put(key, next)
}

// renameTask gives a pending task a new ID. The lost incarnation may have launched it under the old one, and an ID must
// never be launched twice. Such a task becomes an ordinary stray.
func (b *restoreWriter) renameTask(t *record.Task, runs map[string]*record.Run) {
	b.seq++
	b.after.SequenceThrough = max(b.after.SequenceThrough, b.seq)
	next := t.Copy()
	next.Id = TaskID(b.restore.Incarnation, b.seq)
	b.put(record.TaskKey(next.Id), next)
	if b.oneOffs[t.Job] {
		b.put(record.TaskKey(t.Id), nil)
	} else {
		b.endTask(t, "replaced by task "+next.Id+" in a restore")
		b.emit(taskEvent(next, "task.pending", next.Message, ""))
	}
	key := record.RunKey(t.Job, t.Run)
	if r := runs[key]; t.Run != "" && r != nil && r.Task == t.Id {
		run := r.Copy()
		run.Task = next.Id
		b.put(key, run)
	}
}

// endTask kills a pending task. Like any finished task, it stays in the journal until the history has it.
func (b *restoreWriter) endTask(t *record.Task, message string) {
	at := max(b.restore.At, t.StateAt)
	ended := t.Copy()
	ended.State, ended.Message, ended.Reason = taskKilled, message, ""
	ended.StateAt, ended.EndedAt, ended.Withdrawn = at, at, true
	ended.StopAt, ended.StopReason = at, record.Optional(message)
	ended.Timeline = appendMoments(slices.Clip(t.Timeline),
		&record.Timeline{Moments: []*record.Moment{{At: at, State: taskKilled, Message: message}}})
	b.put(record.TaskKey(t.Id), ended)
	b.emit(taskEvent(ended, "task.killed", message, ""))
}

const restoredReason = "stopped by a restore, since its cleanup may have run after the backup: rerun it"

// HasUnfinishedTeardown reports whether a run is an active run of a workflow, and has a teardown that has not ended.
// d is its deploy, and may be nil.
func HasUnfinishedTeardown(w *record.Run, d *record.Deploy) bool {
	return hasUnfinishedTask(w, d, func(_ *api.Spec, t *api.WorkflowTask) bool { return t.IsTeardown() })
}

// HasUnfinishedCleanup is like HasUnfinishedTeardown, and also counts a task with when: ended, unless the workflow says
// that those delete nothing.
func HasUnfinishedCleanup(w *record.Run, d *record.Deploy) bool {
	return hasUnfinishedTask(w, d, func(spec *api.Spec, t *api.WorkflowTask) bool {
		mayDelete := t.When == api.WhenEnded && spec.AfterCleanup != api.AfterCleanupKeep
		return t.IsTeardown() || mayDelete
	})
}

func hasUnfinishedTask(w *record.Run, d *record.Deploy, matches func(*api.Spec, *api.WorkflowTask) bool) bool {
	if w.State != runActive || w.Progress == nil {
		return false
	}
	spec, err := api.ParseSpec(d.GetSpec())
	if err != nil {
		return false // the leader quarantines the job
	}
	hasEnded := map[int]bool{} // by the position of the task's name
	for _, o := range w.Progress.Tasks {
		hasEnded[int(o.Task)] = flow.State(o.State).Ended()
	}
	for rank, name := range slices.Sorted(maps.Keys(spec.Tasks)) {
		if matches(spec, spec.Tasks[name]) && !hasEnded[rank] {
			return true
		}
	}
	return false
}

// cancelWorkflows cancels the runs with unfinished cleanups. The lost incarnation may have run those, and then the
// results of the runs' tasks are gone. The first leader stops the tasks, and runs the cleanups.
func (b *restoreWriter) cancelWorkflows(runs map[string]*record.Run, deploys map[string]*record.Deploy) {
	for _, key := range slices.Sorted(maps.Keys(runs)) {
		w := runs[key]
		d := deploys[record.DeployKey(w.Job, w.Deploy)]
		if w.IsStopping() || !HasUnfinishedCleanup(w, d) {
			continue
		}
		spec, _ := api.ParseSpec(d.Spec) // HasUnfinishedCleanup has parsed it
		next := proto.CloneOf(w)
		next.Stop, next.Reason = flow.StopRestored, restoredReason
		next.Resolved = flow.NewGraph(spec).WithTeardownsOutstanding(w)
		b.put(key, next)
	}
}

// adaptToKeptPauses ends the rollbacks and kept sets of the jobs that a restore has paused, as a request would have.
func (c *Core) adaptToKeptPauses() {
	if !c.cluster.Unsettled {
		return
	}
	for _, key := range sortedKeys(c.jobByKey) {
		if j := c.jobByKey[key]; j.rec.Paused && j.rollout != nil && !j.rollout.rec.IsBefore() {
			c.rollouts.pauseRollout(j)
		}
	}
}
