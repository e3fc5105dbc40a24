package core

import (
	"container/list"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A run of a job with auto_memory gets a memory limit based on the usage of similar earlier runs.

// maxEstimates limits the estimates of a job: more than any job has tests. Beyond it, the least recently used are
// evicted.
const maxEstimates = 20_000

// estimates is a job's LRU cache of memory estimates, by estimateKey. Its zero value is empty.
type estimates struct {
	byKey map[string]*estimate
	lru   list.List // of *estimate, by when they were last used
}

type estimate struct {
	entry[*record.Estimate]
	elem *list.Element
}

func (es *estimates) add(rec *record.Estimate) *estimate {
	if es.byKey == nil {
		es.byKey = map[string]*estimate{}
	}
	e := &estimate{entry: entryOf(rec)}
	e.elem = es.lru.PushBack(e)
	es.byKey[rec.Runs] = e
	return e
}

// estimateKey hashes the parameters that determine a run's memory needs. Runs with equal keys share an estimate.
func estimateKey(auto *api.AutoMemory, parameters map[string]string) string {
	hash := sha256.New()
	for _, name := range auto.Names() {
		fmt.Fprintf(hash, "%q=%q\n", name, parameters[name])
	}
	return hex.EncodeToString(hash.Sum(nil)[:8])
}

func (s *state) editEstimate(e *estimate) *record.Estimate {
	return change(&s.ledger, &e.entry, proto.CloneOf, func(e *record.Estimate) string {
		return record.EstimateKey(e.Job, e.Runs)
	})
}

func (s *state) dropEstimate(j *job, e *estimate) {
	s.editEstimate(e)
	e.gone = true
	j.estimates.lru.Remove(e.elem)
	delete(j.estimates.byKey, e.rec.Runs)
}

func (rn *runs) dropEstimates(j *job) {
	for first := j.estimates.lru.Front(); first != nil; first = j.estimates.lru.Front() {
		rn.dropEstimate(j, first.Value.(*estimate))
	}
}

// autoMemoryOf returns the settings that size a run's memory, nil if there are none or the run has its own. The usage
// of such a run does not count either: it was started as an exception.
func (cl *class) autoMemoryOf(r *run) *api.AutoMemory {
	if r.hasOwnMemory() {
		return nil
	}
	return cl.spec.AutoMemory
}

func (r *run) hasOwnMemory() bool { return r.ownResources().GetMemory() != 0 }

// estimateMemory returns the memory of a run's next task in MiB. It gets first if no earlier run is like it.
func (r *run) estimateMemory(auto *api.AutoMemory, first api.Bytes) uint32 {
	return max(toMiB(r.learnedMemory(auto, first)), r.rec.Memory)
}

// learnedMemory returns the memory that the usage of earlier runs like r calls for, or first if there are none.
func (r *run) learnedMemory(auto *api.AutoMemory, first api.Bytes) api.Bytes {
	e := r.job.estimates.byKey[estimateKey(auto, r.binding().all())]
	if e == nil {
		return first
	}
	return auto.After(api.Bytes(e.rec.Expected()) * api.MiB)
}

// leastMemory returns the MiB that a run needs according to earlier runs like it, or 0 if there are none. It is a tenth
// below their usage, which can exceed a task's memory by the share of its executor.
func (r *run) leastMemory(auto *api.AutoMemory) uint32 {
	e := r.job.estimates.byKey[estimateKey(auto, r.binding().all())]
	if e == nil {
		return 0
	}
	return e.rec.Expected() / 10 * 9
}

// recordMemoryUsage adds a task's memory usage to the estimate for its run.
func (rn *runs) recordMemoryUsage(t *task) {
	auto := t.class.autoMemoryOf(t.run)
	if auto == nil || t.rec.State != taskFinished && t.rec.State != taskFailed {
		return
	}
	used := (t.rec.UsedMemory + 1023) / 1024
	if isOutOfMemory(t.rec) { // how much it would have used is not known
		used = max(used, t.rec.Memory)
	}
	if used == 0 || understatesMemory(t, auto, used) {
		return
	}
	es, key := &t.job.estimates, estimateKey(auto, t.run.binding().all())
	e := es.byKey[key]
	if e == nil {
		if len(es.byKey) >= maxEstimates {
			rn.dropEstimate(t.job, es.lru.Front().Value.(*estimate))
		}
		e = es.add(&record.Estimate{Job: t.job.rec.Key, Runs: key})
	}
	rn.editEstimate(e).Add(used, rn.now)
	es.lru.MoveToBack(e.elem)
}

// understatesMemory reports whether a task has failed, and its usage in MiB would lower the estimate. It may have
// failed before its peak, as all tests of a broken build do.
func understatesMemory(t *task, auto *api.AutoMemory, used uint32) bool {
	learned := t.run.learnedMemory(auto, t.class.spec.Needs().Memory)
	return t.rec.State == taskFailed && auto.After(api.Bytes(used)*api.MiB) < learned
}

// retryWithMoreMemory retries an out-of-memory run with more memory. That does not count as a failure of the run: the
// estimate was too low.
func (rn *runs) retryWithMoreMemory(r *run, t *task, more api.Bytes) {
	rec := rn.editRun(r)
	rec.Memory = toMiB(more)
	rec.Reason = r.memoryNote()
	rn.emitRunEvent(r, "run.more_memory")
	rn.startAttempt(r, t)
}

// retryMemory returns the memory with which to retry the run of an ended task, 0 for no such retry. A run gets one.
func (rn *runs) retryMemory(t *task) api.Bytes {
	auto := t.class.autoMemoryOf(t.run)
	if auto == nil || t.run.rec.Memory != 0 || !isOutOfMemory(t.rec) {
		return 0
	}
	more := rn.placeableMemory(t.class, t.rec, auto.More(memoryLimit(t)))
	if more <= memoryLimit(t) {
		return 0
	}
	return more
}

// memoryNote returns a note that a run was retried with more memory, "" if it was not.
func (r *run) memoryNote() string {
	if r.rec.Memory == 0 {
		return ""
	}
	return fmt.Sprintf("repeated with %s, because it ran out of memory with less", api.Bytes(r.rec.Memory)*api.MiB)
}

// isOutOfMemory reports whether a task failed because it needed more memory than it had. If the kernel kills the main
// process before the agent ends the container, the executor only sees SIGKILL.
func isOutOfMemory(rec *record.Task) bool {
	return rec.State == taskFailed &&
		(rec.Reason == reasonMemory ||
			rec.ExitCode == exitKilled && rec.UsedMemory/1024 >= rec.Memory/10*9 && rec.Memory != 0)
}

const (
	reasonMemory = "CONTAINER_LIMITATION_MEMORY"
	reasonResize = "CONTAINER_UPDATE_FAILED"
	reasonDisk   = "CONTAINER_LIMITATION_DISK"
)

// memoryLimit returns the memory that a task was given.
func memoryLimit(t *task) api.Bytes { return api.Bytes(t.rec.Memory) * api.MiB }

// memoryAdvice describes the limit of an out-of-memory task, and how to raise it.
func memoryAdvice(t *task) string {
	limit, auto := memoryLimit(t).String(), t.class.autoMemoryOf(t.run)
	if len(t.class.spec.Sidecars) > 0 {
		limit += " with its sidecars"
	}
	owner := t.job.rec.Workflow
	isBefore := owner != "" && t.job.rec.Key == api.PartKey(owner, api.BeforeTask)
	switch {
	case t.run.hasOwnMemory():
		return fmt.Sprintf("it had %s, which the run was started with: rerun it with more", limit)
	case auto != nil && auto.More(memoryLimit(t)) == 0:
		return fmt.Sprintf("it had %s, and auto_memory.max allows no more", limit)
	case auto != nil && t.run.rec.Memory != 0:
		return fmt.Sprintf("it had %s, which auto_memory chose after an attempt with less had run out too", limit)
	case auto != nil && t.job.estimates.byKey[estimateKey(auto, t.run.binding().all())] != nil:
		return fmt.Sprintf("it had %s, based on the usage of earlier runs", limit)
	case auto != nil:
		return fmt.Sprintf("it had %s, since no earlier run has shown what it needs", limit)
	case isBefore:
		return fmt.Sprintf("it may use %s: increase update.before.resources.memory, which by default is the service's",
			limit)
	case t.run != nil:
		return fmt.Sprintf("it may use %s: increase resources.memory, or set it to auto", limit)
	}
	return fmt.Sprintf("it may use %s: increase resources.memory", limit)
}

// toMiB returns an amount in MiB, rounded up.
func toMiB(b api.Bytes) uint32 { return uint32((b + api.MiB - 1) / api.MiB) }

// toKiB returns a reported amount in KiB, rounded down.
func toKiB(b api.Bytes) uint32 { return uint32(min(max(b/api.KiB, 0), math.MaxUint32)) }
