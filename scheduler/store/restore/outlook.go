package restore

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
)

// MesosView is the state of the framework as Mesos reports it.
type MesosView struct {
	Tasks []MesosTask
	// Ended maps the IDs of ended tasks that Mesos still remembers to their final states.
	Ended map[string]string
	// Agents maps the IDs of registered agents to their hosts.
	Agents map[string]string
	// List is the response to core.ListTasks.
	List core.Tasks
}

// MesosTask is a non-terminal task that Mesos reports.
type MesosTask struct {
	ID, Name, Agent string
	State           core.MesosState
	Healthy         *bool
}

// Outlook predicts what the first scheduler will do with a restored state.
type Outlook struct {
	// Kept is the number of tasks that are in the backup and run in Mesos.
	Kept int `json:"kept"`
	// Killed tasks run in Mesos but are not in the backup. Some serve until they are replaced.
	Killed []Task `json:"killed"`
	// Missing tasks are alive in the backup but are not in Mesos.
	Missing []Task `json:"missing"`
	// Started tasks will be launched once the killed ones have ended, or beside those that still serve.
	Started []Task `json:"started"`
	// Waiting tasks will not be launched until a user decides about their volumes.
	Waiting []Task `json:"waiting,omitempty"`
	// Stopped tasks are in both, but are no longer wanted.
	Stopped []Task `json:"stopped,omitempty"`
	// Crons have runs that were due since the backup was made.
	Crons []Cron `json:"crons,omitempty"`
	// Deploys will continue.
	Deploys []Deploy `json:"deploys,omitempty"`
	// Changes are the job and deploy changes that will follow immediately, such as the end of expired timed actions.
	Changes []Change `json:"changes,omitempty"`
	// Webhooks is the number of webhooks that will receive events.
	Webhooks int `json:"webhooks,omitempty"`
}

// Task is a task in an Outlook.
type Task struct {
	ID   string `json:"id"`
	Name string `json:"name"` // team/stage/name/instance, or the run's ID instead of the instance
	Host string `json:"host,omitempty"`
	Note string `json:"note,omitempty"`
}

// Cron counts the overdue runs of a cron job by outcome.
type Cron struct {
	Job     string `json:"job"`
	Run     int    `json:"run"`               // started under the job's policies
	Missed  int    `json:"missed,omitempty"`  // recorded as missed
	Skipped int    `json:"skipped,omitempty"` // skipped because another run is in progress, or by a pause
}

// Deploy is a deploy that will continue.
type Deploy struct {
	Job    string `json:"job"`
	Deploy uint32 `json:"deploy"`
	Phase  string `json:"phase"`
}

// Change is a change of a job or a deploy.
type Change struct {
	Type string `json:"type"` // type of the event
	Job  string `json:"job"`
	What string `json:"what,omitempty"`
}

// Predict steps a core with a restored state, as the first scheduler will, and returns its decisions. view is nil if
// Mesos was not queried.
func Predict(s *contents.State, cfg core.Config, view *MesosView, now time.Time) (*Outlook, error) {
	c, err := s.Load(cfg)
	if err != nil {
		return nil, err
	}
	f := forecast{now: now.UnixMilli(), view: view, before: map[string]record.Message{},
		after: map[string]record.Message{},
		out:   &Outlook{Killed: []Task{}, Missing: []Task{}, Started: []Task{}}}
	maps.Insert(f.before, s.Decoded())
	maps.Copy(f.after, f.before)
	f.step(c, core.Elected{Scheduler: "restore"})
	if view != nil {
		f.step(c, core.Connecting{}, core.Subscribed{FrameworkID: s.Cluster().GetFrameworkId(), ListsTasks: true})
		f.step(c, view.List)
		f.step(c, f.reconcileUpdates()...)
	}
	f.buildOutlook(c)
	return f.out, nil
}

// forecast holds the inputs and outputs of a simulated core.
type forecast struct {
	now           int64
	view          *MesosView
	before, after map[string]record.Message // by key
	events        []*record.Event
	kills         []core.Kill
	out           *Outlook
}

