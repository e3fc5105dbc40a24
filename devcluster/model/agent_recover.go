package model

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
)

// An agent stores these records, so that it can continue after a restart:
//
//	agent                      agentRecord
//	resources                  mesos.AgentInfo, with only the dynamic reservations and volumes
//	drain                      mesos.DrainConfig
//	framework/F                mesos.FrameworkInfo
//	executor/F/E               executorRecord
//	task/F/T                   taskRecord
//	update/F/T/N               updateRecord
//
// Ids contain no slashes. As in Mesos, frameworks without checkpointing are not stored, so their
// executors do not survive the agent.

type agentRecord struct {
	ID   string `json:"id"`
	Info []byte `json:"info"` // mesos.AgentInfo
}

type executorRecord struct {
	Seq       int    `json:"seq"`
	Container string `json:"container"`
	Command   bool   `json:"command,omitempty"`
	Completed bool   `json:"completed,omitempty"` // see agentExecutor
	Info      []byte `json:"info"`                // mesos.ExecutorInfo
}

type taskRecord struct {
	Seq      int    `json:"seq"`
	Executor string `json:"executor"`
	Task     []byte `json:"task"` // mesos.Task
}

type updateRecord struct {
	Seq    int    `json:"seq"`
	Status []byte `json:"status"` // mesos.TaskStatus
}

// shouldStore reports whether the agent stores its state of a framework, or, if f is nil, its own state.
func (a *agent) shouldStore(f *agentFramework) bool {
	return a.spec.Durable && (f == nil || f.info.GetCheckpoint())
}

// store writes a record, or deletes it if value is nil.
func (a *agent) store(key string, value []byte) {
	a.m.emit(Store{Agent: a.spec.Name, Key: key, Value: value})
}

func (a *agent) storeAgent() {
	if a.shouldStore(nil) {
		a.store("agent", encodeJSON(agentRecord{a.id, encode(a.info)}))
	}
}

func (a *agent) storeDrain() {
	if a.shouldStore(nil) && a.drainConfig == nil {
		a.store("drain", nil)
	} else if a.shouldStore(nil) {
		a.store("drain", encode(a.drainConfig))
	}
}

func (a *agent) storeFramework(f *agentFramework) {
	if a.shouldStore(f) {
		a.store("framework/"+f.id(), encode(f.info))
	}
}

func (a *agent) deleteFrameworkRecord(f *agentFramework) {
	if a.shouldStore(f) {
		a.store("framework/"+f.id(), nil)
	}
}

func (e *agentExecutor) key() string {
	return "executor/" + e.framework.id() + "/" + e.info.ExecutorID.Value
}

func (a *agent) storeExecutor(e *agentExecutor) {
	if a.shouldStore(e.framework) {
		a.store(e.key(), encodeJSON(executorRecord{e.seq, e.container, e.command, e.completed, encode(e.info)}))
	}
}

func (a *agent) deleteExecutorRecord(e *agentExecutor) {
	if a.shouldStore(e.framework) {
		a.store(e.key(), nil)
	}
}

func (a *agent) storeTask(e *agentExecutor, t *taskState) {
	if a.shouldStore(e.framework) {
		a.seq++
		a.store("task/"+e.framework.id()+"/"+t.id,
			encodeJSON(taskRecord{a.seq, e.info.ExecutorID.Value, encode(t.proto())}))
	}
}

func (a *agent) deleteTaskRecord(e *agentExecutor, id string) {
	if a.shouldStore(e.framework) {
		a.store("task/"+e.framework.id()+"/"+id, nil)
	}
}

func updateKey(key taskKey, u pendingUpdate) string {
	return "update/" + key.framework + "/" + key.id + "/" + strconv.Itoa(u.seq)
}

func (a *agent) storeUpdate(key taskKey, u pendingUpdate) {
	if a.shouldStore(a.frameworks.get(key.framework)) {
		a.store(updateKey(key, u), encodeJSON(updateRecord{u.seq, encode(&u.status)}))
	}
}

func (a *agent) deleteUpdateRecord(key taskKey, u pendingUpdate) {
	if a.shouldStore(a.frameworks.get(key.framework)) {
		a.store(updateKey(key, u), nil)
	}
}

// StartAgent starts an agent's process with the records of its previous run, or none the first time. The driver then
// calls ContainerStarted or ContainerExited for each container in Containers, and destroys all others.
//
// If the agent has executors to wait for, it registers only after
// AgentSpec.ExecutorReregistrationTimeout.
func (m *Model) StartAgent(now time.Time, name string, records map[string][]byte) {
	m.step(now, func() {
		h := m.hosts.get(name)
		if h == nil || h.agent != nil {
			return
		}
		a := &agent{m: m, host: h, spec: h.spec, frameworks: newOrdered[string, *agentFramework](),
			updates: newOrdered[taskKey, *updateStream](), streams: map[StreamID]*agentExecutor{},
			containers: map[string]*agentExecutor{}}
		port := int32(a.spec.Port)
		a.info = &mesos.AgentInfo{Hostname: a.spec.Hostname, Port: &port,
			Resources: a.spec.Resources, Attributes: a.spec.Attributes}
		a.network = []mesos.NetworkInfo{{IPAddresses: []mesos.NetworkInfo_IPAddress{{
			IPAddress: new(a.spec.IP), Protocol: mesos.IPv4.Enum()}}}}
		h.agent = a
		if err := a.recoverResources(records[ResourcesRecord]); err != nil {
			a.terminate(err.Error())
			return
		}
		a.recover(records)
		if a.frameworks.len() == 0 {
			a.state = unregistered
			a.masterDetected()
			return
		}
		a.after(a.spec.ExecutorReregistrationTimeout, a.finishRecovery)
	})
}

