package httpapi

import (
	"cmp"
	"context"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/query/attention"
	"github.com/perigee-sched/perigee/scheduler/query/capacity"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// These limit the length of a summary.
	maxSummaryAttention = 100
	maxSummaryDeploys   = 50
	maxSummaryReasons   = 10
)

type summaryInput struct {
	ReadParams
	By   string `query:"by" default:"rack" maxLength:"255" doc:"Attribute of agents to group them by"`
	Team string `query:"team" maxLength:"63" doc:"Only the jobs of this team, and the deploy groups and repositories that deploy them. Agents and held work remain those of the cluster"`
}

func (s clusterHandlers) getSummary(
	ctx context.Context, v *engine.View, in *summaryInput,
) (*opResponse[api.Summary], error) {
	out := reply(api.Summary{By: in.By})
	agents, note, err := knownAgents(ctx, v)
	if err != nil {
		note = problemOf(err).Detail
	}
	out.Body.Note, out.Body.Holds = note, heldWork(v)
	scope := summaryScope{s.handlerDeps, v, callerOf(ctx), in.Team}
	quarantines := quarantineHandlers{s.handlerDeps}.visible(callerOf(ctx), v)
	out.Body.Quarantines = slices.DeleteFunc(quarantines, scope.lacksQuarantine)
	sumAgents(&out.Body, agents, in.By)
	for i := range out.Body.Places {
		place := &out.Body.Places[i]
		place.Hold = holdOf(hold.OfArea(v.AreaRequests(in.By + "=" + place.Value)))
	}
	s.sumJobs(&out.Body, v, scope.hasJob)
	s.completeAttention(&out.Body, scope)
	out.Body.Waiting = s.sumWaiting(ctx, v, scope.hasJob)
	return out, nil
}

// completeAttention merges the problems of repositories and deploy groups with those of jobs, and truncates the
// problems and the impacts to the most urgent.
func (s clusterHandlers) completeAttention(out *api.Summary, scope summaryScope) {
	v, c := scope.view, scope.caller
	all := slices.Concat(attention.OfQuarantines(out.Quarantines), s.finder.OfCluster(v),
		attention.OfGroups(v, c.seesGroup, out.Attention))
	if s.Repositories != nil {
		all = append(all, attention.OfRepositories(s.Repositories.List(v, c.asReader()))...)
	}
	all = slices.DeleteFunc(all, scope.lacksProblem)
	for _, a := range all {
		out.Impacts = append(out.Impacts, attention.ClusterImpact(a))
	}
	attention.RankImpacts(out)
	for i := range out.Impacts {
		cause := &out.Impacts[i].Cause
		cause.Message = c.withoutPreemptor(cause.Message)
		cause.Diagnosis.Cause = c.withoutPreemptor(cause.Diagnosis.Cause)
	}
	// Failed runs can be many, and must not displace an outage.
	var runs []*api.Attention
	for i, a := range out.Attention {
		if a.At != nil && (a.Run != "" || a.Group != "") {
			runs = append(runs, &out.Attention[i])
		} else {
			all = append(all, a)
		}
	}
	out.AttentionOmitted = max(len(all)+len(runs)-maxSummaryAttention, 0)
	slices.SortStableFunc(runs, func(a, b *api.Attention) int { return b.At.Compare(*a.At) })
	for _, a := range runs[:min(len(runs), maxSummaryAttention)] {
		all = append(all, *a)
	}
	out.Attention = c.redactAttention(all[:min(len(all), maxSummaryAttention)])
}

// agentTotals sums the counts and resources of agents.
type agentTotals struct {
	agents            api.AgentCounts
	total, used, free placement.Amounts
}

func (r *agentTotals) add(a *placement.Status) {
	r.agents.Total++
	r.total, r.used = r.total.Plus(a.Total), r.used.Plus(a.Used)
	switch {
	case !a.Active:
		r.agents.Inactive++
	case a.UnschedulableReason() != "":
		r.agents.Barred++
	default:
		r.free = r.free.Plus(capacity.Free(a))
	}
}

func (r *agentTotals) capacity() api.Capacity {
	return api.Capacity{Total: resources(r.total), Used: resources(r.used), Free: resources(r.free)}
}

