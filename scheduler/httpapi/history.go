package httpapi

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/match"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// historyHandlers handles reads of finished records and past events.
type historyHandlers struct{ *handlerDeps }

// HistoryParams holds the parameters that all lists of history share.
type HistoryParams struct {
	Paging
	Job   string `query:"job" maxLength:"255" doc:"Full name of a job, a part of a name, or a pattern: web/prod/*"`
	Team  string `query:"team" maxLength:"255" doc:"Team that owns the job"`
	Stage string `query:"stage" maxLength:"255" doc:"Stage of the job"`
	From  string `query:"from" maxLength:"64" doc:"Only items that ended at this time or later (RFC 3339)"`
	To    string `query:"to" maxLength:"64" doc:"Only items that began before this time (RFC 3339)"`
}

func (p HistoryParams) filter(ctx context.Context) (f api.HistoryFilter, err error) {
	f = api.HistoryFilter{
		Job: match.Normalize(p.Job), Team: match.Normalize(p.Team), Stage: match.Normalize(p.Stage), Limit: p.limit(),
	}
	if err := match.Check(p.Job); err != nil {
		return f, invalidInput("query.job", p.Job, "%v", err)
	}
	f.From, err = parseTime("query.from", p.From)
	if err != nil {
		return f, err
	}
	f.To, err = parseTime("query.to", p.To)
	if err != nil {
		return f, err
	}
	if !f.From.IsZero() && !f.To.IsZero() && !f.From.Before(f.To) {
		return f, invalidInput("query.to", p.To, "is not after query.from, %s", p.From)
	}
	if c := callerOf(ctx); !c.seesAll() {
		f.Sees = c.sees
	}
	f.Cursor, err = p.lastKey()
	return f, err
}

func parseTime(location, text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return t, invalidInput(location, text,
			"is not a time: write it as 2026-11-21T02:00:00Z, or with an offset for Z")
	}
	return t, nil
}

// checkSearchText returns the text of a search. It rejects text without any word, which would match everything.
func checkSearchText(text string) (string, error) {
	if text != "" &&
		!strings.ContainsFunc(text, func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }) {
		return "", invalidInput("query.text", text, "has no word: words consist of letters and digits")
	}
	return text, nil
}

// parseFinalStates parses a list of states, which must all be final ones.
func parseFinalStates(text string, names []string, isFinal func(int32) bool) ([]string, error) {
	var known []string
	for n, name := range names {
		if n > 0 && isFinal(int32(n)) {
			known = append(known, name)
		}
	}
	states := strict.Split(text)
	for _, a := range states {
		if !slices.Contains(known, a) {
			return nil, invalidInput("query.state", a,
				"is not a final state: use one of %s, or several separated by commas", strings.Join(known, ", "))
		}
	}
	return states, nil
}

// historyPage returns a page of the records that a filter selects, converted to API items.
func historyPage[R, T any](
	ctx context.Context, s *handlerDeps, f api.HistoryFilter,
	list func(context.Context, api.HistoryFilter) ([]R, string, error), convert func(R) T,
) (*opResponse[api.HistoryPage[T]], error) {
	records, next, err := list(ctx, f)
	if err != nil {
		return nil, historyProblem(err)
	}
	out := reply(api.HistoryPage[T]{Items: make([]T, 0, len(records))})
	for _, r := range records {
		out.Body.Items = append(out.Body.Items, convert(r))
	}
	if next != "" {
		out.Body.Next = cursorOf(next)
	}
	out.Body.History = s.History.State(ctx).HistoryExtent
	out.Body.History.Gaps = gapsWithin(out.Body.History.Gaps, f.From, f.To)
	return out, nil
}

// gapsWithin returns the gaps that overlap a period.
func gapsWithin(gaps []api.HistoryGap, from, to time.Time) (out []api.HistoryGap) {
	for _, g := range gaps {
		if (from.IsZero() || !g.To.Before(from)) && (to.IsZero() || g.From == nil || g.From.Before(to)) {
			out = append(out, g)
		}
	}
	return out
}

