package history

import (
	"context"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/match"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/historyfilter"
)

// plan is a query plan for a filter: the index searches, and the checks for each row that they return.
type plan struct {
	kind     kind
	searches []search
	began    int64 // exclusive upper bound of the start time
	states   []int64
	jobs     map[int64]bool // nil: any
	agents   map[int64]bool
	match    func(record.Message) bool
	none     bool // nothing can match
}

// maxSelected is the maximum number of jobs, or agents, to search for individually. With more, the query reads all rows
// and filters them.
const maxSelected = 200

// statesOf returns a kind's state names, their common prefix, and the terminal states.
func statesOf(k kind) (values map[string]int32, prefix string, final []int64) {
	switch k {
	case tasks:
		return record.TaskState_value, "TASK_STATE_", terminalStates(record.TaskState_name, func(n int32) bool {
			return record.TaskState(n).Terminal()
		})
	case runs:
		return record.RunState_value, "RUN_STATE_", terminalStates(record.RunState_name, func(n int32) bool {
			return record.RunState(n).Terminal()
		})
	}
	return record.DeployState_value, "DEPLOY_STATE_", terminalStates(record.DeployState_name, func(n int32) bool {
		return record.DeployState(n).Terminal()
	})
}

func terminalStates(names map[int32]string, isTerminal func(int32) bool) (out []int64) {
	for n := range names {
		if isTerminal(n) {
			out = append(out, int64(n))
		}
	}
	slices.Sort(out)
	return out
}

// plan builds the query plan for the records of kind k that match f.
func (r *reader) plan(ctx context.Context, k kind, f api.HistoryFilter) (p plan, err error) {
	p = plan{kind: k, began: 1 << 62}
	jobs, err := r.selectJobs(ctx, f)
	if err != nil {
		return p, err
	}
	agents, err := r.selectAgents(ctx, f)
	if err != nil {
		return p, err
	}
	values, prefix, final := statesOf(k)
	states := final
	for i, name := range f.States {
		n, known := values[prefix+strings.ToUpper(name)]
		if i == 0 {
			states = nil
		}
		if known {
			states = append(states, int64(n))
		}
	}
	if len(tokenize(f.Text)) > 0 {
		states = textIndexedStates(k, states)
	}
	p.none = jobs.isEmpty() || agents.isEmpty() || len(states) == 0
	if len(f.States) > 0 {
		p.states = states
	}
	p.jobs, p.agents = jobs.set(), agents.set()
	groups := p.termGroups(f)
	base := search{table: k.String(), groups: groups, to: maxKey}
	if !f.From.IsZero() {
		base.from = keyFrom(f.From.UnixMilli())
	}
	if k == tasks && f.Run != "" {
		base.any = []term{{byLink, runLink(f.Job, f.Run), 0}}
		p.match = func(m record.Message) bool { return m.(*record.Task).Run == f.Run }
	}
	if f.To.IsZero() {
		base.any = append(base.any, drivingTerms(len(base.any) > 0, jobs, agents, p.states, states)...)
		p.searches = []search{base}
		return p, nil
	}
	p.began = f.To.UnixMilli()
	if len(base.any) > 0 {
		p.searches = []search{base}
		return p, nil
	}
	for span := range int64(numSpans) {
		s := base
		s.any = spanDrivingTerms(jobs, agents, span)
		s.to = keyFrom(p.began + spanLimit(int(span)))
		p.searches = append(p.searches, s)
	}
	return p, nil
}

// textIndexedStates returns the subset of states whose records have a full-text index. Of tasks and runs, only failures
// do.
func textIndexedStates(k kind, states []int64) []int64 {
	return slices.DeleteFunc(slices.Clone(states), func(n int64) bool {
		return k == tasks && !isTaskTextIndexed(record.TaskState(n)) ||
			k == runs && !isRunTextIndexed(record.RunState(n))
	})
}

// drivingTerms returns the most selective terms, which drive the index search. It returns nil if the search is already
// driven.
func drivingTerms(driven bool, jobs, agents selection, requested, states []int64) (out []term) {
	switch {
	case driven:
	case agents.isSmall():
		for _, n := range agents.numbers {
			for span := range int64(numSpans) {
				out = append(out, term{byAgentSpan, n, span})
			}
		}
	case jobs.isSmall():
		for _, n := range jobs.numbers {
			for _, state := range states {
				out = append(out, term{byJobState, n, state})
			}
		}
	default:
		for _, state := range requested {
			out = append(out, term{byState, state, 0})
		}
	}
	return out
}

// spanDrivingTerms is like drivingTerms, for the rows of one span.
func spanDrivingTerms(jobs, agents selection, span int64) (out []term) {
	switch {
	case agents.isSmall():
		for _, n := range agents.numbers {
			out = append(out, term{byAgentSpan, n, span})
		}
	case jobs.isSmall():
		for _, n := range jobs.numbers {
			out = append(out, term{byJobSpan, n, span})
		}
	default:
		out = []term{{bySpan, span, 0}}
	}
	return out
}

