package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"sort"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/discovery/directory"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/events/cloudevent"
	"github.com/perigee-sched/perigee/scheduler/query/attention"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
)

// apiJob returns the API's form of a job, with its spec if withSpec is set.
func (s *handlerDeps) apiJob(ctx context.Context, v *engine.View, r *record.Job, withSpec bool) api.Job {
	facts := s.finder.FactsOf(v, r)
	tasks, problems := facts.Tasks, s.finder.OfJob(v, r, facts)
	current, latest := v.Deploy(r.Key, r.Deploy), v.Deploy(r.Key, r.LastDeploy)
	j := api.Job{
		Job: r.Key, Revision: r.Revision, CreatedAt: millis(r.CreatedAt), UpdatedAt: millis(r.UpdatedAt),
		IntentRevision: r.IntentRevision(),
		Deploy:         r.Deploy, State: facts.State, Paused: r.Paused, PauseReason: r.PauseReason,
		Tasks:   facts.Tasks.Counts,
		LastRun: second(r.LastRunAt), Workflow: r.Workflow, Pending: s.jobPendingReasons(ctx, v, r.Key),
		Timed: timedActionsOf(r), SkipHealth: r.SkipHealth, StopWait: r.Wait.Describe(), Scaling: scalingOf(r),
		Status: attention.JobStatus(r, facts), Production: s.isProduction(r.Key), SecretWait: r.SecretWait,
		ActiveRuns: facts.Active, WaitingRuns: facts.Waiting, Builds: s.buildsOf(v, r, facts).List,
		LastResult: attention.LastResult(r), Health: attention.JobHealth(r, facts, problems),
		Attention: callerOf(ctx).redactAttention(problems), Defaults: current.Edition(),
	}
	j.MesosAwaySince = v.Leader().MesosAwaySince(time.Now())
	if withSpec {
		rollback := v.Rollback(r, 0)
		j.RollbackTo = rollback.To
		if rollback.ChangesNothing() {
			j.RolledBack = &api.RolledBack{
				Message: rollback.Explain(), Refused: rollback.IsRefused(time.Now().UnixMilli()),
			}
		}
		j.DeployGroup = membershipOf(v, r.Key)
		j.Unconfirmed = unconfirmedTasks(v, r.Key)
		j.Pending = withHolders(callerOf(ctx), v, r.Key, j.Pending)
	}
	if p := s.specs.Get(current); p != nil {
		j.Kind = p.Spec.Kind
		if withSpec {
			j.Spec = callerOf(ctx).visibleSpec(p.Spec)
			if s.announces(p) {
				j.Unannounced = s.Announcements.Problem(r.Key)
			}
		}
		if j.Kind == api.KindService {
			j.Instances, j.PerAgent = int(r.Instances), p.Spec.PerAgent
			j.Autoscaling = autoscalingOf(r, p.Spec.Autoscale)
		}
		if p.Schedule != nil && !r.Paused && !r.Removing {
			if next := p.Schedule.Next(time.Unix(r.DecidedThrough, 0)); !next.IsZero() {
				j.NextRun = &next
			}
		}
	}
	if withSpec && j.Kind == api.KindService {
		j.Scale = s.scaleStatusOf(v, r)
	}
	if latest != nil {
		d := s.apiDeploy(v, latest, r, tasks)
		j.LatestDeploy = &d
	}
	return j
}

// originalSpec returns the spec of a deploy without defaults, or nil if it is not retained or has a newer format.
func originalSpec(c *caller, d *record.Deploy) *api.Spec {
	spec, err := api.ParseSpec(d.Spec)
	if err != nil {
		return nil
	}
	return c.visibleSpec(*spec)
}

// announces reports whether the instances of a spec are announced in ZooKeeper.
func (s *handlerDeps) announces(p *directory.ParsedSpec) bool {
	return p != nil && s.Announcements != nil && s.Announcements.Announces(&p.Spec)
}

func runOf(r *record.Run) api.Run {
	out := api.Run{
		Job: r.Job, ID: r.Id, Deploy: r.Deploy, State: enumName(runStates, int32(r.State)), Reason: r.Reason,
		Parameters: r.Parameters, Env: envOf(r), Group: r.Group, Priority: int(r.Priority), Instant: second(r.Instant),
		CreatedAt: millis(r.CreatedAt), StartedAt: record.OptionalTime(r.StartedAt),
		EndedAt:  record.OptionalTime(r.EndedAt),
		Attempts: int(r.Attempts), Failures: int(r.Failures), Retries: int(r.Retries), Task: r.Task,
		RequestedBy: r.RequestedBy, Missed: int(r.Missed), RerunOf: r.RerunOf, Memory: api.Bytes(r.Memory) * api.MiB,
		Values: flow.ParseValues(r.Values), Interval: intervalOf(r), Resources: r.Resources.API(),
		OutputsLost: r.OutputsLost,
	}
	if p := r.Parent; p != nil {
		out.Part = &api.RunPart{Workflow: p.Job, Run: p.Run, Task: p.Task, Item: int(p.Item), ItemName: p.ItemName}
	}
	return out
}

