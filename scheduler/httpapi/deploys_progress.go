package httpapi

import (
	"cmp"
	"fmt"
	"maps"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/staleness"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/query/attention"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/verify/resolve"
)

// apiDeploy returns the API's form of a deploy of job r, without its spec and the progress of each instance.
func (s *handlerDeps) apiDeploy(
	v *engine.View, d *record.Deploy, r *record.Job, tasks attention.TaskCounts,
) api.Deploy {
	out := deployOf(d)
	out.Diagnosis = attention.OfDeploy(v, d)
	p := s.specs.Get(d)
	if p == nil || p.Spec.Kind != api.KindService {
		return out
	}
	out.Updated, out.Instances = tasks.Updated[d.TaskGeneration()], int(r.Instances)
	if t := beforeTask(v, d); t != nil {
		out.Before.Task = t.Id
	}
	if rec := v.Rollout(r.Key); rec != nil && rec.Deploy == d.Number && p.Spec.Update != nil {
		out.Rollout = newLiveRollout(v, d, r, rec, &p.Spec).toAPI()
		out.Rollout.Progress = nil
	}
	return out
}

// deployOf returns the fields of a deploy that its record contains.
func deployOf(d *record.Deploy) api.Deploy {
	return api.Deploy{
		Job: d.Job, Number: d.Number, Kind: api.DeployKind(enumName(deployKinds, int32(d.Kind))),
		State: api.DeployState(enumName(deployStates, int32(d.State))), Reason: d.Reason, From: d.From, Of: d.Of,
		Digest: d.Digest, Author: d.Author, Message: d.Message, Links: d.Links, Group: d.Group, Fleet: d.Fleet,
		CreatedAt: millis(d.CreatedAt), EndedAt: record.OptionalTime(d.EndedAt), Signatures: resolve.Signatures(d),
		Mirrors: admit.Mirrors(d.Image), Before: beforeOf(d), HealthSkipped: d.HealthSkipped,
		Defaults: d.Edition(), Secrets: d.Secrets, EndedBy: d.EndedBy, Diagnosis: diagnose.OfDeploy(d, ""),
	}
}

// deployWithProgress is like apiDeploy, but includes the progress of each instance.
func (s *handlerDeps) deployWithProgress(v *engine.View, d *record.Deploy, r *record.Job) api.Deploy {
	out := s.apiDeploy(v, d, r, s.finder.FactsOf(v, r).Tasks)
	out.Mirrors = mirrorsWithTasks(v, d)
	if out.Rollout != nil {
		out.Rollout = newLiveRollout(v, d, r, v.Rollout(r.Key), &s.specs.Get(d).Spec).toAPI()
	}
	return out
}

// mirrorsWithTasks returns api.Deploy.Mirrors, including the copies of a workflow's tasks.
func mirrorsWithTasks(v *engine.View, d *record.Deploy) map[string]string {
	copies := map[string]string{}
	maps.Copy(copies, admit.Mirrors(d.Image))
	for task, number := range d.TaskDeploys {
		for process, name := range admit.Mirrors(v.Deploy(api.PartKey(d.Job, task), number).GetImage()) {
			copies[task+"/"+process] = name
		}
	}
	return copies
}

// liveRollout is a deploy in progress, as of one view.
type liveRollout struct {
	v           *engine.View
	job         *record.Job
	rec         *record.Rollout
	policy      *steps.Policy
	step        steps.Step
	phase       record.RolloutPhase // for users
	members     steps.Members       // of the step
	gen         uint32
	rollbackGen uint32 // the generation that instances roll back to; 0 if none
	slots       []slot

	mesosAwaySince *time.Time
}

// slot is an instance as a deploy sees it.
type slot struct {
	newest, old *record.Task // see service.Description.Move
	ended       *record.Task // the deploy's last task in it that has ended by itself
	gen         uint32       // of newest
	// route and rollbackRoute are those of the instance on the deploy's generation, and on rollbackGen.
	route, rollbackRoute service.Route
}