// prepareQuery returns the history, and the filter from the parameters that all its lists share.
func (s historyHandlers) prepareQuery(
	ctx context.Context, in *HistoryParams,
) (h History, f api.HistoryFilter, err error) {
	if h, err = s.requireHistory(); err == nil {
		f, err = in.filter(ctx)
	}
	return h, f, err
}

type pastTasksInput struct {
	HistoryParams
	Agent    string `query:"agent" maxLength:"255" doc:"ID or host name of an agent"`
	HostPart string `query:"host_part" maxLength:"255" doc:"Like agent, but a part of a host name will do"`
	State    string `query:"state" maxLength:"255" doc:"States of the tasks, separated by commas: finished, failed, killed, lost"`
	Text     string `query:"text" maxLength:"1024" doc:"Words that the message or reason must contain, in any order and case"`
	Run      string `query:"run" maxLength:"255" doc:"ID of a run; needs job"`
}

func (s historyHandlers) listPastTasks(
	ctx context.Context, in *pastTasksInput,
) (*opResponse[api.HistoryPage[api.Task]], error) {
	h, f, err := s.prepareQuery(ctx, &in.HistoryParams)
	if err != nil {
		return nil, err
	}
	f.Agent, f.HostPart, f.Run = in.Agent, in.HostPart, in.Run
	f.Text, err = checkSearchText(in.Text)
	if err != nil {
		return nil, err
	}
	_, namesJob := match.FullName(f.Job)
	if f.Run != "" && !namesJob {
		return nil, invalidInput("query.run", in.Run,
			"needs the job that it belongs to: set query.job to team/stage/name")
	}
	f.States, err = parseFinalStates(in.State, taskStates, func(n int32) bool { return record.TaskState(n).Terminal() })
	if err != nil {
		return nil, err
	}
	v := s.Scheduler.View()
	if namesJob && f.Run == "" {
		if f, err = s.widenToTaskJobs(ctx, v, f); err != nil {
			return nil, historyProblem(err)
		}
	}
	return historyPage(ctx, s.handlerDeps, f, h.Tasks, func(r *record.Task) api.Task {
		t := s.apiTask(ctx, v, r)
		t.Archived = v.Task(r.Id) == nil
		return t
	})
}

type pastRunsInput struct {
	HistoryParams
	State     string   `query:"state" maxLength:"255" doc:"States of the runs, separated by commas: succeeded, failed, cancelled, skipped, missed"`
	Parameter []string `query:"parameter,explode" maxItems:"20" doc:"Value of a parameter as NAME=VALUE; may be repeated"`
	Text      string   `query:"text" maxLength:"1024" doc:"Words that the message or reason must contain, in any order and case"`
	Actor     string   `query:"actor" maxLength:"255" doc:"Who requested or caused it"`
	ActorPart string   `query:"actor_part" maxLength:"255" doc:"Like actor, but a part of the name will do"`
	Group     string   `query:"group" maxLength:"255" doc:"Build or batch that the run belongs to"`
}

func (s historyHandlers) listPastRuns(
	ctx context.Context, in *pastRunsInput,
) (*opResponse[api.HistoryPage[api.Run]], error) {
	h, f, err := s.prepareQuery(ctx, &in.HistoryParams)
	if err != nil {
		return nil, err
	}
	f.Actor, f.ActorPart, f.Group = in.Actor, in.ActorPart, in.Group
	f.Text, err = checkSearchText(in.Text)
	if err != nil {
		return nil, err
	}
	for _, p := range in.Parameter {
		name, value, ok := strings.Cut(p, "=")
		if !ok || name == "" {
			return nil, invalidInput("query.parameter", p, "is not NAME=VALUE")
		}
		if f.Parameters == nil {
			f.Parameters = map[string]string{}
		}
		f.Parameters[name] = value
	}
	f.States, err = parseFinalStates(in.State, runStates, func(n int32) bool { return record.RunState(n).Terminal() })
	if err != nil {
		return nil, err
	}
	v := s.Scheduler.View()
	return historyPage(ctx, s.handlerDeps, f, h.Runs, func(r *record.Run) api.Run {
		out := runOf(r)
		out.Archived = v.Run(r.Job, r.Id) == nil
		return out
	})
}