// envOf returns the variables that a run was started with, with secrets redacted. Nobody needs to read them: a rerun
// inherits them.
func envOf(r *record.Run) map[string]string {
	if len(r.Env) == 0 {
		return nil
	}
	redacted := make(map[string]string, len(r.Env))
	for name, value := range r.Env {
		redacted[name] = secret.MaskValue(name, value)
	}
	return redacted
}

// apiTask returns the API's form of a task, without its timeline.
func (s *handlerDeps) apiTask(ctx context.Context, v *engine.View, r *record.Task) api.Task {
	t := api.Task{
		ID: r.Id, Job: r.Job, Deploy: r.Deploy, Run: r.Run, Attempt: int(r.Attempt),
		State: enumName(taskStates, int32(r.State)), Ready: v.Route(v.Job(r.Job), r).IsReadyEndpoint(),
		Message: callerOf(ctx).withoutPreemptor(r.Message), Reason: r.Reason, Check: r.Check,
		CheckFailures: int(r.CheckFailures), ReadyCheck: r.GetReadyCheck(), ReadyFailures: int(r.ReadyFailures),
		ReadyWait: readyWaitOf(r), Executor: r.ExecutorRelease(),
		Agent: r.Agent, Host: r.Host, CreatedAt: millis(r.CreatedAt),
		LaunchedAt: record.OptionalTime(r.LaunchedAt), RunningAt: record.OptionalTime(r.RunningAt),
		ReadyAt: record.OptionalTime(r.ReadyAt), EndedAt: record.OptionalTime(r.EndedAt), Sandbox: r.SandboxDir(),
		Outputs: int(r.Outputs), NoOutputs: int(r.NoOutputs), Artifacts: r.Artifacts(),
		Status: attention.InstanceStatus(v, v.Job(r.Job), r), Restarts: int(r.Restarts),
	}
	if r.Run == "" {
		n := int(r.Instance)
		t.Instance = &n
	}
	if r.Cpus != 0 {
		t.Asked = new(r.Requests())
	}
	if r.UsedMemory != 0 {
		t.Used = &api.Consumption{CPUSeconds: float64(r.UsedCpu) / 1000, Memory: api.Bytes(r.UsedMemory) * api.KiB}
	}
	if healthy, isKnown := r.Health(); isKnown {
		t.Healthy = &healthy
	}
	if r.StopAt > 0 {
		t.Stopping = r.GetStopReason()
	}
	if status, isKnown := r.ExitStatus(); isKnown {
		t.ExitCode = new(int(status))
	}
	if r.State == record.TaskState_TASK_STATE_PENDING {
		t.NotBefore = record.OptionalTime(r.NotBefore)
		t.Throttled = r.Run == "" && r.NotBefore > r.CreatedAt && r.QuickFailures == 0
		t.Pending = s.taskPendingReason(ctx, v, r)
	}
	t.Processes = processesOf(callerOf(ctx), r)
	if len(r.Ports) > 0 {
		t.Ports = s.specs.Get(v.Deploy(r.Job, r.Deploy)).NamedPorts(r.Ports)
	}
	if r.Docker {
		t.Containerizer = api.ContainerizerDocker
	} else if r.Agent != "" && len(v.Deploy(r.Job, r.Deploy).GetImage()) > 0 {
		t.Containerizer = api.ContainerizerMesos
	}
	return t
}

// processesOf decodes the states of a task's sidecars and hooks for a caller.
func processesOf(c *caller, r *record.Task) (all []api.Process) {
	if r.GetProcesses() == "" || json.Unmarshal([]byte(r.GetProcesses()), &all) != nil {
		return nil
	}
	for i := range all {
		all[i].Message = c.withoutPreemptor(all[i].Message)
		switch all[i].State {
		case api.ProcessStarting, api.ProcessRunning, api.ProcessRestarting:
			if r.State.Terminal() { // an executor that was lost or killed sent no last report
				all[i].State = api.ProcessStopped
			}
		case api.ProcessWaiting, api.ProcessFinished, api.ProcessFailed, api.ProcessStopped:
		}
	}
	return all
}

// timeline decodes a task's history for a caller. It returns nil if it cannot.
func timeline(c *caller, r *record.Task) []api.Moment {
	var history record.Timeline
	if proto.Unmarshal(r.Timeline, &history) != nil {
		return nil
	}
	moments := make([]api.Moment, len(history.Moments))
	for i, m := range history.Moments {
		moments[i] = api.Moment{
			At:      millis(m.At),
			State:   enumName(taskStates, int32(m.State)),
			Message: c.withoutPreemptor(m.Message),
			Reason:  m.Reason,
		}
	}
	sort.SliceStable(moments, func(a, b int) bool { return moments[a].At.Before(moments[b].At) })
	return moments
}

