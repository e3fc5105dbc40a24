package sim

import (
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// The cover methods record coverage points as records become durable. They never fail, but they show when a workload or
// a fault is missing.

func (c *checks) coverJobCreated(j *record.Job) {
	switch c.spec(j).Kind {
	case api.KindService:
		c.w.cover("service made")
	case api.KindCron:
		c.w.cover("cron made")
	case api.KindBatch:
		c.w.cover("batch job made")
	case api.KindWorkflow:
		c.w.cover("workflow made")
	}
	if c.w.createdJobs[j.Key] {
		c.w.cover("job made again")
	}
	c.w.createdJobs[j.Key] = true
}

func (c *checks) coverJobChanged(before, after *record.Job) {
	w := c.w
	switch {
	case after.Paused && !before.Paused:
		w.cover("paused")
		if w.journal.rollout(after.Key) != nil {
			w.cover("deploy waits during a pause")
		}
	case before.Paused && !after.Paused:
		w.cover("resumed")
		if w.journal.rollout(after.Key).GetResumed() {
			w.cover("deploy ends a pause")
		}
	}
	switch {
	case after.Deploy == before.Deploy && after.Instances > before.Instances:
		w.cover("scaled up")
	case after.Deploy == before.Deploy && after.Instances < before.Instances:
		w.cover("scaled down")
	}
	switch {
	case after.SkipHealth && !before.SkipHealth:
		w.cover("health skipped")
	case !after.SkipHealth && before.SkipHealth:
		w.cover("health counts again")
	}
	if len(after.Timed) < len(before.Timed) && before.Timed[0].Until <= w.lastLedAt {
		w.cover("timed change taken back")
	}
	if after.ServingOnly != before.ServingOnly && after.ServingOnly == after.Deploy && before.Withheld == after.Deploy {
		w.cover("endpoints switched")
	}
	if before.ServingOnly != 0 && after.ServingOnly == 0 && before.Deploy == after.Deploy {
		w.cover("old set stopped")
	}
}

func (c *checks) coverDeploy(before, after *record.Deploy) {
	w := c.w
	s := c.specOf(after)
	if s.Kind != api.KindService {
		return
	}
	if before == nil {
		w.cover("deploy begins")
		c.coverStrategy(after, s.Update)
	}
	if before != nil && before.State == after.State {
		return
	}
	switch after.State {
	case deploySucceeded:
		w.cover("deploy succeeds")
	case deployFailed:
		w.cover("deploy fails")
	case record.DeployState_DEPLOY_STATE_ROLLED_BACK:
		w.cover("deploy rolled back")
	case record.DeployState_DEPLOY_STATE_SUPERSEDED:
		w.cover("deploy superseded")
	case record.DeployState_DEPLOY_STATE_CANCELLED:
		w.cover("deploy cancelled")
	default: // it has not ended
	}
	if before != nil && before.State == deploySucceeded {
		w.cover("blue-green deploy undone while its old set is kept")
	}
	if after.State != deploySucceeded && s.behaviour.NeverHealthy &&
		strings.Contains(after.Reason, "no instance became ready") {
		w.cover("instance never ready")
	}
	if strings.HasPrefix(after.Reason, "cancelled by ") {
		w.cover("deploy cancelled by hand")
	}
	if strings.Contains(after.Reason, " failed ") && strings.Contains(after.Reason, " tolerated") {
		w.cover("deploy fails for failures of its tasks")
	}
}

func (c *checks) coverStrategy(d *record.Deploy, u *api.Update) {
	w := c.w
	switch d.Kind {
	case record.DeployKind_DEPLOY_KIND_IN_PLACE:
		w.cover("deploy in place")
		return
	case record.DeployKind_DEPLOY_KIND_SECRET:
		w.cover("deploy of a new secret")
	case record.DeployKind_DEPLOY_KIND_ROLLBACK:
		w.cover("rollback to an earlier deploy")
	case record.DeployKind_DEPLOY_KIND_BOUNCE:
		if w.journal.rollout(d.Job).GetOneByOne() {
			w.cover("incremental bounce")
		} else {
			w.cover("bounce")
		}
		return
	}
	switch {
	case u.Strategy == api.StrategyCanary:
		w.cover("canary deploy")
	case u.Strategy == api.StrategyBlueGreen:
		w.cover("blue-green deploy")
	case u.StopFirst:
		w.cover("rolling deploy that stops first")
	default:
		w.cover("rolling deploy")
	}
}

func (c *checks) coverRollout(before, after *record.Rollout) {
	w := c.w
	if after.IsPaused() && !before.IsPaused() {
		if !after.IsPausedByFailure() {
			w.cover("deploy paused by hand")
		} else {
			w.cover("deploy paused for a failure")
		}
	}
	if after.Phase == record.RolloutPhase_ROLLOUT_PHASE_PROMOTION && before.GetPhase() != after.Phase {
		w.cover("deploy waits for promotion")
	}
	if (after.Promoted || after.PromotedFully) && !before.GetPromoted() && !before.GetPromotedFully() {
		w.cover("deploy promoted")
	}
	if after.PulseMissed && !before.GetPulseMissed() {
		w.cover("pulse missed")
	}
}

// groupWritten checks that a group ends once, with a reason unless it succeeded.
func (c *checks) groupWritten(before, after *record.Group) {
	if before != nil && before.State.Terminal() && before.State != after.State {
		c.fail("a deploy ends once: group %s was %v and becomes %v", after.Id, before.State, after.State)
	}
	if before.GetState() == after.State || !after.State.Terminal() {
		return
	}
	switch {
	case after.State == deploySucceeded:
		c.w.cover("group of deploys succeeds")
	case after.Reason == "":
		c.fail("a deploy that did not succeed has a reason: group %s is %v", after.Id, after.State)
	default:
		c.w.cover("group of deploys rolled back")
	}
}

func (c *checks) coverTask(before, after *record.Task) {
	w := c.w
	if before == nil {
		if after.NotBefore != 0 && after.Run == "" {
			w.cover("instance waits after quick failures")
		}
		return
	}
	if before.Replace && after.StopAt != 0 {
		w.cover("instance restarted by hand")
	}
	if after.StopAt != 0 && before.StopAt == 0 {
		if c.wasStopped(after, stopByUser) {
			w.cover("task killed by hand")
		}
		if after.KillAt > after.StopAt {
			w.cover("drain before a KILL")
		}
	}
	if before.HasHealth && before.Healthy && !after.Healthy {
		w.cover("instance turns unhealthy")
	}
	if before.Ready && !after.Ready && after.StopAt == 0 && c.isFlapping(after) {
		w.cover("instance flaps")
	}
	if before.State == after.State {
		return
	}
	switch {
	case after.State == taskUnreachable:
		w.cover("task unreachable")
	case before.State == taskUnreachable && after.State == taskRunning:
		w.cover("unreachable task returns")
	case before.State == taskUnreachable && after.State == taskLost &&
		strings.HasPrefix(after.Message, "unreachable for"):
		w.cover("unreachable task replaced")
	case after.State == taskLost && after.Reason == "RECONCILIATION":
		w.cover("reconciliation finds a task gone")
	case after.State == taskFailed && after.Run == "" && after.RunningAt != 0 && after.EndedAt-after.RunningAt < 100:
		w.cover("instance fails immediately")
	}
}

func (c *checks) isFlapping(t *record.Task) bool {
	d := c.w.journal.deploy(t.Job, t.Deploy)
	return d != nil && c.specOf(d).behaviour.Flaps
}

func (c *checks) coverRun(before, after *record.Run) {
	if isWorkflow(after.Job) {
		return
	}
	cron := strings.Contains(after.Job, "/cron-")
	if before == nil {
		c.coverRunCreated(after, cron)
		return
	}
	w := c.w
	if after.Failures > before.Failures && !after.State.Terminal() {
		if cron {
			w.cover("cron run retried")
		} else {
			w.cover("batch run retried")
		}
	}
	if after.Memory != before.Memory {
		w.cover("run repeated with more memory")
	} else if after.Attempts > before.Attempts && after.Failures == before.Failures && before.Attempts > 0 {
		w.cover("run lost with its agent and retried")
	}
	if after.Stayed && after.Resources != nil {
		w.cover("run stays on a deploy that allows its size")
	}
	if after.IsStopping() && !before.IsStopping() {
		switch {
		case strings.HasPrefix(after.Reason, "replaced by"):
			w.cover("cron run replaced")
		case strings.HasPrefix(after.Reason, "cancelled by"):
			w.cover("run cancelled")
		}
	}
	if after.State == before.State || cron {
		return
	}
	switch {
	case after.State == runSucceeded:
		w.cover("batch run succeeds")
	case after.State == record.RunState_RUN_STATE_FAILED && after.Retries > 0:
		w.cover("batch run failed after its retries")
	}
}

// outageSeconds is how late an instant must be, in seconds, to count as delayed by an outage.
const outageSeconds = 60

func (c *checks) coverRunCreated(r *record.Run, cron bool) {
	w := c.w
	if !cron {
		return
	}
	if r.Instant == 0 {
		w.cover("cron run by hand")
		return
	}
	late := r.CreatedAt/1000-r.Instant > outageSeconds
	switch {
	case r.State == record.RunState_RUN_STATE_MISSED:
		w.cover("cron instants missed in an outage")
	case r.State == record.RunState_RUN_STATE_SKIPPED:
		w.cover("cron instant skipped")
	case late:
		w.cover("cron instant caught up after an outage")
	default:
		w.cover("cron instant on time")
	}
	if r.State == runWaiting {
		w.cover("cron instant waits")
	}
	if r.State == runActive && c.hasLiveRun(r.Job) {
		w.cover("cron runs side by side")
	}
	if j := w.journal.job(r.Job); j != nil && c.spec(j).Schedule.Cron == dstSchedule {
		w.cover("cron instant of a changed clock")
	}
}

// coverKill counts a KILL that Mesos accepted.
func (c *checks) coverKill(s *schedulerProcess, call core.Kill) {
	tc := &c.tasks
	t := c.w.journal.task(call.Task)
	if t != nil && t.State == taskLost && strings.HasPrefix(t.Message, "unreachable for") {
		c.w.cover("replaced task returns and is killed")
	}
	tc.killed[call.Task]++
	if tc.killed[call.Task] > 1 && t != nil && !t.State.Terminal() {
		c.w.cover("KILL sent again")
	}
}
