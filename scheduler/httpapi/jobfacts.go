package httpapi

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/verify/sources"
)

// The engine decides which tasks serve, because other consumers besides the API use it too.
var isProven, isServing = engine.IsProven, engine.IsServing

// taskCounts counts the live tasks of a job by their condition.
type taskCounts struct {
	api.Counts
	live  int
	ready map[uint32]int // by generation, which tasks of equivalent deploys share
}

// jobFacts are the values derived from a job's own records: the job, its deploys and its tasks, or the runs of a
// workflow.
type jobFacts struct {
	tasks taskCounts
	kind  api.Kind
	state string
	// isBalanced means that its spec has a load balancer.
	isBalanced bool
	// neverReady means that some task fails to become ready.
	neverReady bool
	// active and waiting count the unfinished runs of a workflow.
	active, waiting int
	// deploying is the deploy in progress, or nil.
	deploying *record.Deploy
	// requested is the sum of the resources requested by tasks on agents, without their executors; placed is the number
	// of those tasks.
	requested placement.Amounts
	ports     int64
	placed    int64

	// unplaced is the task that has waited longest for the agent that it is pinned to, or nil.
	unplaced *record.Task
	pinned   bool // some live task is pinned to an agent

	// afterCrashes is the ready task that was the last to replace one in a crash loop, or nil.
	afterCrashes *record.Task

	shortage shortage // zero unless a service has fewer ready instances than it should

	schedule                  *cron.Schedule // nil if the job has none
	latest                    *record.Deploy // the newest deploy, or nil
	quarantine                *record.Quarantine
	taskProblems, runProblems []api.Attention
	sourceProblems            []api.Attention
	credentials               credentialFacts

	builds atomic.Pointer[jobBuilds] // see buildsOf
}

// jobBuilds are the builds of a job's current deploy and of its tasks.
type jobBuilds struct {
	list  []api.Build
	terms []string // by which a search finds them
}

// wantedInstances returns how many instances of a job should serve.
func wantedInstances(r *record.Job, f *jobFacts) int {
	if f.kind != api.KindService || r.Paused || r.Removing {
		return 0
	}
	return int(r.Instances)
}

// currentTaskProblems returns the problems of the job's live tasks, also those that cannot be cached.
func (f *jobFacts) currentTaskProblems(v *engine.View, now time.Time) []api.Attention {
	return slices.Concat(f.taskProblems, f.credentials.problems(v.Cluster(), now))
}

// factsOf returns the facts about a job. It computes them once per change of the job, because lists need
// them for all jobs.
func (s *common) factsOf(v *engine.View, r *record.Job) *jobFacts {
	memo := v.Memo(r.Key)
	if memo != nil {
		if cached, ok := memo.Load().(*jobFacts); ok {
			return cached
		}
	}
	f, needs := new(jobFacts), s.newResourceLookup(v, r.Key)
	var failingSidecar, oldest *record.Task
	var checks failingChecks
	f.tasks = countTasks(v, r, func(t *record.Task) {
		if failingSidecar == nil && sidecarFailure(t) != "" {
			failingSidecar = t
		}
		if t.LaunchedAt != 0 && (oldest == nil || t.LaunchedAt < oldest.LaunchedAt) {
			oldest = t
		}
		checks.add(t)
		if t.Ready && t.QuickFailures >= crashLoopThreshold && t.ReadyAt > f.afterCrashes.GetReadyAt() {
			f.afterCrashes = t
		}
		f.credentials.add(v.Cluster(), t)
		f.neverReady = f.neverReady || failsToBecomeReady(v, t)
		f.pinned = f.pinned || t.Pin != ""
		if t.Pin != "" && t.Agent == "" && (f.unplaced == nil || queuedAt(t) < queuedAt(f.unplaced)) {
			f.unplaced = t
		}
		if need := needs.get(t); t.Agent != "" && need != nil && !t.IsPresumedLost() {
			f.requested, f.placed = f.requested.Plus(*need), f.placed+1
			f.ports += int64(len(t.Ports))
		}
	})
	if p := s.specs.Get(v.Deploy(r.Key, r.Deploy)); p != nil {
		f.kind, f.schedule = p.Spec.Kind, p.Schedule
		f.isBalanced = p.Spec.Balancer != nil
	}
	if f.tasks.Ready < wantedInstances(r, f) {
		f.shortage = shortageOf(v, r)
	}
	latest := v.Deploy(r.Key, r.LastDeploy)
	if isInProgress(latest) {
		f.deploying = latest
	}
	var blocked *record.Run
	if f.kind == api.KindWorkflow {
		blocked = f.countRuns(v, r.Key)
	}
	f.state = jobState(r, latest, f)
	f.latest, f.quarantine = latest, v.Quarantine(api.QuarantineJob, r.Key)
	f.taskProblems, f.runProblems = taskProblems(v, r, f.tasks.Counts, failingSidecar), runProblems(r, blocked)
	f.taskProblems = append(f.taskProblems, checks.problems()...)
	f.sourceProblems = sources.Attention(v, s.specs, r)
	if f.kind == api.KindCron {
		f.runProblems = append(f.runProblems, s.hungRunProblems(v, r, oldest)...)
	}
	if memo != nil {
		memo.Store(f)
	}
	return f
}