func (f *forecast) step(c *core.Core, events ...core.Input) {
	r := c.Step(f.now, events)
	for _, w := range r.Writes {
		if w.Record == nil {
			delete(f.after, w.Key)
		} else {
			f.after[w.Key] = w.Record
		}
	}
	f.events = append(f.events, r.Events...)
	for _, call := range r.Calls {
		if k, ok := call.(core.Kill); ok {
			f.kills = append(f.kills, k)
		}
	}
}

// reconcileUpdates returns the status updates that Mesos would send when all tasks are reconciled.
func (f *forecast) reconcileUpdates() []core.Input {
	var all []core.Input
	reported := map[string]bool{}
	for _, t := range f.view.Tasks {
		reported[t.ID] = true
		all = append(all, core.Update{
			Task: t.ID, Agent: t.Agent, State: t.State, Healthy: t.Healthy, Source: core.SourceMaster,
		})
	}
	for _, t := range f.launchedTasks() {
		if reported[t.Id] {
			continue
		}
		u := core.Update{Task: t.Id, Agent: t.Agent, State: core.MesosUnknown, Source: core.SourceMaster}
		if f.view.Agents[t.Agent] != "" {
			u.State = core.MesosGone
		}
		all = append(all, u)
	}
	return all
}

// launchedTasks returns the tasks that are on agents according to the backup, sorted by ID.
func (f *forecast) launchedTasks() []*record.Task {
	var all []*record.Task
	for _, m := range f.before {
		if t, ok := m.(*record.Task); ok && !t.State.Terminal() && t.State != record.TaskState_TASK_STATE_PENDING {
			all = append(all, t)
		}
	}
	slices.SortFunc(all, func(a, b *record.Task) int { return strings.Compare(a.Id, b.Id) })
	return all
}

// buildOutlook fills f.out from the simulated core's writes, calls and events.
func (f *forecast) buildOutlook(c *core.Core) {
	if f.view != nil {
		f.compareTasks()
	}
	f.addPending(c)
	f.addCrons()
	f.addDeploysAndWebhooks()
	for _, e := range f.events {
		kind, _, _ := strings.Cut(e.Type, ".")
		if (kind == "job" || kind == "deploy") && e.Type != "deploy.progressed" {
			f.out.Changes = append(f.out.Changes, Change{Type: e.Type, Job: e.Job, What: cmp.Or(e.Message, e.Reason)})
		}
	}
}

// compareTasks compares the tasks in the backup with those in Mesos.
func (f *forecast) compareTasks() {
	running := map[string]MesosTask{}
	for _, t := range f.view.Tasks {
		running[t.ID] = t
	}
	stopped := map[string]bool{}
	for _, k := range f.kills {
		stopped[k.Task] = true
	}
	known := map[string]bool{}
	for _, t := range f.launchedTasks() {
		known[t.Id] = true
		_, ok := running[t.Id]
		switch {
		case ok && stopped[t.Id]:
			cur := f.after[record.TaskKey(t.Id)].(*record.Task)
			f.out.Stopped = append(f.out.Stopped,
				Task{ID: t.Id, Name: t.Name(), Host: t.Host, Note: cur.GetStopReason()})
		case ok:
			f.out.Kept++
		default:
			f.out.Missing = append(f.out.Missing, Task{ID: t.Id, Name: t.Name(), Host: t.Host, Note: f.missingNote(t)})
		}
	}
	for _, t := range f.view.Tasks {
		if !known[t.ID] {
			f.out.Killed = append(f.out.Killed,
				Task{ID: t.ID, Name: t.Name, Host: cmp.Or(f.view.Agents[t.Agent], t.Agent), Note: f.strayNote(t)})
		}
	}
	slices.SortFunc(f.out.Killed, func(a, b Task) int { return strings.Compare(a.ID, b.ID) })
}

// missingNote returns the note for a task that Mesos does not have.
func (f *forecast) missingNote(t *record.Task) string {
	var notes []string
	if ended := f.view.Ended[t.Id]; ended != "" {
		notes = append(notes, "ended since the backup, according to Mesos: "+strings.ToLower(ended))
		if t.Run != "" {
			notes = append(notes, "the restored scheduler does not get this result, and counts it as interrupted")
		}
	}
	if cur, ok := f.after[record.TaskKey(t.Id)].(*record.Task); ok && !cur.State.Terminal() {
		notes = append(notes, "its agent is not registered: replaced under its job's policy for unreachable tasks")
	}
	return strings.Join(notes, "; ")
}

