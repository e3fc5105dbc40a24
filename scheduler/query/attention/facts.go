package attention

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/discovery/directory"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/verify/sources"
)

// TaskCounts counts the live tasks of a job by their condition.
type TaskCounts struct {
	api.Counts
	live int
	// Updated counts the instances that have a ready task of each version, whether or not it is withheld.
	Updated map[uint32]int
	// surplus counts the tasks that still serve, although the service no longer has their instances.
	surplus int
}

// Facts are the values derived from a job's own records: the job, its deploys and its tasks, or the runs of a
// workflow.
type Facts struct {
	Tasks TaskCounts
	Kind  api.Kind
	State string
	// isBalanced means that its spec has a load balancer.
	isBalanced bool
	// neverReady means that some task fails to become ready.
	neverReady bool
	// Active and Waiting count the unfinished runs of a workflow.
	Active, Waiting int
	// Deploying is the deploy in progress, or nil.
	Deploying *record.Deploy
	// AwaitsPerson means that this deploy waits for a decision, and not because it has failed.
	AwaitsPerson bool
	// Requested is the sum of the resources requested by tasks on agents, without their executors; Placed is the number
	// of those tasks.
	Requested placement.Amounts
	Ports     int64
	Placed    int64

	// unplaced is the task that has waited longest for the agent that it is pinned to, or nil.
	unplaced *record.Task
	Pinned   bool // some live task is pinned to an agent

	// afterCrashes is the ready task that was the last to replace one in a crash loop, or nil.
	afterCrashes *record.Task

	// mayWait means that the job has a wait that needs attention if it lasts.
	mayWait bool

	shortage shortage // zero unless a service has fewer ready instances than it should

	Schedule                  *cron.Schedule // nil if the job has none
	Latest                    *record.Deploy // the newest deploy, or nil
	Quarantine                *record.Quarantine
	taskProblems, runProblems []api.Attention
	sourceProblems            []api.Attention
	teardownProblems          []api.Attention
	credentials               credentialFacts
	endpoints                 endpointFacts
	unsupportedExecutor       *record.Task // the oldest live task with one

	// Builds caches the job's builds. The first reader that needs them stores them.
	Builds atomic.Pointer[Builds]
}

// Builds are the builds of a job's current deploy and of its tasks.
type Builds struct {
	List  []api.Build
	Terms []string // by which a search finds them
}

// WantedInstances returns how many instances of a job should serve.
func WantedInstances(r *record.Job, f *Facts) int {
	if f.Kind != api.KindService || r.Paused || r.Removing {
		return 0
	}
	return int(r.Instances)
}

// currentTaskProblems returns the problems of the job's live tasks, also those that cannot be cached.
func (f *Facts) currentTaskProblems(v *engine.View, now time.Time) []api.Attention {
	all := slices.Concat(f.taskProblems, f.credentials.problems(now), executorProblems(f.unsupportedExecutor))
	for i := range all {
		if all[i].Reason != api.AttentionTasksFailing {
			continue
		}
		// A crash loop has stalled if its next tasks fit nowhere. That has to be fixed first.
		if unplaced := f.shortage.diagnoseUnplaced(v, now); unplaced.Cause != "" {
			all[i].Diagnosis = diagnose.Because(unplaced, "Instances that have crashed repeatedly cannot restart.")
		}
	}
	return all
}

