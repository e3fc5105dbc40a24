package core

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// The status updates of a quarantined task are stored and acknowledged, and applied after the release. Without the
// acknowledgement, the agent would hold back the task's later updates. Without the record, an outcome would be
// lost, since Mesos forgets a task once its end is acknowledged.

// deferredUpdate is the stored form of an Update, as JSON.
type deferredUpdate struct {
	Agent   string       `json:"agent,omitempty"`
	State   MesosState   `json:"state"`
	Reason  string       `json:"reason,omitempty"`
	Message string       `json:"message,omitempty"`
	UUID    []byte       `json:"uuid,omitempty"`
	Source  UpdateSource `json:"source"`
	Healthy *bool        `json:"healthy,omitempty"`
	Report  *api.Report  `json:"report,omitempty"`

	ReusedExecutor string `json:"reused_executor,omitempty"`
}

// maxDeferred limits a stored update, in bytes. A larger one loses its report, which no executor of ours sends.
const maxDeferred = 240 << 10

func encodeUpdate(u *Update) []byte {
	d := deferredUpdate{u.Agent, u.State, validText(u.Reason), redactedText(u.Message), u.UUID, u.Source,
		u.Healthy, u.Report, u.ReusedExecutor}
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if enc.Encode(d) != nil || b.Len() > maxDeferred {
		b.Reset()
		d.Report = nil
		_ = enc.Encode(d) // only strings and integers are left
	}
	return b.Bytes()
}

// deferUpdate stores an update of a quarantined task.
func (qs *quarantines) deferUpdate(t *quarantinedTask, u *Update) {
	if len(u.UUID) > 0 {
		qs.call(Acknowledge{Task: u.Task, Agent: u.Agent, UUID: u.UUID})
	}
	if !t.mayBeRunning() || u.Agent != "" && u.Agent != t.rec.Agent {
		return
	}
	to := taskStateOf[u.State]
	if t.rec.Ready && (to != taskRunning || u.Healthy != nil && !*u.Healthy && u.Source == SourceExecutor) {
		qs.markUnready(t)
	}
	if t.rec.IsUnconfirmedEndpoint() && to != taskRunning && to != taskUnreachable {
		qs.markUnready(t)
	}
	if len(u.UUID) == 0 {
		return // it came from the master, which repeats it in the reconciliation after the release
	}
	next := &record.DeferredUpdates{Task: u.Task, Latest: t.deferred.GetLatest()}
	if to.Terminal() {
		next.Final = encodeUpdate(u)
	} else {
		next.Latest = encodeUpdate(u)
	}
	t.deferred = next
	qs.put(record.DeferredKey(u.Task), next)
}

// markUnready removes a quarantined task that no longer serves from its job's endpoints.
func (qs *quarantines) markUnready(t *quarantinedTask) {
	t.rec = t.rec.Copy()
	t.rec.Ready = false
	if t.rec.IsUnconfirmedEndpoint() {
		t.rec.EditWaits().UnconfirmedEndpoint = false
	}
	qs.put(record.TaskKey(t.rec.Id), t.rec)
	qs.emitTask(&task{entry: entryOf(t.rec)}, "task.unready", "", "")
}

// applyDeferred applies the updates of tasks whose quarantine has ended.
func (qs *quarantines) applyDeferred() {
	for _, rec := range qs.quarantined.released {
		qs.delete(record.DeferredKey(rec.Task))
		t := qs.taskByID[rec.Task]
		qs.trace.task(t, Updating)
		for _, stored := range [][]byte{rec.Latest, rec.Final} {
			var d deferredUpdate
			if t == nil || !t.live() || json.Unmarshal(stored, &d) != nil {
				continue
			}
			qs.master.handleUpdate(&Update{Task: rec.Task, Agent: d.Agent, State: d.State, Reason: d.Reason,
				Message: d.Message, UUID: d.UUID, Source: d.Source, Healthy: d.Healthy, Report: d.Report,
				ReusedExecutor: d.ReusedExecutor})
		}
	}
	qs.quarantined.released = nil
	qs.ready.Calls = slices.DeleteFunc(qs.ready.Calls, func(c Call) bool {
		_, repeated := c.(Acknowledge)
		return repeated
	})
}