// finishRecovery ends recovery and destroys the executors that have not reconnected.
func (a *agent) finishRecovery() {
	for _, f := range a.frameworks.values() {
		for _, e := range f.executors.values() {
			if e.state == executorRegistering {
				a.destroy(e, &termination{orLost(f.partitionAware, mesos.TASK_GONE),
					mesos.REASON_EXECUTOR_REREGISTRATION_TIMEOUT,
					"Executor did not reregister within " + FormatDuration(a.spec.ExecutorReregistrationTimeout)})
			}
		}
	}
	if a.drainConfig != nil {
		a.drain(a.drainConfig)
	}
	a.state = unregistered
	a.masterDetected()
}

// Containers returns the containers that the agent believes are running.
func (m *Model) Containers(agent string) []string {
	var out []string
	if a := m.agentOf(agent); a != nil {
		for _, f := range a.frameworks.all() {
			for _, e := range f.executors.all() {
				if e.state != executorTerminated {
					out = append(out, e.container)
				}
			}
		}
	}
	return out
}

// recover restores the agent's state from records. It ignores unreadable ones.
func (a *agent) recover(records map[string][]byte) {
	var self agentRecord
	var info mesos.AgentInfo
	if json.Unmarshal(records["agent"], &self) != nil || info.Unmarshal(self.Info) != nil {
		return
	}
	a.id = self.ID
	// Only the id comes from the record: the agent's flags may have changed.
	a.info.ID = info.ID
	var d mesos.DrainConfig
	if b := records["drain"]; b != nil && d.Unmarshal(b) == nil {
		a.drainConfig, a.drainStart = &d, a.m.now
	}
	a.recoverFrameworks(records)
	a.recoverTasks(records)
	a.recoverUpdates(records)
	for _, f := range a.frameworks.values() {
		a.removeIfIdle(f)
	}
}

// storedRecord is a decoded record.
type storedRecord[T any] struct {
	path  []string // the key without its first segment
	value T
}

// load decodes all records of a kind, ordered by seq.
func load[T any](records map[string][]byte, kind string, parts int, seq func(*T) int) []storedRecord[T] {
	var out []storedRecord[T]
	for key, b := range records {
		path := strings.Split(key, "/")
		var v T
		if path[0] != kind || len(path) != parts+1 || json.Unmarshal(b, &v) != nil {
			continue
		}
		out = append(out, storedRecord[T]{path[1:], v})
	}
	slices.SortFunc(out, func(x, y storedRecord[T]) int {
		return cmp.Or(cmp.Compare(seq(&x.value), seq(&y.value)), slices.Compare(x.path, y.path))
	})
	return out
}

func (a *agent) recoverFrameworks(records map[string][]byte) {
	executors := load(records, "executor", 2, func(r *executorRecord) int { return r.Seq })
	for _, r := range executors {
		a.seq = max(a.seq, r.value.Seq)
		f := a.frameworks.get(r.path[0])
		if f == nil {
			var info mesos.FrameworkInfo
			if info.Unmarshal(records["framework/"+r.path[0]]) != nil || info.ID == nil {
				continue
			}
			f = &agentFramework{executors: newOrdered[string, *agentExecutor](), tasks: map[string]*agentExecutor{}}
			f.setInfo(&info)
			a.frameworks.set(f.id(), f)
		}
		var info mesos.ExecutorInfo
		if info.Unmarshal(r.value.Info) == nil {
			seq := a.seq
			e := a.newExecutor(f, &info, r.value.Container, r.value.Command)
			e.seq, a.seq = r.value.Seq, seq
			e.completed, e.reported = r.value.Completed, r.value.Completed
		}
	}
}

func (a *agent) recoverTasks(records map[string][]byte) {
	for _, r := range load(records, "task", 2, func(r *taskRecord) int { return r.Seq }) {
		a.seq = max(a.seq, r.value.Seq)
		f := a.frameworks.get(r.path[0])
		var t mesos.Task
		if f == nil || f.executors.get(r.value.Executor) == nil || t.Unmarshal(r.value.Task) != nil {
			continue
		}
		e := f.executors.get(r.value.Executor)
		task := a.m.compactTask(t)
		f.tasks[t.TaskID.Value] = e
		e.reported = e.reported || slices.ContainsFunc(t.Statuses, func(s mesos.TaskStatus) bool {
			return s.GetSource() == mesos.SOURCE_EXECUTOR
		})
		if isTerminal(t.GetState()) {
			e.terminated.set(t.TaskID.Value, &task)
		} else {
			e.launched.set(t.TaskID.Value, &task)
		}
	}
}

func (a *agent) recoverUpdates(records map[string][]byte) {
	for _, r := range load(records, "update", 3, func(r *updateRecord) int { return r.Seq }) {
		a.seq = max(a.seq, r.value.Seq)
		var s mesos.TaskStatus
		if s.Unmarshal(r.value.Status) != nil {
			continue
		}
		key := taskKey{r.path[0], r.path[1]}
		if a.updates.get(key) == nil {
			a.updates.set(key, &updateStream{key: key})
		}
		stream := a.updates.get(key)
		stream.pending = append(stream.pending, pendingUpdate{s, r.value.Seq})
	}
}
