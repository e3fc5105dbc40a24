package mesos

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/master"
	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// With --agent_removal_rate_limit, the master queues the agents that have missed its pings, and for hours reports their
// tasks as running and offers their resources. The driver gives such agents up itself, and tells core what a master
// without the limit would: the agent is removed, it has no offers, and its tasks are unreachable.
//
// The master shows which agents are disconnected. But a frozen or powerless machine closes no connection, and the
// master tells only how many agents it has queued. So the driver asks the agents, and believes their silence only if
// the master misses at least as many. A scheduler that cannot reach agents thus gives none up.

const (
	// healthTimeout is how long an agent may take to respond, and maxHealthChecks how many are asked at a time.
	healthTimeout   = 5 * time.Second
	maxHealthChecks = 256
	// The events of a new subscription wait this long for the master's flags, and then for the first survey.
	maxFlagsWait  = 2 * time.Second
	maxSurveyWait = 2 * healthTimeout
	// overdueRefuseSeconds is how long Mesos keeps the resources of an overdue agent from the framework.
	overdueRefuseSeconds = 5
)

// overdueAgents has the agents that the driver has given up, although the master lists them. It is safe for concurrent
// use.
type overdueAgents struct {
	mu sync.Mutex
	// Both have the message for the agent's tasks, by its ID.
	disconnected, silent map[string]string
}

func (o *overdueAgents) reasonFor(agent string) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return cmp.Or(o.silent[agent], o.disconnected[agent])
}

// replace sets one of the maps. It returns the agents that have become overdue, and whether any has left the map.
func (o *overdueAgents) replace(which *map[string]string, next map[string]string) (added []string, hasShrunk bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(next)) {
		if o.silent[id] == "" && o.disconnected[id] == "" {
			added = append(added, id)
		}
	}
	for id := range *which {
		hasShrunk = hasShrunk || next[id] == ""
	}
	*which = next
	return added, hasShrunk
}

// giveUp reports agents as removed, after which core queries their tasks.
func (s *session) giveUp(agents []string) {
	for _, id := range agents {
		s.driver.log.Warn("giving up an agent that the mesos master still lists", "agent", id,
			"reason", s.overdue.reasonFor(id))
		offers := s.driver.offers.idsOn(id)
		for _, offer := range offers {
			s.driver.outbox.put(core.Rescinded{Offer: offer})
		}
		s.decline(offers)
		s.driver.outbox.put(core.AgentRemoved{Agent: id})
	}
}

func (s *session) decline(offers []string) {
	if len(offers) > 0 {
		s.driver.Perform([]core.Call{core.Decline{Offers: offers, RefuseSeconds: overdueRefuseSeconds}})
	}
}

// withoutOverdue declines the offers of overdue agents, and returns the others.
func (s *session) withoutOverdue(offers []mesos.Offer) []mesos.Offer {
	var declined []string
	offers = slices.DeleteFunc(offers, func(o mesos.Offer) bool {
		isOverdue := s.overdue.reasonFor(o.AgentID.Value) != ""
		if isOverdue {
			declined = append(declined, o.ID.Value)
		}
		return isOverdue
	})
	s.decline(declined)
	return offers
}

// correctIfOverdue replaces the master's last known state of a task on an overdue agent.
func (s *session) correctIfOverdue(u *core.Update) {
	isLive := slices.Contains(
		[]core.MesosState{core.MesosStaging, core.MesosStarting, core.MesosRunning, core.MesosKilling}, u.State)
	if !isLive || u.Source != core.SourceMaster {
		return
	}
	if reason := s.overdue.reasonFor(u.Agent); reason != "" {
		u.State, u.Healthy = core.MesosUnreachable, nil
		u.Message = reason + "; Mesos has not given it up yet: see the master's --agent_removal_rate_limit"
	}
}

// dropOverdue gives up the agents that have been disconnected for too long, and removes all overdue ones from a list.
func (s *session) dropOverdue(list *master.Response_GetAgents, flags masterFlags, requestedAt time.Time) {
	since, overdue, deadline := map[string]time.Time{}, map[string]string{}, flags.disconnectedDeadline()
	for i := range list.GetAgents() {
		a := &list.Agents[i]
		if a.Active || a.GetDeactivated() { // the master does not tell whether a deactivated one is connected
			continue
		}
		id := a.AgentInfo.GetID().GetValue()
		since[id] = cmp.Or(s.disconnectedAt[id], time.Now())
		if requestedAt.Sub(since[id]) >= deadline {
			overdue[id] = fmt.Sprintf("its agent has been disconnected from the master for %s", deadline)
		}
	}
	s.disconnectedAt = since
	added, _ := s.overdue.replace(&s.overdue.disconnected, overdue)
	s.giveUp(added)
	if list != nil {
		list.Agents = slices.DeleteFunc(list.Agents, func(a master.Response_GetAgents_Agent) bool {
			return s.overdue.reasonFor(a.AgentInfo.GetID().GetValue()) != ""
		})
	}
}