func newLiveRollout(v *engine.View, d *record.Deploy, r *record.Job, rec *record.Rollout, spec *api.Spec) *liveRollout {
	g := &liveRollout{v: v, job: r, rec: rec, policy: steps.PolicyOf(spec, d, rec), gen: d.TaskGeneration()}
	g.step = g.policy.Step(rec.Step, int(r.Instances))
	g.phase = rollout.ShownPhase(rec, g.step)
	g.members = steps.MembersOf(r, rec, g.step)
	g.mesosAwaySince = v.Leader().MesosAwaySince(time.Now())
	described := service.Describe(v, r)
	if rec.Back != 0 {
		g.rollbackGen = described.Version(rec.Back)
	}
	g.slots = make([]slot, r.Instances)
	for position, in := range described.Instances() {
		s, updated := &g.slots[position], described.OnVersion(in, g.gen)
		s.route = updated.Route
		s.rollbackRoute = described.OnVersion(in, g.rollbackGen).Route
		s.ended = updated.LastEnded(func(t *record.Task) bool { return t.StopAt == 0 })
		s.newest, s.old = described.Move(in, g.wantedGen())
		if s.newest != nil {
			s.gen = described.Version(s.newest.Deploy)
		}
	}
	return g
}

// wantedGen returns the generation that instances move to.
func (g *liveRollout) wantedGen() uint32 {
	if g.isRollingBack() {
		return g.rollbackGen
	}
	return g.gen
}

func (g *liveRollout) isRollingBack() bool {
	return g.phase == record.RolloutPhase_ROLLOUT_PHASE_RETURNING
}

// isStable reports whether an instance needs no further work in the current deploy step.
func (g *liveRollout) isStable(i int) bool {
	if g.isRollingBack() {
		return g.slots[i].rollbackRoute.IsReady || g.policy.IsExcused(g.rec, g.job.InstanceAt(i))
	}
	return !g.members.Has(i) || g.slots[i].route.IsReady || g.policy.IsExcused(g.rec, g.job.InstanceAt(i))
}

// toAPI returns the API's form of the rollout, including the progress of each instance.
func (g *liveRollout) toAPI() *api.Rollout {
	rec, step := g.rec, g.step
	held := g.policy.Held(rec, g.job.Paused)
	out := &api.Rollout{
		Phase: api.RolloutPhase(enumName(phases, int32(g.phase))), Strategy: g.policy.Strategy,
		Step: step.Index + 1, Steps: len(step.Targets), StepName: step.Name, Target: step.Target(),
		Held: held, Paused: rec.IsPaused(), Pause: rec.PauseReason, Failed: steps.PausedByFailure(rec),
		Back: rec.Back, Cause: rec.Cause, Decision: attention.DecisionOf(g.job, rec),
	}
	if held != "" {
		out.Waits = g.policy.HeldText(rec, held)
	} else {
		out.Waits, out.Routine = g.waitReason(), g.isRoutine()
		out.Until, out.PulseUntil = record.OptionalTime(g.policy.Until(rec, step)),
			record.OptionalTime(g.policy.PulseUntil(rec, g.timeoutStart()))
		g.addDeadline(out)
	}
	if rec.IsBefore() {
		return out
	}
	out.Progress = make([]api.InstanceProgress, len(g.slots))
	for i := range g.slots {
		out.Progress[i] = g.progress(i)
	}
	return out
}

// timeoutStart returns when the deploy's timeouts started to count: no progress was visible before the leader
// was subscribed. A standby knows only when the leader was elected.
func (g *liveRollout) timeoutStart() int64 {
	if g.v.Leads {
		return g.v.Observed.SubscribedAt
	}
	return g.v.Leader().GetElectedAt()
}

