package core

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Observed is a snapshot of the cluster state that is not stored in the journal.
type Observed struct {
	// Subscribed reports whether there is a subscription to Master, since SubscribedAt (Unix
	// ms).
	Subscribed   bool
	SubscribedAt int64
	Master       string
	// Agents are sorted by host name, then id.
	Agents []placement.Status
	// Quotas are Mesos's limits for the framework's roles.
	Quotas []placement.Quota
	// RoleRefusal is empty if Mesos has accepted all roles.
	RoleRefusal RoleRefusal
	// Budgets has the budgets of all teams, also of those without a quota.
	Budgets map[BudgetKey]placement.Budget
	// Production lists the stages whose jobs are production.
	Production []string
	// Overhead is the resources that an executor needs in addition to its task.
	Overhead placement.Amounts
	// Pending has the reasons why tasks are pending, by job.
	Pending map[string][]api.PendingReason
	// Sizes has the reasons for each size, for deploys whose tasks differ in size.
	Sizes map[SizeOf]*api.PendingReason
	// Holders has the jobs that keep these tasks out, by job and deploy. Not every reader may see them.
	Holders map[DeployOf][]api.Holder
	// Partial means that some of them are outdated or missing, and that the next Observe continues with these.
	Partial bool
	// Pinned has the reasons why single pinned tasks are pending, by task. It may lack some.
	Pinned map[string]string
	// Stranded has why the tasks of a service could not restart, since a role or a dedication has changed, by job.
	Stranded map[string]api.Diagnosis
	// Launchable has how many more runs may be launched, for each job with max_running and pending tasks.
	Launchable map[string]int
	Flow       FlowStatus
	// DeadlineStarts has, by job, from when its deploy's stopwatch counts, Unix ms. It is nil unless the master has caused
	// delays.
	DeadlineStarts map[string]int64
	// Gauges for metrics.
	PendingTasks, LiveTasks, OffersHeld, CapacityHolds int
	// LoopsCut counts how often a step stopped reconciling a job that kept changing. That is a
	// bug in Perigee, which should be reported.
	LoopsCut int
	// FinishedTasks and FinishedRuns are still in the journal. Unrecorded counts finished
	// records that were dropped before every history had them.
	FinishedTasks, FinishedRuns, Unrecorded int
}

// BudgetUnder returns a budget with the limits of a quota, which may be newer than the observation.
func (o *Observed) BudgetUnder(quota *record.Quota, production bool) placement.Budget {
	key := BudgetKey{quota.Team, production}
	b := o.Budgets[key]
	b.Of, b.Limit = key.owner(), key.limitIn(quota)
	return b
}

// DeployOf identifies a deploy.
type DeployOf struct {
	Job    string
	Number uint32
}

// SizeOf identifies the tasks of a deploy that request the same resources.
type SizeOf struct {
	DeployOf
	Requests api.Resources
}

// SizeOfTask returns the key of a task in Observed.Sizes.
func SizeOfTask(t *record.Task) SizeOf { return SizeOf{DeployOf{t.Job, t.Deploy}, t.Requests()} }

// Observe returns the current state of the cluster. Its cost grows with the number of agents, so call it from time to
// time, not in every step.
func (c *Core) Observe() *Observed {
	c.trace.current = Work{}
	c.trace.cluster(Explaining)
	o := &Observed{
		Subscribed: c.mesos.subscribed, SubscribedAt: c.mesos.since, Master: c.mesos.master,
		Agents: c.placer.Agents(), Quotas: c.placer.Quotas, Overhead: c.cfg.Overhead,
		Pending: map[string][]api.PendingReason{}, PendingTasks: c.placer.Queued(), OffersHeld: c.placer.NumOffers(),
		LoopsCut: c.loopsCut, CapacityHolds: c.placer.Holds(),
		FinishedTasks: len(c.retention.tasks.all), FinishedRuns: len(c.retention.runs.all),
		Unrecorded: c.retention.unrecorded, Launchable: map[string]int{}, Holders: map[DeployOf][]api.Holder{},
	}
	if c.mesos.subscribed && !c.inRestoreGrace() {
		o.Pinned = c.placer.PinnedReasons()
	}
	o.Stranded = c.strandedServices()
	o.Flow = c.flowStatus()
	o.RoleRefusal = RoleRefusal{Roles: c.placer.RefusedRoles, Reason: c.master.roles.refusal}
	if c.offers.deploying > 0 && (c.offers.throttledAt != 0 || len(c.mesos.stalls) > 0) {
		o.DeadlineStarts = c.deadlineStarts()
	}
	o.Production, o.Budgets = c.cfg.Production, map[BudgetKey]placement.Budget{}
	for key, b := range c.budgets {
		o.Budgets[key] = b.Snapshot()
	}
	for i := range o.Agents {
		o.LiveTasks += o.Agents[i].Tasks
	}
	o.Partial = c.refreshExplanations()
	c.addPendingReasons(o)
	c.pools.explainRetries(o.Pending)
	c.workflows.explainPausedRetries(o.Pending)
	c.offers.explainHeldReplacements(o.Pending)
	return o
}

