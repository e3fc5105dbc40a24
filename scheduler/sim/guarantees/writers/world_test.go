package writers

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/intent"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	stage  = "web/prod/"
	secret = "web/db"
	agent  = "a1"
	// restTime is how long it takes for everything to happen that nothing holds up, in ms. It is below any deadline.
	restTime = 120_000
)

var capacity = placement.Amounts{CPUs: 1e6, Memory: 1e10, Disk: 1e10}

// world is core with a Mesos that never fails.
type world struct {
	oracle
	phase     phase
	core      *core.Core
	journal   map[string]core.Record
	inbox     []core.Input
	now, wake int64
	messages  int
	hasOffer  bool
	// held is the job and version whose tasks do not start until release.
	held      string
	heldTasks []string
	logf      func(string, ...any) // nil without a trace
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Specs by their text, and versions by the digests of specs.
var specs, versions sync.Map

// spec returns a version of a service. The tasks of versions that begin with "bad" crash.
func (w *world) spec(job, version string) *admit.Job {
	update := `{"retries":0}`
	if w.phase.isBlueGreen {
		update = `{"retries":0,"strategy":"blue-green","keep":"9m"}`
	}
	text := fmt.Sprintf(`{"job":%q,"kind":"service","command":%q,"instances":1,"update":%s,"ready":{"after":"1s"},
		"secrets":{"DB":{"from":"db#password","on_change":"deploy"}},"resources":{"cpus":1,"memory":"64MiB"}}`,
		stage+job, version, update)
	if known, ok := specs.Load(text); ok {
		return known.(*admit.Job)
	}
	admitted := must(admit.Expand(must(api.DecodeSpec([]byte(text))), admit.Lookups{}))
	versions.Store(api.Digest(admitted.Root().Canonical), version)
	specs.Store(text, admitted)
	return admitted
}

func versionOf(d *record.Deploy) string {
	version, _ := versions.Load(d.Digest)
	return version.(string)
}

func isBad(version string) bool { return strings.HasPrefix(version, "bad") }

func nameOf(key string) string { return strings.TrimPrefix(key, stage) }

func (w *world) job(name string) *record.Job {
	j, _ := w.journal[record.JobKey(stage+name)].(*record.Job)
	return j
}

func (w *world) deploy(key string, number uint32) *record.Deploy {
	return w.journal[record.DeployKey(key, number)].(*record.Deploy)
}

func (w *world) group(id string) *record.Group { return w.journal[record.GroupKey(id)].(*record.Group) }

// version returns what a job should run, or "" if it is removed.
func (w *world) version(name string) string {
	j := w.job(name)
	if j == nil || j.Removing {
		return ""
	}
	return versionOf(w.deploy(j.Key, j.Deploy))
}

// elect replaces the leader by one that knows only the journal.
func (w *world) elect() {
	config := core.Config{Policy: admit.Policy{DefaultUser: "nobody"}}
	w.core = must(core.Load(config, func(yield func(string, core.Record) bool) {
		for _, key := range slices.Sorted(maps.Keys(w.journal)) {
			if !yield(key, w.journal[key]) {
				return
			}
		}
	}))
	w.hasOffer = false
	w.send(core.Elected{Scheduler: "s", Incarnation: "test"},
		core.Connecting{})
	w.pass(0)
	w.send(core.Subscribed{FrameworkID: "f", Master: "master:5050"},
		core.Agents{Agents: []placement.Agent{{ID: agent, Host: agent, Active: true, Total: capacity}}})
	w.pass(0)
}

func (w *world) send(inputs ...core.Input) { w.inbox = append(w.inbox, inputs...) }

// request executes an operation. If it is accepted, note hears of that before the checks see its effects.
func (w *world) request(op core.Op, note func(core.Result)) core.Reply {
	ready := w.core.Step(w.now, []core.Input{core.Request{Actor: "ann", Op: op}})
	reply := ready.Replies[0]
	if reply.Err == nil && note != nil {
		note(reply.Result)
	}
	if w.logf != nil {
		w.logf("%T: %v", op, reply.Err)
	}
	w.perform(ready)
	w.pass(1)
	return reply
}

func (w *world) pass(ms int64) {
	end := w.now + ms
	for len(w.inbox) > 0 || w.wake != 0 && w.wake <= end {
		if len(w.inbox) == 0 {
			w.now = max(w.now, w.wake)
		}
		inputs := w.inbox
		w.inbox = nil
		w.perform(w.core.Step(w.now, inputs))
	}
	w.now = end
}

func (w *world) perform(ready core.Ready) {
	w.wake = ready.Wake
	for _, write := range ready.Writes {
		if write.Record == nil {
			delete(w.journal, write.Key)
		} else {
			w.journal[write.Key] = write.Record
		}
	}
	for _, e := range ready.Events {
		if w.logf != nil && !strings.HasPrefix(e.Type, "task.") {
			w.logf("  %s %s%s %d %s", e.Type, e.Job, e.Object, e.Deploy, e.Reason)
		}
		w.checkEvent(e)
	}
	for _, call := range ready.Calls {
		w.call(call)
	}
}

func (w *world) call(call core.Call) {
	switch c := call.(type) {
	case core.Revive:
		w.offer()
	case core.Decline:
		w.hasOffer = false
	case core.Accept:
		w.hasOffer = false
		w.send(c.Response(""))
		for _, l := range c.Launches {
			w.start(l.Task)
		}
		w.offer()
	case core.Kill:
		w.heldTasks = slices.DeleteFunc(w.heldTasks, func(id string) bool { return id == c.Task })
		w.report(c.Task, core.MesosKilled)
	case core.Reconcile:
		for _, key := range slices.Sorted(maps.Keys(w.journal)) {
			if t, ok := w.journal[key].(*record.Task); ok && t.State == record.TaskState_TASK_STATE_RUNNING {
				w.send(core.Update{Task: t.Id, Agent: agent, State: core.MesosRunning, Source: core.SourceMaster})
			}
		}
	}
}

func (w *world) offer() {
	if !w.hasOffer {
		w.hasOffer = true
		w.messages++
		w.send(core.Offers{Offers: []placement.Offer{{ID: fmt.Sprint(w.messages), Agent: agent, Host: agent,
			Free: capacity}}})
	}
}

func (w *world) start(id string) {
	t := w.journal[record.TaskKey(id)].(*record.Task)
	switch version := versionOf(w.deploy(t.Job, t.Deploy)); {
	case nameOf(t.Job)+" "+version == w.held:
		w.heldTasks = append(w.heldTasks, id)
		w.report(id, core.MesosStarting)
	case isBad(version):
		w.report(id, core.MesosFailed)
	default:
		w.report(id, core.MesosRunning)
	}
}

func (w *world) release() {
	tasks := w.heldTasks
	w.held, w.heldTasks = "", nil
	for _, id := range tasks {
		w.start(id)
	}
	w.pass(restTime)
}

func (w *world) report(id string, state core.MesosState) {
	w.messages++
	w.send(core.Update{Task: id, Agent: agent, State: state, Source: core.SourceExecutor,
		UUID:   fmt.Append(nil, w.messages),
		Report: &api.Report{Phase: api.PhaseRun, Exited: state == core.MesosFailed, ExitCode: 1}})
}

func (w *world) groupRecords(yield func(*record.Group) bool) {
	for _, id := range slices.Sorted(maps.Keys(w.groups)) {
		if !yield(w.group(id)) {
			return
		}
	}
}

// intentRevision returns what a plan would tell a client.
func (w *world) intentRevision(job string) uint64 {
	return intent.Of(stage+job, w.job(job), w.groupRecords).Revision
}
