package webhook

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// matcher selects the events that a webhook receives.
type matcher struct {
	team       string // with a trailing slash; "": all teams
	job        pattern
	types      []pattern // empty: all types
	isNotifier bool      // the webhook sends notifications to people
}

func newMatcher(w *record.Webhook) matcher {
	m := matcher{job: newPattern(w.Job), isNotifier: w.Format != ""}
	if w.Team != api.AllTeams {
		m.team = w.Team + "/"
	}
	for _, t := range w.Types {
		m.types = append(m.types, newPattern(t))
	}
	return m
}

// restoredType tells a consumer that the tasks and runs that it tracks may never end. It concerns all jobs, so it goes
// to every webhook that names it. Other consumers may not expect an event without a job.
const restoredType = "scheduler.restored"

// accepts reports whether the webhook receives an event.
func (m *matcher) accepts(e *record.Event) bool {
	if e.Type == restoredType && slices.Contains(m.types, newPattern(restoredType)) {
		return true
	}
	if isTeamEvent(e) {
		audience := record.AudienceOf(e)
		addressed := m.team == "" && !audience.Excerpt ||
			slices.Contains(audience.Teams, cmp.Or(strings.TrimSuffix(m.team, "/"), api.AllTeams))
		return addressed && m.job.text == "" && m.matches(m.team, e.Type)
	}
	if m.isNotifier && e.Workflow != "" && m.matchesJob(e.Workflow) {
		return false // people get the event of the workflow instead
	}
	return m.matches(e.Job, e.Type)
}

func isTeamEvent(e *record.Event) bool { return strings.HasPrefix(e.Type, "repository.") }

func (m *matcher) matches(job, typ string) bool {
	if !m.matchesJob(job) {
		return false
	}
	audit := typ == api.AuditType
	if len(m.types) == 0 {
		return !audit
	}
	return slices.ContainsFunc(m.types, func(p pattern) bool {
		return p.matches(typ) && (!audit || api.AsksForAudit(p.text))
	})
}

func (m *matcher) matchesJob(job string) bool {
	return strings.HasPrefix(job, m.team) && (m.job.text == "" || m.job.matches(job))
}

// pattern matches names; * stands for anything within one segment.
type pattern struct {
	text string
	wild bool
}

func newPattern(text string) pattern { return pattern{text, strings.ContainsAny(text, `*?[\`)} }

func (p pattern) matches(s string) bool {
	if !p.wild {
		return s == p.text
	}
	ok, _ := path.Match(p.text, s) // an invalid pattern matches nothing
	return ok
}

// index finds the subscriptions that receive an event. It caches the results, because events of the same
// job and type recur often.
type index struct {
	teams map[string][]*subscription // by their team
	cache map[routeKey][]*subscription
}

// routeKey holds the properties of an event that determine its subscriptions.
type routeKey struct{ job, typ, workflow string }

// maxCachedRoutes bounds the cache of an index.
const maxCachedRoutes = 50_000

func newIndex(subs map[string]*subscription) *index {
	x := &index{teams: map[string][]*subscription{}, cache: map[routeKey][]*subscription{}}
	for _, s := range subs {
		x.teams[s.hook.Team] = append(x.teams[s.hook.Team], s)
	}
	return x
}

// lookup returns the subscriptions that receive an event.
func (x *index) lookup(e *record.Event) []*subscription {
	if isTeamEvent(e) {
		return x.lookupTeamEvent(e)
	}
	key := routeKey{e.Job, e.Type, e.Workflow}
	found, ok := x.cache[key]
	if !ok {
		team := api.JobKey(e.Job).Team()
		for _, list := range [][]*subscription{x.teams[api.AllTeams], x.teams[team]} {
			for _, s := range list {
				if s.filter.accepts(e) {
					found = append(found, s)
				}
			}
		}
		if len(x.cache) >= maxCachedRoutes {
			clear(x.cache)
		}
		x.cache[key] = found
	}
	return found
}

// lookupTeamEvent returns the subscriptions that receive an event that concerns teams rather than a single job.
func (x *index) lookupTeamEvent(e *record.Event) (found []*subscription) {
	audience := record.AudienceOf(e)
	if !audience.Excerpt {
		audience.Teams = append(audience.Teams, api.AllTeams)
	}
	for _, team := range audience.Teams {
		for _, s := range x.teams[team] {
			if s.filter.accepts(e) {
				found = append(found, s)
			}
		}
	}
	return found
}
