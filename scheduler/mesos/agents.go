package mesos

import (
	"context"
	"slices"
	"strings"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/master"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// A large cluster's list of agents occupies its master for long. So the pause after a list is a multiple of the time
// that it took: one factor for periodic lists, and a lower one for lists on request.
const (
	agentsThrottleFactor    = 100
	requestedThrottleFactor = 4
	maxAgentsThrottle       = 5 * time.Minute
)

// pollAgents lists the master's agents on request and periodically, until ctx ends. Failures are logged, and
// retried with increasing delay. Scheduling needs offers, not this list. It is for totals, for users, and
// to find out which agents joined or were lost.
func (s *session) pollAgents(ctx context.Context, firstAfter time.Duration) error {
	o := &s.driver.o
	ctx = withRequestTimeout(ctx, o.StallTimeout) // a retry would only queue up behind the abandoned request
	timer := time.NewTimer(firstAfter)
	defer timer.Stop()
	presence := agentPresence{}
	for failures := 0; ; {
		select {
		case <-s.driver.agentsDue:
		case <-timer.C:
		case <-ctx.Done():
			return ctx.Err()
		}
		s.hasListed.Store(true)
		start := time.Now()
		s.driver.outbox.put(core.ListingAgents{})
		agents, queries, err := s.listAgents(ctx)
		switch {
		case err == nil:
			failures = 0
			s.driver.outbox.put(agents)
			if len(queries) > 0 {
				select {
				case s.flagQueries <- queries:
				default: // the next list has them again
				}
			}
			next := o.MaxAgentsInterval
			if presence.update(agents.Agents, time.Now()) || len(agents.Recovered) > 0 || s.awaitsOperations() {
				next = o.MinAgentsInterval
			}
			timer.Reset(max(next, min(agentsThrottleFactor*time.Since(start), maxAgentsThrottle)))
		case ctx.Err() == nil:
			s.driver.log.Warn("cannot list agents", "error", err)
			failures++
			timer.Reset(retry.Backoff{Min: o.MinAgentsInterval, Max: o.MaxAgentsInterval}.Delay(failures))
		}
		took := time.Since(start)
		pause := max(o.MinAgentsInterval-took, min(requestedThrottleFactor*took, o.MaxAgentsInterval))
		if retry.Sleep(ctx, pause) != nil {
			return ctx.Err()
		}
	}
}

// operationWatch is how long after an operation on a volume agents are listed often, since only that shows its outcome.
const operationWatch = 8 * time.Second

func (s *session) watchOperations() {
	s.operatedAt.Store(new(time.Now()))
	signal(s.driver.agentsDue)
}

func (s *session) awaitsOperations() bool {
	at := s.operatedAt.Load()
	return at != nil && time.Since(*at) < operationWatch
}

// listAgents returns the master's list of agents, and the flag queries to send to the agents themselves.
func (s *session) listAgents(ctx context.Context) (agents core.Agents, queries []flagsQuery, err error) {
	d, requestedAt := s.driver, time.Now()
	response, err := d.operatorCall(ctx, s.master, master.Call_GET_AGENTS)
	if err != nil {
		return agents, nil, err
	}
	if schedule, err := d.operatorCall(ctx, s.master, master.Call_GET_MAINTENANCE_SCHEDULE); err == nil {
		s.planned = windowsByMachine(schedule.GetGetMaintenanceSchedule().GetSchedule())
		d.maintenance.observeSchedule(len(s.planned))
	} else {
		s.logFailure(readSchedule, err)
	}
	flags := s.masterFlags(ctx)
	s.dropOverdue(response.GetGetAgents(), flags, requestedAt)
	agents = s.coreAgents(response.GetGetAgents(), s.planned)
	// A list that was requested before the deadline may lack agents that returned in time. The master has led at
	// least since the subscription began.
	if len(agents.Recovered) > 0 && requestedAt.Sub(s.subscribedAt) >= flags.reregisterDeadline() {
		agents.Recovered, agents.Overdue = nil, agents.Recovered
	}
	if flags.mayHideRoles {
		s.addHiddenNeighbors(ctx, agents.Agents)
	}
	agents.OfferTimeout = flags.offerTimeout.Milliseconds()
	agents.Quotas, err = d.quotas(ctx, s.master, s.framework())
	if err != nil {
		s.logFailure(readQuota, err)
	}
	for i := range agents.Agents {
		agents.Agents[i].URL = d.withAgentScheme(agents.Agents[i].URL)
	}
	return agents, d.agentFlags.fill(response.GetGetAgents().GetAgents(), agents.Agents), nil
}

// withAgentScheme returns an agent's URL with the scheme that agents use. Masters do not know the scheme and put http
// in all offers.
func (d *Driver) withAgentScheme(url string) string {
	if d.o.TLS == nil {
		return url
	}
	return strings.Replace(url, "http://", "https://", 1)
}

func (s *session) coreAgents(list *master.Response_GetAgents, planned map[machine]placement.Window) core.Agents {
	listed := list.GetAgents()
	agents := core.Agents{Agents: make([]placement.Agent, len(listed))}
	for i := range listed {
		agents.Agents[i] = coreAgent(&listed[i], *s.framework())
		window, ok := planned[machineOf(&listed[i])]
		if !ok {
			window = s.driver.maintenance.get(agents.Agents[i].ID)
		}
		agents.Agents[i].Maintenance = window
		agents.Agents[i].Barred = agentBarReason(&listed[i], s.driver.o.Framework, s.region, &window, time.Now())
	}
	recovered := list.GetRecoveredAgents()
	for i := range recovered {
		if id := recovered[i].ID; id != nil {
			agents.Recovered = append(agents.Recovered, id.Value)
		}
	}
	return agents
}

// coreAgent converts an agent. It counts only the resources that the framework may be offered and use.
func coreAgent(a *master.Response_GetAgents_Agent, f FrameworkOptions) placement.Agent {
	own := f.sizeOf(a, f.Role)
	agent := placement.Agent{
		Host:       a.AgentInfo.Hostname,
		Attributes: attributes(a.AgentInfo.Attributes, a.AgentInfo.Domain),
		Total:      own.Total,
		TotalPorts: own.TotalPorts,
		Storage:    own.Storage,
		Active:     a.Active && !a.GetDeactivated(),
		OtherRole:  f.reservingRole(a.TotalResources, own.Total),
		Allocated:  sumResources(a.AllocatedResources, f.isAllocatedToUs),
		Neighbors:  f.neighborsOn(a),
	}
	agent.AllocatedMemory = agent.Allocated.Memory
	for _, name := range f.FurtherRoles {
		if slices.ContainsFunc(a.TotalResources, func(r mesos.Resource) bool { return f.isOnlyFor(&r, name) }) {
			agent.Roles = append(agent.Roles, f.sizeOf(a, name))
		}
	}
	if a.AgentInfo.ID != nil {
		agent.ID = a.AgentInfo.ID.Value
	}
	agent.URL = listedURL(a)
	return agent
}

// reservingRole returns a role whose reservation leaves ours without CPUs or memory, or "".
func (o *FrameworkOptions) reservingRole(all []mesos.Resource, left placement.Amounts) string {
	for i := range all {
		r := &all[i]
		leavesNoCPUs := r.Name == "cpus" && left.CPUs == 0
		leavesNoMemory := r.Name == "mem" && left.Memory == 0
		if (leavesNoCPUs || leavesNoMemory) && !o.isFor(r, o.Role) {
			return reservedFor(r)
		}
	}
	return ""
}

// listedURL returns the URL of an agent's API, or "".
func listedURL(a *master.Response_GetAgents_Agent) string {
	if _, address, ok := strings.Cut(a.GetPID(), "@"); ok { // slave(1)@10.0.0.1:5051
		return "http://" + address
	}
	return ""
}
