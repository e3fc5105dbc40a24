package core

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/suspect"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// newCore returns an empty Core.
func newCore(cfg Config) *Core {
	if cfg.ReplaceAfter == 0 {
		cfg.ReplaceAfter = 5 * 60 * 1000
	}
	if cfg.FinishedKeep == 0 {
		cfg.FinishedKeep = 50_000
	}
	cfg.Outputs = cfg.Upload != nil
	if cfg.MaxPending == 0 {
		cfg.MaxPending = 100_000
	}
	if cfg.Production == nil {
		cfg.Production = DefaultProduction
	}
	if cfg.WebhooksPerTeam == 0 {
		cfg.WebhooksPerTeam = 100
	}
	if cfg.MaxWebhooks == 0 {
		cfg.MaxWebhooks = 1_000
	}
	c := &Core{state: state{cfg: cfg, ledger: ledger{step: loadStep}, jobByKey: map[string]*job{},
		taskByID: map[string]*task{},
		stops:    map[api.Work]*record.Stop{}, budgets: map[BudgetKey]*placement.Budget{}, dependents: dependents{},
		stageUsers:   map[string]*record.StageUser{},
		secretByName: map[string]*record.Secret{}}}
	s := &c.state
	s.quarantined, s.storage = newQuarantineSet(), newStorage()
	s.unreachable, s.pings = newUnreachableSet(), map[*task]pingState{}
	s.scratchTimeline = &record.Timeline{Moments: []*record.Moment{{}}}
	s.suspicion = suspicion{tracker: suspect.NewTracker(), agents: map[string]bool{}}
	c.retention = retention{state: s}
	c.census = census{state: s, known: map[string]*record.Agent{}}
	s.placer = placement.New(func(id string) *record.Agent { return c.census.known[id] })
	s.placer.OnSearch = func(t placement.Task) { s.trace.task(t.(*task), Placing) }
	c.offers = offers{state: s, roleOffers: roleOffers{suppressed: true}, deployingIn: map[string]int{},
		rebalanceUntil: map[string]int64{}}
	c.tasks = tasks{state: s, offers: &c.offers, retention: &c.retention}
	c.preemption = preemption{state: s, tasks: &c.tasks, census: &c.census}
	s.placer.ExpectsRoomUntil = s.expectsRoomUntil
	s.placer.PrefersCache = func(t placement.Task) bool { return t.(*task).prefersCache() }
	s.placer.OnHold = func(t placement.Task, agent string) { s.editTask(t.(*task)).HeldAgent = record.Optional(agent) }
	c.stops = stops{state: s, offers: &c.offers, tasks: &c.tasks}
	c.runs = runs{state: s, tasks: &c.tasks, offers: &c.offers, retention: &c.retention,
		staged: map[uint64]stagedInput{}}
	c.pools = pools{state: s, byName: map[string]*pool{}}
	c.workflows = workflows{state: s, runs: &c.runs, pools: &c.pools, retention: &c.retention}
	c.rosters = rosters{state: s, tasks: &c.tasks}
	c.services = services{state: s, tasks: &c.tasks, offers: &c.offers}
	c.rollouts = rollouts{state: s, services: &c.services, runs: &c.runs, tasks: &c.tasks, offers: &c.offers,
		retention: &c.retention}
	c.tasks.onEnd = func(t *task) {
		c.observeEnd(t)
		if t.run != nil {
			c.runs.handleTaskEnd(t)
			c.pools.releaseForBackoff(t.run)
		} else {
			c.rollouts.countFailure(t)
			c.rollouts.countLostAgent(t)
			c.rosters.handleTaskEnd(t)
			c.services.cancelFailedMove(t)
		}
	}
	c.balancers = balancers{state: s, tasks: &c.tasks, rollouts: &c.rollouts}
	c.holds = holds{state: s, offers: &c.offers, tasks: &c.tasks, services: &c.services, census: &c.census,
		holdIndex: newHoldIndex()}
	c.dedications = dedications{state: s}
	c.quotas = quotas{state: s, records: map[string]*record.Quota{}}
	c.volumes = volumes{state: s, offers: &c.offers, tasks: &c.tasks, quotas: &c.quotas}
	s.placer.Reserver, s.placer.Preempts = &c.volumes, cfg.PreemptAfter > 0
	s.placer.Headroom = placement.NeedsOf(OneOffSpec(nil)).Plus(cfg.Overhead)
	s.placer.Overhead = cfg.Overhead
	s.placer.ProductionStages = s.cfg.Production
	c.secrets = secrets{s}
	c.users = users{s}
	c.identities = identities{state: s, grants: map[string]*record.JobGrants{}}
	c.admission = admission{state: s, pools: &c.pools, rollouts: &c.rollouts}
	c.jobs = jobs{
		state:     s,
		admission: &c.admission,
		rollouts:  &c.rollouts,
		runs:      &c.runs,
		tasks:     &c.tasks,
		offers:    &c.offers,
		retention: &c.retention,
	}
	c.deploys = deploys{
		state: s, admission: &c.admission, secrets: &c.secrets, jobs: &c.jobs, rollouts: &c.rollouts, runs: &c.runs,
		tasks: &c.tasks, offers: &c.offers, retention: &c.retention, rosters: &c.rosters, users: &c.users,
	}
	c.oneOffs = oneOffs{state: s, holds: &c.holds, volumes: &c.volumes, deploys: &c.deploys}
	c.groups = groups{state: s, quotas: &c.quotas, deploys: &c.deploys, jobs: &c.jobs, rollouts: &c.rollouts}
	c.master = master{
		state:  s,
		stops:  &c.stops,
		runs:   &c.runs,
		tasks:  &c.tasks,
		offers: &c.offers,
		census: &c.census,
		strays: map[string]int64{}, cleanExits: map[string]int64{},
	}
	c.quarantines = quarantines{state: s, master: &c.master, retention: &c.retention}
	c.webhooks = webhooks{
		state: s, maxPerTeam: cfg.WebhooksPerTeam, maxTotal: cfg.MaxWebhooks, byID: map[string]*webhook{},
	}
	c.tokens = tokens{ledger: &s.ledger, byID: map[string]*record.Token{}, signOuts: map[string]*record.SignOut{}}
	c.requests = requests{state: s, users: &c.users,
		quarantines: &c.quarantines, retention: &c.retention, tasks: &c.tasks,
		runs: &c.runs, workflows: &c.workflows, pools: &c.pools, services: &c.services, rollouts: &c.rollouts,
		holds: &c.holds, stops: &c.stops, quotas: &c.quotas, secrets: &c.secrets, jobs: &c.jobs, deploys: &c.deploys,
		groups: &c.groups, webhooks: &c.webhooks, tokens: &c.tokens, volumes: &c.volumes, identities: &c.identities,
		dedications: &c.dedications, oneOffs: &c.oneOffs,
		idempotency: idempotency{replies: map[string]*record.IdempotentReply{}}}
	return c
}