// taskDiagnosis returns why a task has failed, or zero if it has not.
func taskDiagnosis(c *caller, r *record.Task) api.Diagnosis {
	d := diagnose.OfEnded(r)
	if d.Cause == "" {
		return d
	}
	d.Cause = c.withoutPreemptor(d.Cause)
	return diagnose.Because(d, "Task `"+r.Id+"` failed.")
}

func agentOf(v *engine.View, a *placement.Status, note string) api.Agent {
	out := api.Agent{
		ID: a.ID, Host: a.Host, URL: a.URL, Tasks: a.Tasks, Total: resources(a.Total), Used: resources(a.Used),
		Offered: resources(a.Offered), WaitingExecutors: a.Lingering, Note: note, Others: othersOn(a),
	}
	if note == "" {
		out.Barred, out.NoImages = a.UnschedulableReason(), a.Images.NoImages()
		out.Containerizers, out.Lacks = a.Images.Containerizers(), a.Images.Lacks()
	}
	if len(a.Attributes) > 0 {
		out.Attributes = make(map[string]string, len(a.Attributes))
		for _, attribute := range a.Attributes {
			out.Attributes[attribute.Name] = attribute.Value
		}
	}
	// The latest observations of placement may be some seconds old.
	if s := v.Hold(a.Host); s.Phase != hold.Active {
		out.Hold, out.Holds = holdOf(s), holdsOf(s)
		out.Barred = s.BarReason()
		out.Gone = a.ID == ""
		out.ID = cmp.Or(a.ID, s.Agent)
		if a.ID != "" && !a.Active && s.Phase != hold.Waiting {
			out.Barred += "; not active in Mesos"
		}
	} else if a.Held != "" {
		out.Barred = ""
	}
	if rec := v.Agent(a.ID); rec != nil {
		out.JoinedAt = record.OptionalTime(rec.JoinedAt)
		out.ArtifactMethod, out.NoOverlay = rec.ArtifactMethod.API(), rec.NoOverlay
		out.Suspect = rec.Suspicion.GetEvidence()
	}
	return out
}

// apiEvent returns the API's form of an event for a caller who may see it.
func (s *handlerDeps) apiEvent(c *caller, p engine.Published) api.Event {
	e := cloudevent.ForReader(c.seesTask, s.Cluster, p.ID.String(), p.Event)
	if p.Event.Type == "task.preempts" {
		e.Data.Message = migrate.HideVictims(e.Data.Message, c.seesTask)
	}
	e.Data.Message, e.Data.Reason = c.withoutPreemptor(e.Data.Message), c.withoutPreemptor(e.Data.Reason)
	e.Data.Diagnosis.Cause = c.withoutPreemptor(e.Data.Diagnosis.Cause)
	return e
}

// autoscalingOf returns the state of a service's autoscaler, or nil if its spec has none.
func autoscalingOf(r *record.Job, spec *api.Autoscale) *api.Autoscaling {
	if spec == nil {
		return nil
	}
	state := r.Autoscaling
	return &api.Autoscaling{
		Min: spec.MinInstances(), Max: spec.Max, ScaledAt: record.OptionalTime(state.GetScaledAt()),
		Decision: state.GetDecision(), Limit: api.AutoscaleLimit(state.GetLimit()),
		LimitMessage: state.GetLimitMessage(), Problem: state.GetProblem(),
		ManualUntil: record.OptionalTime(r.TimedScale().GetUntil()),
	}
}

// timedActionsOf returns the temporary changes of a job.
func timedActionsOf(r *record.Job) []api.TimedAction {
	var out []api.TimedAction
	for _, t := range r.Timed {
		a := api.TimedAction{Until: millis(t.Until), By: t.By}
		switch t.Action {
		case record.TimedAction_TIMED_ACTION_SCALE:
			a.Action, a.Revert = api.TimedScale, fmt.Sprintf("scale to %d", t.Instances)
			if r.Autoscaling != nil {
				a.Revert = "resume autoscaling"
			} else {
				a.Instances = new(int(t.Instances))
			}
		case record.TimedAction_TIMED_ACTION_PAUSE:
			a.Action, a.Revert = api.TimedPause, "resume"
		case record.TimedAction_TIMED_ACTION_SKIP_HEALTH:
			a.Action, a.Revert = api.TimedSkipHealth, "heed health checks again"
		default:
			continue // from a newer version
		}
		out = append(out, a)
	}
	return out
}

// readyWaitOf returns api.Task.ReadyWait. The record keeps its last value after the task stops.
func readyWaitOf(t *record.Task) string {
	if t.State != record.TaskState_TASK_STATE_RUNNING || t.StopAt != 0 {
		return ""
	}
	return t.ReadyWait()
}

// othersOn returns what other frameworks have on an agent, or nil.
func othersOn(a *placement.Status) *api.OtherFrameworks {
	n := a.Neighbors
	remains := n.Remains()
	if remains == "" && len(n.Roles) == 0 {
		return nil
	}
	return &api.OtherFrameworks{Used: resources(n.Used), Volumes: n.Volumes, ReservedFor: n.Roles, Remains: remains}
}