// watchRemovals surveys the agents whenever the master has queued any for removal, until ctx ends. It closes hasFlags
// and hasSurveyed after the first attempts.
func (s *session) watchRemovals(ctx context.Context, hasFlags, hasSurveyed chan<- struct{}) error {
	flags := s.masterFlags(ctx)
	close(hasFlags)
	survey := removalSurvey{session: s}
	for isFirst := true; ; isFirst = false {
		if flags.mayLimitRemovals {
			survey.run(ctx, isFirst)
		}
		if isFirst {
			close(hasSurveyed)
		}
		if err := retry.Sleep(ctx, max(flags.pingTimeout, time.Second)); err != nil {
			return ctx.Err()
		}
		flags = s.masterFlags(ctx)
	}
}

// awaitOrTimeout holds up the events of a new subscription. Otherwise the tasks of agents that the last leader has
// given up would return to the endpoints until the first survey.
func awaitOrTimeout(ctx context.Context, done <-chan struct{}, timeout time.Duration) (isDone bool) {
	select {
	case <-done:
		return true
	case <-time.After(timeout):
	case <-ctx.Done():
	}
	return false
}

// removalSurvey finds the agents in the master's queue.
type removalSurvey struct {
	*session
	wasSilent map[string]bool // in the last survey
}

// run gives up the agents that are silent for the second time in a row, or in the first survey of a subscription. If it
// cannot ask the master, nothing changes.
func (r *removalSurvey) run(ctx context.Context, isFirst bool) {
	queued, silent, err := r.findSilent(ctx)
	if err != nil || ctx.Err() != nil {
		r.driver.log.Debug("cannot find out which agents the master has queued for removal", "error", err)
		return
	}
	overdue := map[string]string{}
	for id := range silent {
		isConfirmed := len(silent) <= queued && (isFirst || r.wasSilent[id])
		if isConfirmed || r.overdue.reasonFor(id) != "" {
			overdue[id] = "its agent responds neither to the master nor to the scheduler"
		}
	}
	r.wasSilent = silent
	added, hasShrunk := r.overdue.replace(&r.overdue.silent, overdue)
	r.giveUp(added)
	if len(added) > 0 || hasShrunk {
		signal(r.driver.agentsDue)
	}
}

// findSilent returns how many listed agents the master has queued. If there are any, it also returns the silent agents.
func (r *removalSurvey) findSilent(ctx context.Context) (queued int, silent map[string]bool, err error) {
	metrics, err := r.driver.operatorCall(ctx, r.master, master.Call_GET_METRICS)
	if err != nil {
		return 0, nil, err
	}
	for _, m := range metrics.GetGetMetrics().GetMetrics() {
		switch m.Name {
		case "master/slave_unreachable_scheduled":
			queued += int(m.GetValue())
		case "master/slave_unreachable_completed", "master/slave_unreachable_canceled":
			queued -= int(m.GetValue())
		}
	}
	if queued <= 0 {
		return 0, nil, nil
	}
	response, err := r.driver.operatorCall(ctx, r.master, master.Call_GET_AGENTS)
	if err != nil {
		return 0, nil, err
	}
	list := response.GetGetAgents()
	if len(list.GetRecoveredAgents()) > 0 && time.Since(r.subscribedAt) >= r.masterFlags(ctx).reregisterTimeout {
		queued -= len(list.RecoveredAgents) // they are in the same queue
	}
	return queued, r.driver.findSilentAgents(ctx, list.GetAgents()), nil
}

// findSilentAgents returns the IDs of the agents that send no response at all.
func (d *Driver) findSilentAgents(ctx context.Context, agents []master.Response_GetAgents_Agent) map[string]bool {
	client := &http.Client{Transport: d.o.Credentials.Transport(d.o.TLS), Timeout: healthTimeout}
	defer client.CloseIdleConnections()
	var mu sync.Mutex
	silent := map[string]bool{}
	var group errgroup.Group
	group.SetLimit(maxHealthChecks)
	for i := range agents {
		group.Go(func() error {
			if !responds(ctx, client, d.withAgentScheme(listedURL(&agents[i]))) {
				mu.Lock()
				defer mu.Unlock()
				silent[agents[i].AgentInfo.GetID().GetValue()] = true
			}
			return nil
		})
	}
	_ = group.Wait() // no check fails
	return silent
}

func responds(ctx context.Context, client *http.Client, agentURL string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, agentURL+"/health", nil)
	if err != nil {
		return false
	}
	resp, err := client.Do(request)
	if err == nil {
		resp.Body.Close()
	}
	return err == nil
}
