package httpapi

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/match"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/store/historyfilter"
)

// auditHandlers handles reads of the audit log.
type auditHandlers struct {
	*handlerDeps
	rejections *recentRejections
}

type listAuditInput struct {
	HistoryParams
	Actor     string `query:"actor" maxLength:"1024" doc:"Name of the caller that made the write"`
	ActorPart string `query:"actor_part" maxLength:"1024" doc:"Like actor, but a part of the name will do"`
	Token     string `query:"token" maxLength:"1024" doc:"ID of the token that was used"`
	Operation string `query:"operation" maxLength:"64" doc:"Operation of this API: put-job, scale-job, …; read-secrets lists the tasks that got secrets"`
	Object    string `query:"object" maxLength:"255" doc:"ID of a deploy group, webhook or token"`
	Secret    string `query:"secret" maxLength:"255" doc:"Name of a secret, or a part of one: its writes, or with the operation read-secrets its reads"`
}

// filter returns the filter for history. It matches teams with Audits instead of Team, because some
// entries of a team are not about a job.
func (in *listAuditInput) filter(ctx context.Context) (api.HistoryFilter, error) {
	f, err := in.HistoryParams.filter(ctx)
	onlyTeam := f.Team
	f.Team, f.Types = "", []string{api.AuditType}
	if in.Operation == api.ReadSecrets {
		f.Types = []string{api.SecretsReadType}
	}
	f.Actor, f.Token, f.Operation, f.Object = in.Actor, in.Token, in.Operation, in.Object
	f.ActorPart = in.ActorPart
	f.Secret = match.Normalize(in.Secret)
	c := callerOf(ctx)
	f.Audits = func(job, team string) bool {
		if job != "" {
			team = api.JobKey(job).Team()
		}
		return isUnsetOr(onlyTeam, team) && c.mayAudit(job, team)
	}
	return f, err
}

// auditCursor is the position where a page of the audit log starts. While paging through memory, it is the last event
// examined; after that, a cursor of the history.
type auditCursor struct {
	before        engine.EventID
	at            int64 // time of that event
	historyCursor string
}

func (p auditCursor) String() string {
	return p.before.String() + " " + strconv.FormatInt(p.at, 10) + " " + p.historyCursor
}

// parseAuditCursor parses the position in a cursor; "" is the newest entry.
func parseAuditCursor(cursor, text string) (p auditCursor, err error) {
	if text == "" {
		return p, nil
	}
	parts := strings.SplitN(text, " ", 3)
	if len(parts) == 3 {
		var err1, err2 error
		if parts[0] != (engine.EventID{}).String() { // otherwise nothing was in memory
			p.before, err1 = engine.ParseEventID(parts[0])
		}
		p.at, err2 = strconv.ParseInt(parts[1], 10, 64)
		p.historyCursor = parts[2]
		if err1 == nil && err2 == nil {
			return p, nil
		}
	}
	return p, invalidInput("query.cursor", cursor,
		"is not a cursor of this list: pass next of the previous page unchanged")
}

// hasPassed reports whether an event was already examined for an earlier page.
func (p auditCursor) hasPassed(id engine.EventID) bool {
	return id.Incarnation == p.before.Incarnation && id.Compare(p.before) >= 0
}

// listAudit returns the entries in memory that history does not have yet, followed by those in history.
func (s auditHandlers) listAudit(
	ctx context.Context, in *listAuditInput,
) (*opResponse[api.HistoryPage[api.AuditEntry]], error) {
	f, err := in.filter(ctx)
	if err != nil {
		return nil, err
	}
	pos, err := parseAuditCursor(in.Cursor, f.Cursor)
	if err != nil {
		return nil, err
	}
	out := reply(api.HistoryPage[api.AuditEntry]{Items: []api.AuditEntry{}})
	out.Body.History = api.HistoryExtent{
		Problem: "this scheduler keeps no history (history.url is none): only entries in memory are listed",
	}
	if s.History != nil {
		out.Body.History = s.History.State(ctx).HistoryExtent
		out.Body.History.Gaps = gapsWithin(out.Body.History.Gaps, f.From, f.To)
	}
	found, more, err := s.readAudit(ctx, f, &pos, out.Body.History)
	if err != nil && len(found) == 0 {
		return nil, err
	}
	if err != nil { // the next page fails
		more = true
	}
	for _, e := range found {
		out.Body.Items = append(out.Body.Items, auditEntry(s.apiEvent(callerOf(ctx), e)))
	}
	if more {
		out.Body.Next = cursorOf(pos.String())
	}
	return out, nil
}

// readAudit returns the entries at a position, and advances it. If history fails, it still returns those in memory.
func (s auditHandlers) readAudit(
	ctx context.Context, f api.HistoryFilter, pos *auditCursor, extent api.HistoryExtent,
) (found []engine.Published, more bool, err error) {
	found, more = s.auditInMemory(f, pos, extent)
	if more || s.History == nil {
		return found, more, nil
	}
	past, more, err := s.auditInHistory(ctx, f, pos, f.Limit-len(found))
	return append(found, past...), more, err
}

// auditInMemory returns matching entries that history does not have yet, and whether there are more than
// fit on the page.
func (s auditHandlers) auditInMemory(
	f api.HistoryFilter, pos *auditCursor, extent api.HistoryExtent,
) (found []engine.Published, more bool) {
	if pos.historyCursor != "" {
		return nil, false
	}
	through := uint64(0)
	if s.Scheduler.View().Cluster().GetIncarnation() == extent.Incarnation {
		through = extent.Through
	}
	for _, e := range slices.Backward(s.Scheduler.Recent(through)) {
		if pos.hasPassed(e.ID) || e.Event.GetAudit() == nil || !historyfilter.MatchesEvent(f, e.Event) {
			continue
		}
		if len(found) == f.Limit {
			return found, true
		}
		found = append(found, e)
		pos.before, pos.at = e.ID, e.Event.At
	}
	return found, false
}

// auditInHistory returns up to limit further entries from history, skipping any that were already listed from memory.
func (s auditHandlers) auditInHistory(
	ctx context.Context, f api.HistoryFilter, pos *auditCursor, limit int,
) (found []engine.Published, more bool, err error) {
	if limit == 0 {
		return nil, true, nil
	}
	if before := time.UnixMilli(pos.at + 1); pos.at != 0 && (f.To.IsZero() || before.Before(f.To)) {
		f.To = before
	}
	f.Limit, f.Cursor = limit, pos.historyCursor
	events, next, err := s.History.ListEvents(ctx, f)
	if err != nil {
		return nil, false, historyProblem(err)
	}
	pos.historyCursor = next
	return slices.DeleteFunc(events, func(e engine.Published) bool { return pos.hasPassed(e.ID) }), next != "", nil
}

func auditEntry(e api.Event) api.AuditEntry {
	out := api.AuditEntry{
		ID:     e.ID,
		Time:   e.Time,
		Actor:  e.Data.Actor,
		Job:    e.Data.Job,
		Task:   e.Data.Task,
		Run:    e.Data.Run,
		Object: e.Data.Object,
	}
	if a := e.Data.Audit; a != nil {
		out.Operation, out.Token, out.From, out.Key, out.Team, out.Before, out.After = a.Operation, a.Token, a.From,
			a.Key, a.Team, a.Before, a.After
	}
	return out
}

func (s auditHandlers) listRejections(context.Context, *struct{}) (*opResponse[api.Page[api.RefusedRequest]], error) {
	return singlePage(s.rejections.latest()), nil
}
