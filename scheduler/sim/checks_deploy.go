package sim

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// deployBounds are the limits that a spec's update policy guarantees for its deploy. The checks use nothing else,
// whatever the strategy.
type deployBounds struct {
	surge       int   // tasks beyond the number of instances, excluding stopping tasks
	unavailable int   // serving instances that the deploy may have stopped at a time
	failing     int   // instances that may fail without failing the deploy
	maxDowntime int64 // ms after which a stopped instance no longer counts as unavailable
}

// policyBounds returns the bounds of a policy with defaults applied: the limits of its largest deploy step. A bounce
// has its own deploy steps.
func policyBounds(u *api.Update, instances int, r *record.Rollout) deployBounds {
	policy := *u
	if r.GetOneByOne() {
		policy.Strategy, policy.Steps, policy.Surge = api.StrategyRolling, nil, ""
		policy.Batch = api.Portions{"1"}
	}
	size, moved := 0, 0
	for _, target := range policy.Targets(instances) {
		size, moved = max(size, target-moved), target
	}
	unavailable := policy.UnavailableOf(instances, size)
	if r.GetStopsFirst() { // the earlier version allows no overlap
		unavailable = max(unavailable, 1)
	}
	for _, b := range policy.Batch { // a rollback may surge by these batch sizes
		size = max(size, b.Of(instances))
	}
	return deployBounds{surge: policy.SurgeOf(instances, size), unavailable: unavailable,
		failing: policy.Failures.AtMost(instances), maxDowntime: policy.Deadline.Millis() / 2}
}

// union returns the looser of two bounds, because an entry may end one deploy and begin another.
func (p deployBounds) union(o deployBounds) deployBounds {
	return deployBounds{surge: max(p.surge, o.surge), unavailable: max(p.unavailable, o.unavailable),
		failing: max(p.failing, o.failing), maxDowntime: min(p.maxDowntime, o.maxDowntime)}
}

// deployChecks check that a deploy stays within its policy's bounds, and ends.
type deployChecks struct {
	jobs     map[string]bool // jobs that this entry touched
	ended    []*record.Deploy
	rollouts map[string]*record.Rollout // by job: the rollout before or during this entry
	down     map[slot]downtime
	surge    map[string]int         // by job: extra tasks of a deploy after the previous entry
	before   map[string]*record.Job // the jobs that this entry has written, as they were

	lastOnAgent map[slot]uint32 // the last deploy during which an instance had an executor
	hasFailed   map[slotDeploy]bool
}

// slotDeploy identifies an instance during a deploy.
type slotDeploy struct {
	slot
	deploy uint32
}

// downtime records when and why a deploy stopped a serving instance.
type downtime struct {
	at            int64 // by the clock of the leader that stopped it
	agent, reason string
}

func newDeployChecks() deployChecks {
	return deployChecks{
		jobs:     map[string]bool{},
		rollouts: map[string]*record.Rollout{},
		down:     map[slot]downtime{},
		surge:    map[string]int{},
		before:   map[string]*record.Job{},

		lastOnAgent: map[slot]uint32{},
		hasFailed:   map[slotDeploy]bool{},
	}
}

func (dc *deployChecks) forget(job string) {
	maps.DeleteFunc(dc.down, func(s slot, _ downtime) bool { return s.job == job })
	maps.DeleteFunc(dc.lastOnAgent, func(s slot, _ uint32) bool { return s.job == job })
	maps.DeleteFunc(dc.hasFailed, func(s slotDeploy, _ bool) bool { return s.job == job })
	delete(dc.surge, job)
}

// deployWritten checks that a deploy never changes its spec, ends only once, and has a reason if it did
// not succeed.
func (c *checks) deployWritten(before, after *record.Deploy) {
	if before != nil && before.CreatedAt != after.CreatedAt {
		before = nil // of a job that was removed and created again within one entry
	}
	c.coverDeploy(before, after)
	c.checkBeforeWritten(before, after)
	c.checkDataKept(before, after)
	c.deploys.jobs[after.Job] = true
	name := fmt.Sprintf("deploy %d of %s", after.Number, after.Job)
	if before != nil {
		switch {
		case !bytes.Equal(before.Spec, after.Spec), before.From != after.From:
			c.fail("a deploy is of one spec: that of %s was changed", name)
		case before.State == after.State:
			return
		case before.State == deploySucceeded && c.specOf(after).Update.Strategy == api.StrategyBlueGreen:
			// While its old set is kept it may be undone.
		case before.State.Terminal():
			c.fail("a deploy ends once: %s was %v and becomes %v", name, before.State, after.State)
		}
	}
	if after.State.Terminal() {
		if after.State != deploySucceeded && after.Reason == "" {
			c.fail("a deploy that did not succeed has a reason: %s is %v", name, after.State)
		}
		c.deploys.ended = append(c.deploys.ended, after)
	}
}