// currentCounts returns the counts of a job's tasks, of which those on disconnected agents are not ready. No record
// says which those are, so this is not cached.
func (f *jobFacts) currentCounts(v *engine.View, r *record.Job) api.Counts {
	c := f.tasks.Counts
	for id := range v.Observed.Disconnected[r.Key] {
		if t := v.Task(id); t != nil && isServing(r, t) {
			c.Ready--
		}
	}
	return c
}

// countRuns counts the unfinished runs of a workflow, and returns the oldest blocked one, or nil.
func (f *jobFacts) countRuns(v *engine.View, job string) (blocked *record.Run) {
	v.RunsDescending(job, "", func(r *record.Run) bool {
		switch r.State {
		case record.RunState_RUN_STATE_ACTIVE:
			f.active++
		case record.RunState_RUN_STATE_WAITING:
			f.waiting++
			if r.Blocked {
				blocked = r
			}
		default: // it has ended
		}
		return true
	})
	return blocked
}

// generations maps each deploy to its generation. Equivalent deploys, whose tasks need no replacement,
// share one.
type generations struct {
	v    *engine.View
	job  string
	seen map[uint32]uint32
}

func newGenerations(v *engine.View, job string) generations {
	return generations{v, job, map[uint32]uint32{}}
}

func (g generations) get(deploy uint32) uint32 {
	gen, seen := g.seen[deploy]
	if !seen {
		gen = deploy
		if d := g.v.Deploy(g.job, deploy); d != nil {
			gen = d.TaskGeneration()
		}
		g.seen[deploy] = gen
	}
	return gen
}

// crashLoopThreshold is the number of consecutive quick failures after which a task counts as failing.
const crashLoopThreshold = 2

// countTasks counts the live tasks of a job, and calls visit for each.
func countTasks(v *engine.View, r *record.Job, visit func(*record.Task)) taskCounts {
	c, gens := taskCounts{ready: map[uint32]int{}}, newGenerations(v, r.Key)
	v.JobTasks(r.Key, "", func(t *record.Task) bool {
		if t.State.Terminal() {
			return true
		}
		c.live++
		visit(t)
		switch {
		case t.State == record.TaskState_TASK_STATE_PENDING:
			c.Pending++
		case t.State == record.TaskState_TASK_STATE_UNREACHABLE:
			c.Unreachable++
			if engine.IsEndpoint(r, t) {
				c.UnconfirmedEndpoints++
			}
		case t.StopAt > 0 || t.State == record.TaskState_TASK_STATE_KILLING:
			c.Stopping++
		case t.State == record.TaskState_TASK_STATE_RUNNING:
			c.Running++
		default:
			c.Starting++
		}
		if isServing(r, t) {
			c.Ready++
		}
		if t.IsUnhealthy() {
			c.Unhealthy++
		}
		if t.IsUnready() && !t.Healthy {
			c.Unready++
		}
		if t.QuickFailures >= crashLoopThreshold && !t.Ready && !t.IsUnready() {
			c.Failing++
		}
		if isProven(t) {
			c.ready[gens.get(t.Deploy)]++
		}
		return true
	})
	return c
}

// isInProgress reports whether a deploy, which may be nil, is in progress.
func isInProgress(d *record.Deploy) bool {
	return d != nil &&
		(d.State == record.DeployState_DEPLOY_STATE_IN_PROGRESS ||
			d.State == record.DeployState_DEPLOY_STATE_ROLLING_BACK)
}

// jobState summarizes the state of a job in one word.
func jobState(r *record.Job, latest *record.Deploy, f *jobFacts) string {
	switch kind, tasks := f.kind, f.tasks; {
	case r.Removing:
		return "removing"
	case r.Paused:
		return "paused"
	case isInProgress(latest):
		return "deploying"
	case f.active > 0:
		return "running"
	case f.waiting > 0:
		return "waiting"
	case tasks.live == 0 && (kind != api.KindService || r.Instances == 0):
		return "idle"
	case kind == api.KindService && tasks.Running < int(r.Instances):
		return "waiting"
	case kind != api.KindService && tasks.Running == 0 && tasks.Pending > 0:
		return "waiting"
	}
	return "running"
}

// resourceLookup looks up the resources that a job's tasks request, without their executors.
type resourceLookup struct {
	s    *common
	v    *engine.View
	job  string
	last uint32 // deploy of the last lookup; consecutive tasks mostly share it
	need *placement.Amounts
	spec *api.Spec
}

func (s *common) newResourceLookup(v *engine.View, job string) *resourceLookup {
	return &resourceLookup{s: s, v: v, job: job}
}

// get returns the resources that a task requests, or nil if its spec is unknown.
func (n *resourceLookup) get(t *record.Task) *placement.Amounts {
	if t.Deploy != n.last {
		n.last, n.need = t.Deploy, nil
		if p := n.s.specs.Get(n.v.Deploy(n.job, t.Deploy)); p != nil {
			need := placement.NeedsOf(&p.Spec)
			n.need, n.spec = &need, &p.Spec
		}
	}
	if n.need != nil && placement.HasOwnSize(n.spec, t) {
		return new(placement.RequestsOf(n.spec, t))
	}
	return n.need
}
