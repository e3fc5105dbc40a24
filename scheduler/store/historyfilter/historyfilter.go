// Package historyfilter decides which records an api.HistoryFilter selects, so that those in history and those that
// have yet to reach it are selected alike. It leaves finding candidates to the store.
package historyfilter

import (
	"path"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/match"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// MatchesEvent reports whether a filter selects an event.
func MatchesEvent(f api.HistoryFilter, e *record.Event) bool {
	isTooEarly := !f.From.IsZero() && e.At < f.From.UnixMilli()
	isTooLate := !f.To.IsZero() && e.At >= f.To.UnixMilli()
	if isTooEarly || isTooLate || !matchesType(f.Types, e.Type) {
		return false
	}
	needsJob := e.Job != "" || SelectsJobs(f) // everyone may see events that belong to no job
	if needsJob && !MatchesJob(f, e.Job) {
		return false
	}
	isOnAgent := isUnsetOr(f.Agent, e.Agent) || f.Agent == e.Host
	hasSubject := isUnsetOr(f.Task, e.Task) && isUnsetOr(f.Run, e.Run) && isUnsetOr(f.Object, e.Object)
	return isOnAgent && hasSubject && MatchesHostPart(f, e.Agent, e.Host) && MatchesActor(f, e.Actor) &&
		matchesAudit(f, e)
}

func isUnsetOr(filter, value string) bool { return filter == "" || filter == value }

// SelectsJobs reports whether a filter names a job, a team or a stage.
func SelectsJobs(f api.HistoryFilter) bool { return f.Job != "" || f.Team != "" || f.Stage != "" }

// MatchesJob reports whether a filter selects a job, and its caller may see that.
func MatchesJob(f api.HistoryFilter, job string) bool {
	team, stage, _ := api.JobKey(job).Split()
	if !isUnsetOr(f.Team, team) || !isUnsetOr(f.Stage, stage) || !match.Job(f.Job, job) {
		return false
	}
	return f.Sees == nil || f.Sees(job)
}

// MatchesHostPart reports whether HostPart is unset, a part of a host's name, or the ID of its agent.
func MatchesHostPart(f api.HistoryFilter, agent, host string) bool {
	return f.HostPart == "" || match.Text(f.HostPart, host) || strings.TrimSpace(f.HostPart) == agent
}

// MatchesActor reports whether an actor passes both Actor and ActorPart.
func MatchesActor(f api.HistoryFilter, actor string) bool {
	hasPart := f.ActorPart == "" || match.Text(f.ActorPart, actor)
	return hasPart && isUnsetOr(f.Actor, actor)
}

func matchesAudit(f api.HistoryFilter, e *record.Event) bool {
	if f.Secret != "" && !match.Any(f.Secret, e.AuditedSecrets()) {
		return false
	}
	a := e.GetAudit()
	if !isUnsetOr(f.Token, a.GetToken()) || !isUnsetOr(f.Operation, a.GetOperation()) {
		return false
	}
	return f.Audits == nil || a == nil || f.Audits(e.Job, a.Team)
}

func matchesType(patterns []string, typ string) bool {
	return len(patterns) == 0 || slices.ContainsFunc(patterns, func(p string) bool {
		ok, _ := path.Match(p, typ)
		return ok
	})
}