// addDeadline adds when the deploy fails, or else why its stopwatch does not run.
func (g *liveRollout) addDeadline(out *api.Rollout) {
	step := g.step
	if g.isRollingBack() {
		step = steps.Step{}
	}
	deadline := rollout.DeadlineOf(g.rec, g.policy, step)
	isBriefStop := deadline.StoppedBy() == rollout.Grace
	isRunning := (deadline.StoppedBy() == rollout.None || isBriefStop) && (!g.v.Leads || g.v.Observed.Subscribed)
	switch stop := rollout.DescribeStop(deadline.StoppedBy()); {
	case g.mesosAwaySince != nil && g.needsMesos():
		out.Waits = staleness.MesosAway(*g.mesosAwaySince) + "; update.deadline does not run meanwhile"
		out.Routine = false
	case stop != "":
		out.Waits += "; " + stop
		out.Routine = false
	case isRunning && rollout.HasDeadline(g.rec) && !g.rec.IsBefore():
		since := g.timeoutStart()
		clock := rollout.Clock{Now: max(time.Now().UnixMilli(), deadline.SavedAt()), HasMaster: true,
			ObservedSince: since, CountsFrom: max(since, g.v.Observed.DeadlineStarts[g.rec.Job])}
		if isBriefStop {
			clock.CountsFrom = clock.Now
		}
		out.Deadline = record.OptionalTime(deadline.DueAt(clock))
	}
}

// needsMesos reports whether the deploy waits for tasks, and not for a gate, a user or a time.
func (g *liveRollout) needsMesos() bool {
	isMoving := g.phase == record.RolloutPhase_ROLLOUT_PHASE_MOVING || g.isRollingBack()
	return isMoving || g.rec.IsBefore() || g.phase == record.RolloutPhase_ROLLOUT_PHASE_BAKING
}

// waitReason describes in one line why the deploy is waiting.
func (g *liveRollout) waitReason() string {
	switch g.phase {
	case record.RolloutPhase_ROLLOUT_PHASE_BEFORE:
		return describeBefore(g.v, g.v.Deploy(g.rec.Job, g.rec.Deploy))
	case record.RolloutPhase_ROLLOUT_PHASE_MOVING, record.RolloutPhase_ROLLOUT_PHASE_FINISHING:
		if len(g.slots) == 0 { // only the deploy of a per-agent service waits without instances
			return cmp.Or(g.job.Uncovered, steps.NoAgents)
		}
		return g.describeUnstable(len(g.slots))
	case record.RolloutPhase_ROLLOUT_PHASE_RETURNING:
		if rollout.AwaitsSwitchBack(g.rec, g.job) {
			return fmt.Sprintf("deploy %d gets the traffic once enough of its instances are ready: %s",
				g.rec.Back, g.describeUnstable(steps.OldSetSize(g.job, g.rec)))
		}
		return g.describeUnstable(len(g.slots))
	case record.RolloutPhase_ROLLOUT_PHASE_BAKING:
		return fmt.Sprintf("the instances have to stay ready for %s", g.step.Bake)
	case record.RolloutPhase_ROLLOUT_PHASE_GATE:
		if g.rec.GateResponse == "" {
			return "the gate has not responded yet"
		}
		return "the gate: " + g.rec.GateResponse
	case record.RolloutPhase_ROLLOUT_PHASE_PROMOTION:
		return "to be promoted"
	case record.RolloutPhase_ROLLOUT_PHASE_KEEPING:
		if ready, size := g.countOldSet(); ready < size {
			return fmt.Sprintf("only %d of %d instances of deploy %d are ready for a rollback",
				ready, size, g.rec.Back)
		}
		return fmt.Sprintf("keeping the instances of deploy %d for a rollback", g.rec.Back)
	}
	return ""
}

// countOldSet returns how many instances are ready on the old set of a blue-green deploy, and how many should be.
func (g *liveRollout) countOldSet() (ready, size int) {
	size = steps.OldSetSize(g.job, g.rec)
	for _, s := range g.slots[:size] {
		if s.rollbackRoute.IsReady {
			ready++
		}
	}
	return ready, size
}