// strandedServices returns Observed.Stranded. It leaves out older versions, which a deploy is replacing.
func (c *Core) strandedServices() map[string]api.Diagnosis {
	byJob := map[string]api.Diagnosis{}
	for cl, diagnosis := range c.placer.Stranded() {
		j := c.jobByKey[cl.Job]
		if j == nil || j.rec.Removing {
			continue
		}
		if d := j.deploy(cl.Deploy); d != nil && d.class.generation == j.target().class.generation {
			byJob[cl.Job] = diagnosis
		}
	}
	return byJob
}

// addPendingReasons adds one reason for each deploy with queued tasks. If they differ in size, it prefers the reason of
// a size that fits nowhere.
func (c *Core) addPendingReasons(o *Observed) {
	fitsNowhere, isThrottled := map[DeployOf]bool{}, c.offers.launchWaitReason() != ""
	chosen := map[DeployOf]*api.PendingReason{}
	o.Sizes = map[SizeOf]*api.PendingReason{}
	for first, n := range c.placer.Lanes {
		cl, size := first.Class(), SizeOfTask(first.Record())
		if j := c.jobByKey[cl.Job]; j.target().class.spec.MaxRunning > 0 {
			o.Launchable[cl.Job] = j.siblings.Launchable()
		}
		key, e := size.DeployOf, c.explanations[cl]
		reason := e.reason
		if cl.HasSizes() {
			if o.Sizes[size] == nil {
				o.Sizes[size] = new(reason)
			}
			o.Sizes[size].Tasks += n
		}
		reasons := o.Pending[cl.Job]
		i := slices.IndexFunc(reasons, func(r api.PendingReason) bool { return r.Deploy == cl.Deploy })
		if fitsNowhere[key] {
			reasons[i].Tasks += n
			continue
		}
		fitsNowhere[key] = e.isKnown && !reason.Fits && !(isThrottled && placement.MayFit(reason))
		if fitsNowhere[key] && len(reason.Refused) > 0 && cl.HasSizes() {
			chosen[key] = o.Sizes[size]
		}
		reason.Tasks, o.Holders[key] = n, e.holders
		if i < 0 {
			o.Pending[cl.Job] = append(reasons, reason)
			continue
		}
		reason.Tasks += reasons[i].Tasks
		reasons[i] = reason
	}
	for cl, n := range c.placer.Overflow {
		reasons := o.Pending[cl.Job]
		i := slices.IndexFunc(reasons, func(r api.PendingReason) bool { return r.Deploy == cl.Deploy })
		reasons[i].Tasks += n
	}
	for key, size := range chosen {
		for i := range o.Pending[key.Job] {
			if r := &o.Pending[key.Job][i]; r.Deploy == key.Number && r.Tasks > size.Tasks {
				r.Summary += fmt.Sprintf("; this applies to %d of the %d tasks, and the others differ in size",
					size.Tasks, r.Tasks)
			}
		}
	}
}

// withPending adds tasks to the reasons of a job. If their deploy has a reason already, that one stands.
func withPending(reasons []api.PendingReason, more api.PendingReason) []api.PendingReason {
	i := slices.IndexFunc(reasons, func(r api.PendingReason) bool { return r.Deploy == more.Deploy })
	if i < 0 {
		return append(reasons, more)
	}
	reasons[i].Tasks += more.Tasks
	return reasons
}