type pastDeploysInput struct {
	HistoryParams
	State     string `query:"state" maxLength:"255" doc:"States of the deploys, separated by commas: succeeded, failed, superseded, rolled_back, cancelled"`
	Text      string `query:"text" maxLength:"1024" doc:"Words that the message or reason must contain, in any order and case"`
	Actor     string `query:"actor" maxLength:"255" doc:"Who requested or caused it"`
	ActorPart string `query:"actor_part" maxLength:"255" doc:"Like actor, but a part of the name will do"`

	Workflow string `query:"workflow" maxLength:"255" doc:"Only jobs for the tasks of this workflow; with none, all other jobs"`
}

func (s historyHandlers) listPastDeploys(
	ctx context.Context, in *pastDeploysInput,
) (*opResponse[api.HistoryPage[api.Deploy]], error) {
	h, f, err := s.prepareQuery(ctx, &in.HistoryParams)
	if err != nil {
		return nil, err
	}
	f.Actor, f.ActorPart = in.Actor, in.ActorPart
	f.Text, err = checkSearchText(in.Text)
	if err != nil {
		return nil, err
	}
	f.States, err = parseFinalStates(in.State, deployStates, func(n int32) bool {
		return record.DeployState(n).Terminal()
	})
	if err != nil {
		return nil, err
	}
	v := s.Scheduler.View()
	if c := callerOf(ctx); in.Workflow != "" {
		f.Sees = func(job string) bool { return c.sees(job) && in.Workflow == cmp.Or(pastWorkflow(v, job), "none") }
	}
	return historyPage(ctx, s.handlerDeps, f, h.Deploys, func(d *record.Deploy) api.Deploy {
		out := deployOf(d)
		out.Archived = v.Deploy(d.Job, d.Number) == nil
		return out
	})
}

// pastWorkflow returns the workflow that a job belongs to, or "". For a removed job, it derives the workflow from the
// job's name.
func pastWorkflow(v *engine.View, job string) string {
	if r := v.Job(job); r != nil {
		return r.Workflow
	}
	if i := strings.LastIndex(job, api.PartKey("", "")); i > strings.LastIndexByte(job, '/') {
		return job[:i]
	}
	return ""
}

type pastEventsInput struct {
	HistoryParams
	Type      string `query:"type" maxLength:"1024" doc:"Patterns of event types, separated by commas: deploy.*,task.failed"`
	Agent     string `query:"agent" maxLength:"255" doc:"ID or host name of an agent"`
	HostPart  string `query:"host_part" maxLength:"255" doc:"Like agent, but a part of a host name will do"`
	Actor     string `query:"actor" maxLength:"255" doc:"Who requested or caused it"`
	ActorPart string `query:"actor_part" maxLength:"255" doc:"Like actor, but a part of the name will do"`
	Task      string `query:"task" maxLength:"255" doc:"ID of a task"`
	Run       string `query:"run" maxLength:"255" doc:"ID of a run; needs job"`
	Object    string `query:"object" maxLength:"255" doc:"ID of a deploy group, webhook, token or scheduler"`
}

func (s historyHandlers) listPastEvents(
	ctx context.Context, in *pastEventsInput,
) (*opResponse[api.HistoryPage[api.Event]], error) {
	h, f, err := s.prepareQuery(ctx, &in.HistoryParams)
	if err != nil {
		return nil, err
	}
	f.Agent, f.Actor, f.Task, f.Run, f.Object = in.Agent, in.Actor, in.Task, in.Run, in.Object
	f.HostPart, f.ActorPart = in.HostPart, in.ActorPart
	f.Types, err = parseTypePatterns(in.Type)
	if err != nil {
		return nil, err
	}
	f.Audits = neverAudits
	c := callerOf(ctx)
	if slices.ContainsFunc(f.Types, api.AsksForAudit) {
		f.Audits = c.mayAudit
	}
	listVisible := func(ctx context.Context, f api.HistoryFilter) ([]engine.Published, string, error) {
		events, next, err := h.ListEvents(ctx, f) // selects by job only
		return slices.DeleteFunc(events, func(p engine.Published) bool { return !c.seesEvent(p.Event) }), next, err
	}
	return historyPage(ctx, s.handlerDeps, f, listVisible,
		func(p engine.Published) api.Event { return s.apiEvent(c, p) })
}