// isRoutine reports whether the first instance that the deploy waits for is starting without a known obstacle, or the
// old set that it keeps is complete.
func (g *liveRollout) isRoutine() bool {
	if g.phase == record.RolloutPhase_ROLLOUT_PHASE_KEEPING {
		ready, size := g.countOldSet()
		return ready == size
	}
	if g.phase != record.RolloutPhase_ROLLOUT_PHASE_MOVING && !g.isRollingBack() || g.job.Wait != nil {
		return false
	}
	for i, s := range g.slots {
		if t := s.newest; !g.isStable(i) {
			return t != nil && t.Agent != "" && t.State != record.TaskState_TASK_STATE_UNREACHABLE &&
				notReadyReason(t) == "" && t.ReadyWait() == "" && g.v.Upstreams(g.rec.Job).Rejection() == ""
		}
	}
	return false
}

// describeUnstable reports how many of the first instances are not stable, and why the first of them is waiting.
func (g *liveRollout) describeUnstable(size int) string {
	n, first := 0, -1
	for i := range size {
		if !g.isStable(i) {
			if n++; first < 0 {
				first = i
			}
		}
	}
	switch n {
	case 0:
		return g.job.Wait.Describe()
	case 1:
		return g.slotWaitReason(first)
	}
	return fmt.Sprintf("%d instances; %s", n, g.slotWaitReason(first))
}

func (g *liveRollout) slotWaitReason(i int) string {
	s := &g.slots[i]
	var upstreams *record.Upstreams
	if s.newest != nil {
		upstreams = g.v.Upstreams(g.rec.Job)
	}
	evidence := rollout.Evidence{Number: g.job.InstanceAt(i), Old: s.newest}
	if s.gen == g.wantedGen() {
		evidence.Task, evidence.Old = s.newest, s.old
		evidence.AwaitsBalancer = upstreams != nil && !upstreams.Has(s.newest.Id)
	}
	if !g.isRollingBack() {
		evidence.Ended = s.ended
	}
	return evidence.Describe(rollout.Context{
		Wait: g.job.Wait, StopsFirst: g.policy.StopFirst, IsOnly: g.job.Instances == 1, Rejection: upstreams.Rejection(),
		Pending: func(t *record.Task) string {
			if p := pendingOf(g.v, t); p != nil {
				return p.Summary
			}
			return t.Message
		},
	})
}

// notReadyReason returns why a running task is not ready, if known.
func notReadyReason(t *record.Task) string {
	if failure := t.CheckFailure(); failure != "" {
		return failure
	}
	if t.Check != "" && t.Message == "" {
		return "its health check fails: " + t.Check
	}
	return t.Message
}

func (g *liveRollout) progress(i int) api.InstanceProgress {
	s := &g.slots[i]
	number := g.job.InstanceAt(i)
	out := api.InstanceProgress{Instance: int(number), Failures: int(g.rec.Failures[number])}
	out.Moved = s.newest != nil && s.gen == g.gen || !g.isRollingBack() && g.members.Has(i)
	if t := s.newest; t != nil {
		out.Deploy, out.Task, out.State, out.Host = t.Deploy, t.Id, enumName(taskStates, int32(t.State)), t.Host
		out.Ready = g.v.Route(g.job, t).IsReady
		if !out.Ready {
			out.Message = notReadyReason(t)
		}
	}
	if s.old != nil {
		out.Old = s.old.Id
	}
	if out.Failures > 0 && !out.Ready && s.ended != nil {
		out.Message = s.ended.Message
	}
	return out
}

// deployInProgress returns the number of a job's deploy in progress, or 0 if there is none.
func deployInProgress(v *engine.View, job string) uint32 {
	if roll := v.Rollout(job); roll != nil {
		if d := v.Deploy(job, roll.Deploy); d != nil && !d.State.Terminal() {
			return d.Number
		}
	}
	return 0
}