func (c *checks) rolloutWritten(before, after *record.Rollout) {
	if after != nil {
		c.coverRollout(before, after)
		for instance := range after.Failures {
			c.deploys.hasFailed[slotDeploy{slot{after.Job, instance}, after.Deploy}] = true
		}
	}
	for _, r := range []*record.Rollout{before, after} {
		if r != nil {
			c.deploys.rollouts[r.Job] = r
			c.deploys.jobs[r.Job] = true
		}
	}
}

// checkDeploys checks the jobs that an entry touched.
func (c *checks) checkDeploys() {
	dc := &c.deploys
	c.checkUnavailable()
	for _, t := range c.tasks.changed {
		dc.jobs[t.Job] = true
	}
	for _, d := range dc.ended {
		j := c.w.journal.job(d.Job)
		if j != nil && !c.mayHaveChangedSince(j, d) && c.specOf(d).Kind == api.KindService {
			c.checkDeployEnded(j, d)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(dc.jobs)) {
		if j := c.w.journal.job(key); j != nil && c.spec(j).Kind == api.KindService {
			c.observeExecutors(j)
			c.checkSurge(j)
			c.checkSwitch(dc.before[key], j)
		}
	}
	dc.ended = dc.ended[:0]
	clear(dc.jobs)
	clear(dc.before)
	clear(dc.rollouts)
}

// mayHaveChangedSince reports whether the entry that ended a deploy has a user's change other than its own request.
func (c *checks) mayHaveChangedSince(j *record.Job, d *record.Deploy) bool {
	before := c.deploys.before[j.Key]
	isOnlyChange := before != nil && d.Number > before.LastDeploy && j.Revision == before.Revision+1
	return c.userChanged[j.Key] && !isOnlyChange
}

// checkSwitch checks that a blue-green deploy does not switch from a set that serves to one that does not.
func (c *checks) checkSwitch(before, j *record.Job) {
	if before == nil || before.Withheld == j.Withheld && before.ServingOnly == j.ServingOnly {
		return
	}
	for _, t := range c.tasks.changed {
		if t.Job == j.Key && t.ReadyAt != 0 && inEndpoints(j, t) {
			return // it may have served until later in the entry
		}
	}
	lost := ""
	for _, i := range instancesOf(j) {
		for _, t := range c.w.journal.live.slots[slot{j.Key, i}] {
			switch {
			case !t.Ready || t.StopAt != 0:
			case inEndpoints(j, t):
				return
			case inEndpoints(before, t) && !slices.ContainsFunc(c.tasks.changed,
				func(changed *record.Task) bool { return changed.Id == t.Id }):
				lost = t.Id
			}
		}
	}
	if lost != "" {
		c.fail("endpoints switch to a set that serves: %s has none left, and %s served", j.Key, lost)
	}
}

// boundsOf returns the bounds that currently apply to a job: those of the deploy in progress, even during its rollback,
// or of the last deploy.
func (c *checks) boundsOf(j *record.Job) deployBounds { return c.boundsFor(j, int(j.Instances)) }

func (c *checks) boundsFor(j *record.Job, n int) deployBounds {
	p := policyBounds(c.spec(j).Update, n, nil)
	for _, r := range []*record.Rollout{c.w.journal.rollout(j.Key), c.deploys.rollouts[j.Key]} {
		if d := c.w.journal.deploy(j.Key, r.GetDeploy()); d != nil {
			p = p.union(policyBounds(c.specOf(d).Update, n, r))
		}
	}
	for _, d := range c.deploys.ended {
		if d.Job == j.Key {
			p = p.union(policyBounds(c.specOf(d).Update, n, nil))
		}
	}
	if r := cmp.Or(c.w.journal.rollout(j.Key), c.deploys.rollouts[j.Key]); r != nil {
		// A deploy continues without the instances whose failure it tolerates.
		tolerated := min(p.failing, len(r.Failures)+len(r.Skipped))
		p.unavailable += tolerated
		if c.spec(j).PerAgent {
			p.surge += tolerated
		}
	}
	return p
}

// checkDeployEnded checks that after a successful deploy all instances serve on it, except for the tolerated failures,
// and that a deploy that was rolled back no longer serves.
func (c *checks) checkDeployEnded(j *record.Job, d *record.Deploy) {
	if d.State == deploySucceeded && j.Deploy == d.Number {
		var missing []uint32
		for _, i := range instancesOf(j) {
			s := slot{j.Key, i}
			isExcused := c.isEarlierDamage(s, d) || c.stoppedSince(s, d) || c.joinedSince(s, d) ||
				c.isBeyondCapacity(s, d) || c.isOnFullAgent(s, d)
			if !c.servesOn(s, d) && !isExcused {
				missing = append(missing, i)
			}
		}
		if len(missing) > c.boundsOf(j).failing && !j.Paused {
			c.fail("a deploy succeeds when all instances serve on it: deploy %d of %s did, and instances %v do not",
				d.Number, j.Key, missing)
		}
	}
	rolledBack := d.State == record.DeployState_DEPLOY_STATE_ROLLED_BACK
	if rolledBack && j.Deploy == d.Number {
		c.fail("a deploy that was rolled back is not wanted: %s still wants deploy %d", j.Key, d.Number)
	}
	holdsUpRollback := func(t *record.Task) bool {
		// A per-agent instance cannot move, so a rollback ends without it, and names its agent.
		isLeftBehind := t.State == taskUnreachable && !t.Ready && c.spec(j).PerAgent
		return c.w.journal.generationOf(t.Job, t.Deploy) == d.TaskGeneration() && !isLeftBehind
	}
	for _, i := range instancesOf(j) {
		s := slot{j.Key, i}
		remains := slices.ContainsFunc(c.w.journal.live.slots[s], holdsUpRollback) // servesOn also counts ended tasks
		if rolledBack && !j.Paused && j.Deploy == d.From && remains && c.servesOn(s, d) &&
			!c.servesOn(s, c.w.journal.deploy(j.Key, j.Deploy)) {
			c.fail("a deploy that was rolled back serves no more: instance %d of %s still serves on deploy %d",
				i, j.Key, d.Number)
		}
	}
}

// isTolerated reports whether an instance has failed in a deploy whose result says that an old task stays. The result
// names only a few instances, and the rollout's record lacks a failure in the entry that ends it.
func (c *checks) isTolerated(s slot, d *record.Deploy) bool {
	isNamed := strings.Contains(d.Reason, fmt.Sprintf("instance %d keeps failing", s.instance))
	hasFailed := isNamed || c.deploys.hasFailed[slotDeploy{s, d.Number}]
	return hasFailed && strings.Contains(d.Reason, "it still runs deploy")
}

// isEarlierDamage reports whether a change in place may do without an instance, and says that it does: the instance has
// been ready before, or is not one that the spec asks for.
func (c *checks) isEarlierDamage(s slot, d *record.Deploy) bool {
	timed := c.w.journal.job(s.job).TimedScale()
	isAskedFor := !c.specOf(d).PerAgent && (timed == nil || s.instance < timed.Instances)
	if autoscale := c.specOf(d).Autoscale; autoscale != nil && timed != nil {
		isAskedFor = int(s.instance) < autoscale.MinInstances()
	}
	isNamed := strings.Contains(d.Reason, "are not ready")
	return d.IsInPlace() && isNamed && (c.tasks.hasBeenReady[s] || !isAskedFor)
}

// isBeyondCapacity reports whether an instance above autoscale.min has had no agent during a deploy that says so.
func (c *checks) isBeyondCapacity(s slot, d *record.Deploy) bool {
	autoscale := c.specOf(d).Autoscale
	if autoscale == nil || int(s.instance) < max(autoscale.MinInstances(), 1) || d.Reason == "" {
		return false
	}
	hadAgent := func(t *record.Task) bool { return t.LaunchedAt != 0 && t.LaunchedAt < d.EndedAt }
	return !slices.ContainsFunc(c.w.journal.live.slots[s], hadAgent)
}

// isOnFullAgent reports whether a rollback has waited for room for a per-agent instance as long as it must, and says so.
func (c *checks) isOnFullAgent(s slot, d *record.Deploy) bool {
	const wait = 30_000 // in ms, from the manual
	if d.Kind != record.DeployKind_DEPLOY_KIND_ROLLBACK || !c.specOf(d).PerAgent || d.Reason == "" {
		return false
	}
	hasWaited := func(t *record.Task) bool { return t.LaunchedAt == 0 && d.EndedAt-t.CreatedAt >= wait }
	return slices.ContainsFunc(c.w.journal.live.slots[s], hasWaited)
}

// checkUnavailable tracks the serving instances that were stopped for a deploy, until they serve again. Their number
// must not exceed the policy's bound. Instances that an earlier deploy stopped count, too.
func (c *checks) checkUnavailable() {
	dc := &c.deploys
	stoppedAt := map[string]int64{}
	for _, t := range c.tasks.replaced {
		if wasServing(t) && c.wasStopped(t, stopForDeploy) && !c.isRecovered(slotOf(t)) {
			dc.down[slotOf(t)] = downtime{t.StopAt, t.Agent, fmt.Sprintf("%s was stopped: %s", t.Id, t.GetStopReason())}
			stoppedAt[t.Job] = t.StopAt
		}
	}
	maps.DeleteFunc(dc.down, func(s slot, d downtime) bool { return c.isRecovered(s) || c.hasLeft(s, d.agent) })
	for _, key := range slices.Sorted(maps.Keys(stoppedAt)) {
		p := c.boundsOf(c.w.journal.job(key))
		if old := dc.before[key]; old != nil { // it may have lost instances after the stops
			p = p.union(c.boundsFor(c.w.journal.job(key), int(old.Instances)))
		}
		if c.spec(c.w.journal.job(key)).IsStateful() {
			p.maxDowntime = stoppedAt[key] // forever
		}
		if list := dc.stoppedAfter(key, stoppedAt[key]-p.maxDowntime); len(list) > p.unavailable {
			c.fail("a deploy takes away nothing that serves: up to %d instances of %s may be away, and these are: %s",
				p.unavailable, key, strings.Join(list, ", "))
		}
	}
}

// wasServing reports whether a stopped task served until then.
func wasServing(t *record.Task) bool { return t.State == taskRunning && (!t.HasHealth || t.Healthy) }

// isRecovered reports whether an instance serves again, or is no longer wanted.
func (c *checks) isRecovered(s slot) bool {
	j := c.w.journal.job(s.job)
	return j == nil || j.Paused || j.Removing || !j.HasInstance(s.instance) || c.serves(s)
}

// stoppedAfter returns the instances of a job that were stopped after a time.
func (dc *deployChecks) stoppedAfter(job string, after int64) []string {
	var list []string
	for s, a := range dc.down {
		if s.job == job && a.at > after {
			list = append(list, fmt.Sprintf("instance %d (%s)", s.instance, a.reason))
		}
	}
	slices.Sort(list)
	return list
}

// checkSurge checks that a deploy starts no more extra tasks than its policy allows. Extra tasks from an earlier
// deploy, or from before scaling down, may remain until it is their turn to stop.
func (c *checks) checkSurge(j *record.Job) {
	p := c.boundsOf(j)
	target := c.w.journal.generationOf(j.Key, j.Deploy)
	surge, isNew := 0, false // a rollback can make an old extra task one of its target
	for _, i := range instancesOf(j) {
		if s := (slot{j.Key, i}); c.isSurging(c.w.journal.live.slots[s], target) {
			surge++
			isNew = isNew || slices.ContainsFunc(c.tasks.changed, func(t *record.Task) bool { return slotOf(t) == s })
		}
	}
	before := c.deploys.surge[j.Key]
	if surge > p.surge && surge > before && isNew {
		c.fail("a deploy keeps to its surge: %s has %d instances and up to %d tasks more while deploy %d moves "+
			"them, and has %d",
			j.Key, j.Instances, p.surge, j.Deploy, surge)
	}
	c.deploys.surge[j.Key] = surge
}

// isSurging reports whether one of an instance's tasks belongs to the current deploy and replaces another one that is
// not stopped yet. Replacements that a user requested do not count.
func (c *checks) isSurging(list []*record.Task, target uint32) bool {
	wanted, moved := 0, false
	for _, t := range list {
		if c.tasks.replaceRequested[t.Id] {
			return false
		}
		if t.Pin != "" && t.State == taskUnreachable { // no other task can be launched on its agent
			return false
		}
		// A pending task with volumes only grows the reservation, and is launched after the old one has ended.
		if t.StopAt == 0 && (t.State != taskPending || !c.specOf(c.w.journal.deploy(t.Job, t.Deploy)).IsStateful()) {
			wanted++
			moved = moved || c.w.journal.generationOf(t.Job, t.Deploy) == target
		}
	}
	return wanted > 1 && moved
}

// checkReplacement checks that an instance has several live tasks only while one replaces another. It keeps tasks of
// at most two generations, and has a second one of a generation only if the first may overlap.
func (c *checks) checkReplacement(list []*record.Task) {
	byGeneration, kept := map[uint32][]*record.Task{}, map[uint32]bool{}
	for _, t := range list {
		gen := c.w.journal.generationOf(t.Job, t.Deploy)
		same := byGeneration[gen]
		stays := func(o *record.Task) bool { return !c.mayOverlap(o) }
		if stays(t) && slices.ContainsFunc(same, stays) {
			c.fail("at most one live task: instance %d of %s has %s and %s, both of generation %d",
				t.Instance, t.Job, same[0].Id, t.Id, gen)
		}
		byGeneration[gen] = append(same, t)
		if t.StopAt == 0 {
			kept[gen] = true
		}
	}
	if len(kept) > 2 {
		c.fail("at most two versions: instance %d of %s keeps %d", list[0].Instance, list[0].Job, len(kept))
	}
}

// serves reports whether an instance serves, or did so within the entry.
func (c *checks) serves(s slot) bool { return c.servesOn(s, nil) }

// servesOn is like serves, but counts only tasks of d, unless d is nil.
func (c *checks) servesOn(s slot, d *record.Deploy) bool {
	matches := func(t *record.Task) bool {
		return d == nil || c.w.journal.generationOf(t.Job, t.Deploy) == d.TaskGeneration()
	}
	for _, t := range c.w.journal.live.slots[s] {
		if t.Ready && t.StopAt == 0 && matches(t) {
			return true
		}
	}
	for _, t := range c.tasks.changed {
		// It was ready within the entry: it became ready, or was ready until it ended.
		kept := t.StopAt == 0 || c.wasStopped(t, stopByUser)
		if slotOf(t) == s && t.Run == "" && t.ReadyAt != 0 && kept && matches(t) {
			return true
		}
	}
	return false
}

// stoppedSince reports whether the entry that ended a deploy also stopped one of its instances afterwards.
func (c *checks) stoppedSince(s slot, d *record.Deploy) bool {
	return slices.ContainsFunc(c.tasks.changed, func(t *record.Task) bool {
		isOfDeploy := c.w.journal.generationOf(t.Job, t.Deploy) == d.TaskGeneration()
		return slotOf(t) == s && t.Run == "" && isOfDeploy && t.ReadyAt != 0 && t.StopAt >= d.EndedAt
	})
}

// checkDeploysAtRest checks that every deploy and every group of deploys ends, unless a job is paused, and
// that temporary changes are reverted.
func (c *checks) checkDeploysAtRest() {
	for _, j := range c.w.journal.jobs() {
		for n := j.LastDeploy; n > 0; n-- {
			if d := c.w.journal.deploy(j.Key, n); d != nil && !d.State.Terminal() && !j.Paused {
				c.fail("every deploy ends: deploy %d of %s is still %v", n, j.Key, d.State)
			}
		}
		for _, t := range j.Timed {
			if t.Until <= c.w.now.UnixMilli()-60_000 && !j.Removing {
				c.fail("a timed change is taken back: that of %s, %v, was until %v", j.Key, t.Action, millis(t.Until))
			}
		}
		if r := c.w.journal.rollout(j.Key); r != nil && r.Phase != record.RolloutPhase_ROLLOUT_PHASE_KEEPING &&
			!j.Paused {
			c.fail("every deploy ends: the rollout of deploy %d of %s is still %v", r.Deploy, j.Key, r.Phase)
		}
	}
	for _, g := range c.w.journal.groups() {
		if !g.State.Terminal() && !c.hasPausedMember(g) {
			c.fail("every deploy ends: group %s is still %v: %v", g.Id, g.State, g.Members)
		}
	}
}

func (c *checks) hasPausedMember(g *record.Group) bool {
	for _, m := range g.Members {
		if c.w.journal.job(m.Job).GetPaused() {
			return true
		}
	}
	return false
}