// termGroups returns the text terms of a filter. Some terms are hashes, so it also sets p.match to compare the actual
// values.
func (p *plan) termGroups(f api.HistoryFilter) (groups [][]string) {
	for i, word := range tokenize(f.Text) {
		if i < maxQueryWords {
			groups = append(groups, []string{wordPrefix + word})
		}
	}
	switch p.kind {
	case runs:
		for name, value := range f.Parameters {
			groups = append(groups, []string{hashTerm(parameterPrefix, name, value)})
		}
		if f.Actor != "" {
			groups = append(groups, []string{hashTerm(actorPrefix, f.Actor)})
		}
		if f.Group != "" {
			groups = append(groups, []string{hashTerm(groupPrefix, f.Group)})
		}
		p.match = func(m record.Message) bool {
			run := m.(*record.Run)
			for name, value := range f.Parameters {
				if run.Parameters[name] != value {
					return false
				}
			}
			return historyfilter.MatchesActor(f, run.RequestedBy) && (f.Group == "" || run.Group == f.Group)
		}
	case deploys:
		if f.Actor != "" {
			groups = append(groups, []string{hashTerm(actorPrefix, f.Actor)})
		}
		p.match = func(m record.Message) bool { return historyfilter.MatchesActor(f, m.(*record.Deploy).Author) }
	}
	slices.SortFunc(groups, func(a, b []string) int { return strings.Compare(a[0], b[0]) })
	return groups
}

// selection is the set of jobs or agents that a filter selects. Unless restricted is set, it includes all of them.
type selection struct {
	restricted bool
	numbers    []int64
}

func (c selection) isEmpty() bool { return c.restricted && len(c.numbers) == 0 }
func (c selection) isSmall() bool { return c.restricted && len(c.numbers) <= maxSelected }

func (c selection) set() map[int64]bool {
	if !c.restricted {
		return nil
	}
	set := make(map[int64]bool, len(c.numbers))
	for _, n := range c.numbers {
		set[n] = true
	}
	return set
}

// selectJobs returns the jobs that a filter selects.
func (r *reader) selectJobs(ctx context.Context, f api.HistoryFilter) (selection, error) {
	named, err := r.matchingJobs(ctx, f)
	c := selection{restricted: filtersByJob(f)}
	for _, j := range named {
		c.numbers = append(c.numbers, j.n)
	}
	return c, err
}

func filtersByJob(f api.HistoryFilter) bool {
	return f.Job != "" || f.Team != "" || f.Stage != "" || f.Sees != nil
}

type namedJob struct {
	n    int64
	name string
}

// matchingJobs returns the names and numbers of the jobs that f selects, or nil if f does not filter by job.
func (r *reader) matchingJobs(ctx context.Context, f api.HistoryFilter) (out []namedJob, err error) {
	if !filtersByJob(f) {
		return nil, nil
	}
	prefix := match.JobPrefix(f.Job)
	if prefix == "" && f.Team != "" {
		prefix = f.Team + "/"
	}
	query, args := `SELECT n, name FROM jobs WHERE name >= ? AND name < ?`, []any{prefix, prefix + "\U0010ffff"}
	if job, isFull := match.FullName(f.Job); isFull {
		query, args = `SELECT n, name FROM jobs WHERE name = ?`, []any{job}
	}
	rows, err := r.query(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var j namedJob
		if err := rows.Scan(&j.n, &j.name); err != nil {
			return nil, err
		}
		if historyfilter.MatchesJob(f, j.name) {
			out = append(out, j)
		}
	}
	return out, rows.Err()
}

// selectAgents returns the agents that a filter selects: one by its ID, or several by their host.
func (r *reader) selectAgents(ctx context.Context, f api.HistoryFilter) (selection, error) {
	c := selection{restricted: f.Agent != "" || f.HostPart != ""}
	if !c.restricted {
		return c, nil
	}
	query := `SELECT n, agent, host FROM agents WHERE agent = ?
		UNION SELECT n, agent, host FROM agents WHERE host = ?`
	args := []any{f.Agent, f.Agent}
	if f.Agent == "" {
		query, args = `SELECT n, agent, host FROM agents`, nil
	}
	rows, err := r.query(ctx, query, args...)
	if err != nil {
		return c, err
	}
	defer rows.Close()
	for rows.Next() {
		var n int64
		var agent, host string
		if err := rows.Scan(&n, &agent, &host); err != nil {
			return c, err
		}
		if historyfilter.MatchesHostPart(f, agent, host) {
			c.numbers = append(c.numbers, n)
		}
	}
	return c, rows.Err()
}
