package sim

import (
	"iter"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// state is a set of records with indexes: the durable ones, or those that a leader has decided.
type state struct {
	decoded       map[string]core.Record
	taskRecords   map[string]*record.Task
	jobRecords    map[string]*record.Job
	volumeRecords map[string]*record.Volume
	quarantined   map[string]bool // by job
	live          *liveTasks
}

func newState(records iter.Seq2[string, core.Record]) *state {
	s := &state{decoded: map[string]core.Record{}, taskRecords: map[string]*record.Task{},
		jobRecords: map[string]*record.Job{}, volumeRecords: map[string]*record.Volume{},
		quarantined: map[string]bool{}, live: newLiveTasks()}
	for key, m := range records {
		s.apply(core.Write{Key: key, Record: m})
	}
	return s
}

func (s *state) clone() *state {
	return newState(func(yield func(string, core.Record) bool) {
		for _, key := range slices.Sorted(maps.Keys(s.decoded)) {
			if !yield(key, s.decoded[key]) {
				return
			}
		}
	})
}

func (s *state) apply(wr core.Write) {
	task, _ := wr.Record.(*record.Task)
	s.live.replace(wr.Key, s.taskRecords[wr.Key], task)
	if q, ok := s.decoded[wr.Key].(*record.Quarantine); ok {
		delete(s.quarantined, q.Name)
	}
	if q, ok := wr.Record.(*record.Quarantine); ok {
		s.quarantined[q.Name] = true
	}
	applyTo(s.decoded, wr)
	applyTo(s.taskRecords, wr)
	applyTo(s.jobRecords, wr)
	applyTo(s.volumeRecords, wr)
}

func applyTo[R core.Record](index map[string]R, wr core.Write) {
	if m, ok := wr.Record.(R); ok {
		index[wr.Key] = m
	} else if wr.Record == nil {
		delete(index, wr.Key)
	}
}

// recordsOf returns all records of a type, sorted by key.
func recordsOf[R core.Record](s *state) []R {
	found := map[string]R{}
	for key, m := range s.decoded {
		applyTo(found, core.Write{Key: key, Record: m})
	}
	return sortedValues(found)
}

func sortedValues[V any](m map[string]V) []V {
	out := make([]V, 0, len(m))
	for _, key := range slices.Sorted(maps.Keys(m)) {
		out = append(out, m[key])
	}
	return out
}

func (s *state) tasks() []*record.Task     { return sortedValues(s.taskRecords) }
func (s *state) liveTasks() []*record.Task { return sortedValues(s.live.byKey) }
func (s *state) jobs() []*record.Job       { return sortedValues(s.jobRecords) }
func (s *state) volumes() []*record.Volume { return sortedValues(s.volumeRecords) }
func (s *state) groups() []*record.Group   { return recordsOf[*record.Group](s) }
func (s *state) runs() []*record.Run       { return recordsOf[*record.Run](s) }

func (s *state) task(id string) *record.Task { return s.taskRecords[record.TaskKey(id)] }
func (s *state) job(key string) *record.Job  { return s.jobRecords[record.JobKey(key)] }

// hold returns the state that a machine's holds give it. holdChecks verifies that independently.
func (s *state) hold(host string) hold.State {
	return holdIn(func(key string) core.Record { return s.decoded[key] }, host)
}

func holdIn(records func(key string) core.Record, host string) hold.State {
	m, _ := records(record.HeldMachineKey(host)).(*record.HeldMachine)
	return hold.Effective(m, func(key string) *record.HoldRequest {
		r, _ := records(key).(*record.HoldRequest)
		return r
	})
}

// isBarred reports whether a hold keeps new tasks off a machine.
func (s *state) isBarred(host string) bool { return s.hold(host).Bar != nil }

// wants reports whether an instance of a service should have a task.
func (s *state) wants(at slot) bool {
	j := s.job(at.job)
	return j != nil && !j.Paused && !j.Removing && j.HasInstance(at.instance)
}

func isServing(t *record.Task) bool { return t.Ready && t.StopAt == 0 }

func (s *state) isServed(at slot) bool { return slices.ContainsFunc(s.live.slots[at], isServing) }

func (s *state) servedInstances(j *record.Job) (n int) {
	for _, i := range instancesOf(j) {
		if s.isServed(slot{j.Key, i}) {
			n++
		}
	}
	return n
}

func (s *state) launchedRuns(job string) (n int) {
	for name, tasks := range s.live.runs {
		if name.job == job && tasks[0].State != taskPending {
			n++
		}
	}
	return n
}

func (s *state) deploy(job string, number uint32) *record.Deploy {
	d, _ := s.decoded[record.DeployKey(job, number)].(*record.Deploy)
	return d
}

func (s *state) rollout(job string) *record.Rollout {
	r, _ := s.decoded[record.RolloutKey(job)].(*record.Rollout)
	return r
}

// generationOf returns the generation of a deploy: deploys with the same one have interchangeable tasks. It
// returns the number itself if the deploy is not kept.
func (s *state) generationOf(job string, number uint32) uint32 {
	if d := s.deploy(job, number); d != nil {
		return d.TaskGeneration()
	}
	return number
}

// hasEndedInQuarantine reports whether a task's last update is stored until its job is released.
func (s *state) hasEndedInQuarantine(t *record.Task) bool {
	deferred, _ := s.decoded[record.DeferredKey(t.Id)].(*record.DeferredUpdates)
	return len(deferred.GetFinal()) > 0
}