// FactsOf returns the facts about a job. It computes them once per change of the job, because lists need
// them for all jobs.
func (s *Finder) FactsOf(v *engine.View, r *record.Job) *Facts {
	memo := v.Memo(r.Key)
	if memo != nil {
		if cached, ok := memo.Load().(*Facts); ok {
			return cached
		}
	}
	f, needs := new(Facts), NewResourceLookup(s.Specs, v, r.Key)
	var failingSidecar, oldest *record.Task
	var checks failingChecks
	cluster := v.Cluster()
	f.Tasks = countTasks(v, r, func(t *record.Task) {
		if failingSidecar == nil && sidecarFailure(t) != "" {
			failingSidecar = t
		}
		if t.LaunchedAt != 0 && (oldest == nil || t.LaunchedAt < oldest.LaunchedAt) {
			oldest = t
		}
		checks.add(t)
		if t.Ready && t.QuickFailures >= instance.CrashLoopFailures && t.ReadyAt > f.afterCrashes.GetReadyAt() {
			f.afterCrashes = t
		}
		f.credentials.add(cluster, t)
		f.endpoints.add(t)
		if hasUnsupportedExecutor(t) {
			f.unsupportedExecutor = launchedFirst(f.unsupportedExecutor, t)
		}
		f.neverReady = f.neverReady || failsToBecomeReady(v, t)
		f.mayWait = f.mayWait || t.Replace || t.Proven
		f.Pinned = f.Pinned || t.Pin != ""
		if t.Pin != "" && t.Agent == "" && (f.unplaced == nil || queuedAt(t) < queuedAt(f.unplaced)) {
			f.unplaced = t
		}
		if need := needs.Get(t); t.Agent != "" && need != nil && !t.IsPresumedLost() {
			f.Requested, f.Placed = f.Requested.Plus(*need), f.Placed+1
			f.Ports += int64(len(t.Ports))
		}
	})
	if p := s.Specs.Get(v.Deploy(r.Key, r.Deploy)); p != nil {
		f.Kind, f.Schedule = p.Spec.Kind, p.Schedule
		f.isBalanced = p.Spec.Balancer != nil
		if len(p.Spec.EndpointFiles()) > 0 {
			f.endpoints.spec = &p.Spec
		}
	}
	if f.Kind == api.KindService {
		f.addInstances(v, service.Describe(v, r))
	}
	latest := v.Deploy(r.Key, r.LastDeploy)
	if isInProgress(latest) {
		f.Deploying = latest
		rollout := v.Rollout(r.Key)
		f.AwaitsPerson = DecisionOf(r, rollout) != nil && !rollout.IsPausedByFailure()
	}
	var blocked, replaced *record.Run
	if f.Kind == api.KindWorkflow {
		blocked, replaced = f.countRuns(v, r.Key)
	}
	f.State = jobState(r, latest, f)
	f.Latest, f.Quarantine = latest, v.Quarantine(api.QuarantineJob, r.Key)
	f.taskProblems = taskProblems(v, r, f.Tasks.Counts, failingSidecar)
	f.runProblems, f.teardownProblems = runProblems(v, r, f.Kind, blocked), teardownProblems(v, r)
	f.taskProblems = append(f.taskProblems, checks.problems()...)
	f.sourceProblems = sources.Attention(v, s.Specs, r)
	if f.Kind == api.KindCron {
		f.runProblems = append(f.runProblems, s.hungRunProblems(v, r, oldest)...)
	}
	f.runProblems = append(f.runProblems, s.hungCleanupProblems(v, r, replaced)...)
	if memo != nil {
		memo.Store(f)
	}
	return f
}

// addInstances adds the facts about the instances of a service.
func (f *Facts) addInstances(v *engine.View, d *service.Description) {
	f.mayWait = f.mayWait || d.Job.Wait != nil
	f.Tasks.Updated = d.CountReadyByVersion()
	for _, in := range d.Instances() {
		if in.Route.CountsAsReady() {
			f.Tasks.Ready++
		}
	}
	if f.Tasks.Ready < WantedInstances(d.Job, f) {
		f.shortage = shortageOf(d, v.AbsentAgents())
	}
}