// sumAgents adds the agents' totals to a summary, overall and grouped by an attribute.
func sumAgents(out *api.Summary, agents []placement.Status, attribute string) {
	var all agentTotals
	places, known := map[string]*agentTotals{}, false
	for i := range agents {
		a := &agents[i]
		value, ok := a.Value(attribute)
		known = known || ok
		if places[value] == nil {
			places[value] = new(agentTotals)
		}
		all.add(a)
		places[value].add(a)
	}
	out.Agents, out.Resources = all.agents, all.capacity()
	if !known {
		return
	}
	for value, r := range places {
		out.Places = append(out.Places, api.Place{Value: value, Agents: r.agents, Resources: r.capacity()})
	}
	slices.SortFunc(out.Places, func(a, b api.Place) int { return cmp.Compare(a.Value, b.Value) })
}

// sumJobs adds up the jobs that the caller may see. They are in order of team.
func (s clusterHandlers) sumJobs(out *api.Summary, v *engine.View, sees func(job string) bool) {
	out.Jobs, out.Teams, out.Deploys = map[string]int{}, []api.Team{}, []api.Deploy{}
	out.Statuses, out.Health = map[string]int{}, map[api.JobHealth]int{}
	var used placement.Amounts // by the current team
	var waiting, moving []*record.Deploy
	v.Jobs("", func(r *record.Job) bool {
		if !sees(r.Key) || r.OneOff != "" {
			return true
		}
		name := api.JobKey(r.Key).Team()
		if n := len(out.Teams); n == 0 || out.Teams[n-1].Team != name {
			out.Teams, used = append(out.Teams, api.Team{Team: name}), placement.Amounts{}
		}
		f := s.finder.FactsOf(v, r)
		used = used.Plus(f.Requested).Plus(v.Observed.Overhead.Times(f.Placed)).Plus(idleReservations(v, r.Key))
		if f.AwaitsPerson {
			waiting = append(waiting, f.Deploying)
		} else if f.Deploying != nil {
			moving = append(moving, f.Deploying)
		}
		team := &out.Teams[len(out.Teams)-1]
		team.Used = resources(used)
		if r.Workflow == "" { // lists hide internal jobs, and their workflow reports their problems
			out.Jobs[f.State]++
			out.Statuses[attention.JobStatus(r, f)]++
			team.Jobs++
			problems := s.finder.OfJob(v, r, f)
			out.Health[attention.JobHealth(r, f, problems)]++
			if len(problems) > 0 {
				out.Attention = append(out.Attention, problems...)
				impact := attention.JobImpact(r, f, problems)
				impact.Production = s.isProduction(r.Key)
				out.Impacts = append(out.Impacts, impact)
			}
		}
		counts := f.Tasks.Counts
		addCounts(&team.Tasks, counts)
		addCounts(&out.Tasks, counts)
		return true
	})
	newestFirst := func(a, b *record.Deploy) int { return cmp.Compare(b.CreatedAt, a.CreatedAt) }
	slices.SortStableFunc(waiting, newestFirst)
	slices.SortStableFunc(moving, newestFirst)
	deploying := slices.Concat(waiting, moving)
	out.Deploying, out.DeploysWaiting = len(deploying), len(waiting)
	for _, d := range deploying[:min(len(deploying), maxSummaryDeploys)] {
		r := v.Job(d.Job)
		out.Deploys = append(out.Deploys, s.apiDeploy(v, d, r, s.finder.FactsOf(v, r).Tasks))
	}
}

func addCounts(dst *api.Counts, c api.Counts) {
	dst.Pending += c.Pending
	dst.Starting += c.Starting
	dst.Running += c.Running
	dst.Ready += c.Ready
	dst.UnconfirmedEndpoints += c.UnconfirmedEndpoints
	dst.Stopping += c.Stopping
	dst.Unreachable += c.Unreachable
	dst.Failing += c.Failing
	dst.Unhealthy += c.Unhealthy
	dst.Unready += c.Unready
}

// sumWaiting groups waiting tasks by reason.
func (s clusterHandlers) sumWaiting(ctx context.Context, v *engine.View, sees func(job string) bool) []api.Waiting {
	all, index := []api.Waiting{}, map[string]int{}
	for _, job := range s.pendingJobs(v) {
		if !sees(job) {
			continue
		}
		for _, reason := range s.jobPendingReasons(ctx, v, job) {
			i, known := index[reason.Summary]
			if !known {
				i, index[reason.Summary] = len(all), len(all)
				all = append(all, api.Waiting{Summary: reason.Summary})
			}
			all[i].Tasks += reason.Tasks
			if all[i].Job != job { // they are in order of job
				all[i].Jobs++
				all[i].Job = job
			}
		}
	}
	slices.SortStableFunc(all, func(a, b api.Waiting) int { return cmp.Compare(b.Tasks, a.Tasks) })
	return all[:min(len(all), maxSummaryReasons)]
}