// strayNote returns the note for a task that is not in the backup.
func (f *forecast) strayNote(t MesosTask) string {
	cur, isKnown := f.after[record.TaskKey(t.ID)].(*record.Task)
	switch {
	case t.State == core.MesosUnreachable:
		return "its agent is unreachable: killed when the agent returns"
	case isKnown && cur.Agent != "":
		return core.AdoptedMessage
	case t.Name == "":
		return ""
	}
	job := t.Name[:max(0, strings.LastIndex(t.Name, "/"))]
	if f.before[record.JobKey(job)] == nil {
		return "its job is not in the backup"
	}
	return ""
}

func (f *forecast) addPending(c *core.Core) {
	for key, m := range f.after {
		t, ok := m.(*record.Task)
		if !ok || t.State != record.TaskState_TASK_STATE_PENDING || t.StopAt != 0 {
			continue
		}
		if decision := c.AwaitedDecision(t.Id); decision != "" {
			f.out.Waiting = append(f.out.Waiting, Task{ID: t.Id, Name: t.Name(), Note: decision})
			continue
		}
		note := ""
		if f.before[key] != nil {
			note = "pending when the backup was made"
		}
		f.out.Started = append(f.out.Started, Task{ID: t.Id, Name: t.Name(), Note: note})
	}
	byName := func(a, b Task) int { return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID)) }
	slices.SortFunc(f.out.Started, byName)
	slices.SortFunc(f.out.Waiting, byName)
}

func (f *forecast) addCrons() {
	crons := map[string]*Cron{}
	for key, m := range f.after {
		r, ok := m.(*record.Run)
		if !ok || r.Instant == 0 || f.before[key] != nil {
			continue
		}
		c := crons[r.Job]
		if c == nil {
			c = &Cron{Job: r.Job}
			crons[r.Job] = c
		}
		switch r.State {
		case record.RunState_RUN_STATE_MISSED:
			c.Missed += max(int(r.Missed), 1)
		case record.RunState_RUN_STATE_SKIPPED:
			c.Skipped += max(int(r.Missed), 1)
		default:
			c.Run++
		}
	}
	for _, job := range slices.Sorted(maps.Keys(crons)) {
		f.out.Crons = append(f.out.Crons, *crons[job])
	}
}

func (f *forecast) addDeploysAndWebhooks() {
	for key, m := range f.after {
		switch m := m.(type) {
		case *record.Rollout:
			if m.Phase != record.RolloutPhase_ROLLOUT_PHASE_KEEPING && f.before[key] != nil {
				phase := strings.ToLower(strings.TrimPrefix(m.Phase.String(), "ROLLOUT_PHASE_"))
				if j, _ := f.after[record.JobKey(m.Job)].(*record.Job); m.IsPaused() || j.GetPaused() {
					phase = "paused"
				}
				f.out.Deploys = append(f.out.Deploys, Deploy{Job: m.Job, Deploy: m.Deploy, Phase: phase})
			}
		case *record.Webhook:
			if !m.Disabled {
				f.out.Webhooks++
			}
		}
	}
	slices.SortFunc(f.out.Deploys, func(a, b Deploy) int { return strings.Compare(a.Job, b.Job) })
}

// Incarnations returns all incarnations that appear in the state or in Mesos. A new incarnation
// must have another name.
func Incarnations(s *contents.State, view *MesosView) map[string]bool {
	all := map[string]bool{}
	if c := s.Cluster(); c != nil {
		all[c.Incarnation] = true
		for _, r := range c.Restores {
			all[r.Incarnation] = true
		}
	}
	if view != nil {
		for _, t := range view.Tasks {
			all[core.IncarnationOf(t.ID)] = true
		}
		for id := range view.Ended {
			all[core.IncarnationOf(id)] = true
		}
	}
	return all
}