// countRuns counts the unfinished runs of a workflow, and returns the oldest that is blocked, and the oldest that is
// active although it was replaced. Both may be nil.
func (f *Facts) countRuns(v *engine.View, job string) (blocked, replaced *record.Run) {
	v.RunsDescending(job, "", func(r *record.Run) bool {
		switch r.State {
		case record.RunState_RUN_STATE_ACTIVE:
			f.Active++
			if r.Stop == record.RunStop_RUN_STOP_REPLACED {
				replaced = r
			}
		case record.RunState_RUN_STATE_WAITING:
			f.Waiting++
			if r.Blocked {
				blocked = r
			}
		default: // it has ended
		}
		return true
	})
	return blocked, replaced
}

// countTasks counts the live tasks of a job, and calls visit for each. It leaves the counts of instances zero.
func countTasks(v *engine.View, r *record.Job, visit func(*record.Task)) TaskCounts {
	var c TaskCounts
	v.JobTasks(r.Key, "", func(t *record.Task) bool {
		if t.State.Terminal() {
			return true
		}
		c.live++
		visit(t)
		route := v.Route(r, t)
		switch {
		case t.State == record.TaskState_TASK_STATE_PENDING:
			c.Pending++
		case t.State == record.TaskState_TASK_STATE_UNREACHABLE:
			c.Unreachable++
			if route.IsEndpoint {
				c.UnconfirmedEndpoints++
			}
		case t.StopAt > 0 || t.State == record.TaskState_TASK_STATE_KILLING:
			c.Stopping++
		case t.State == record.TaskState_TASK_STATE_RUNNING:
			c.Running++
		default:
			c.Starting++
		}
		if route.IsUnconfirmed() {
			c.Unconfirmed++
		}
		if route.IsSurplus && route.CountsAsReady() {
			c.surplus++
		}
		if t.IsUnhealthy() {
			c.Unhealthy++
		}
		if t.IsUnready() && !t.Healthy {
			c.Unready++
		}
		if service.IsCrashLooping(t) {
			c.Failing++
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

// StateOf returns Facts.State. It does not read the tasks of a job that is deploying, which change all the time.
func (s *Finder) StateOf(v *engine.View, r *record.Job) string {
	if state := overridingState(r, v.Deploy(r.Key, r.LastDeploy)); state != "" {
		return state
	}
	return s.FactsOf(v, r).State
}

// overridingState returns the state of a job if it does not depend on its tasks and runs, or "".
func overridingState(r *record.Job, latest *record.Deploy) string {
	switch {
	case r.Removing:
		return "removing"
	case r.Paused:
		return "paused"
	case isInProgress(latest):
		return "deploying"
	}
	return ""
}

// jobState summarizes the state of a job in one word.
func jobState(r *record.Job, latest *record.Deploy, f *Facts) string {
	if state := overridingState(r, latest); state != "" {
		return state
	}
	switch kind, tasks := f.Kind, f.Tasks; {
	case f.Active > 0:
		return "running"
	case f.Waiting > 0:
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

// ResourceLookup looks up the resources that a job's tasks request, without their executors.
type ResourceLookup struct {
	specs *directory.Specs
	v     *engine.View
	job   string
	last  uint32 // deploy of the last lookup; consecutive tasks mostly share it
	need  *placement.Amounts
	spec  *api.Spec
}

// NewResourceLookup returns a lookup for the tasks of one job.
func NewResourceLookup(specs *directory.Specs, v *engine.View, job string) *ResourceLookup {
	return &ResourceLookup{specs: specs, v: v, job: job}
}

// Job returns the job whose tasks it looks up.
func (n *ResourceLookup) Job() string { return n.job }

// Get returns the resources that a task requests, or nil if its spec is unknown.
func (n *ResourceLookup) Get(t *record.Task) *placement.Amounts {
	if t.Deploy != n.last {
		n.last, n.need = t.Deploy, nil
		if p := n.specs.Get(n.v.Deploy(n.job, t.Deploy)); p != nil {
			need := placement.NeedsOf(&p.Spec)
			n.need, n.spec = &need, &p.Spec
		}
	}
	if n.need != nil && placement.HasOwnSize(n.spec, t) {
		return new(placement.RequestsOf(n.spec, t))
	}
	return n.need
}
