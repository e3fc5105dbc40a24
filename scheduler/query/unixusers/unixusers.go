// Package unixusers describes which Unix users the jobs of each team and stage run as, and which teams share one. The
// API, attention and doctor all report its result. Package admit decides each job's user.
package unixusers

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/discovery/directory"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// stage is what the jobs of one stage run as.
type stage struct {
	own       *record.StageUser
	others    map[string]bool // by user: whether it is one that no operator has chosen
	ungranted []string
}

// Describe returns the stages that have jobs, sorted.
func Describe(v *engine.View, specs *directory.Specs, p *admit.Policy) []api.StageUsers {
	stages, teamsOf := map[string]*stage{}, map[string]map[string]bool{}
	v.Jobs("", func(r *record.Job) bool {
		key := api.JobKey(r.Key)
		parsed := specs.Get(v.Deploy(r.Key, r.Deploy))
		if parsed == nil || r.OneOff != "" {
			return true
		}
		s := stages[key.Scope()]
		if s == nil {
			s = &stage{own: v.StageUser(key.Scope()), others: map[string]bool{}}
			stages[key.Scope()] = s
		}
		if name, isOther := s.add(p, &parsed.Spec, r.Workflow); isOther {
			if teamsOf[name] == nil {
				teamsOf[name] = map[string]bool{}
			}
			teamsOf[name][key.Team()] = true
		}
		return true
	})
	v.Volumes("", func(r *record.Volume) bool {
		if s := stages[api.JobKey(r.Job).Scope()]; s != nil {
			s.addVolume(p, r)
		}
		return true
	})
	all := make([]api.StageUsers, 0, len(stages))
	for _, name := range slices.Sorted(maps.Keys(stages)) {
		s := stages[name]
		out := api.StageUsers{Stage: name, Others: slices.Sorted(maps.Keys(s.others)), Ungranted: s.ungranted}
		if s.own != nil && p.GivesUsers() {
			out.Own, out.SwitchedAt = new(s.own.Account()), record.OptionalTime(s.own.SwitchedAt)
		}
		for _, user := range out.Others {
			team, _, _ := strings.Cut(name, "/")
			isOfOtherTeam := len(teamsOf[user]) > 1 || len(teamsOf[user]) == 1 && !teamsOf[user][team]
			if s.others[user] && isOfOtherTeam {
				out.Shared = append(out.Shared, user)
			}
		}
		all = append(all, out)
	}
	return all
}

// add counts a job. It returns the job's user, if that is one of the agent's accounts.
func (s *stage) add(p *admit.Policy, spec *api.Spec, workflow string) (name string, isOther bool) {
	if spec.Kind == api.KindWorkflow {
		return "", false
	}
	user := p.UserOf(spec, workflow, s.own)
	isUngranted := user.Origin == admit.UserUngranted && p.RestrictsUsers()
	if isUngranted {
		s.ungranted = append(s.ungranted, spec.Job)
	}
	if spec.Image != "" || user.Origin == admit.UserOfStage {
		return "", false
	}
	name = cmp.Or(user.Name, p.SharedUser())
	s.others[name] = s.others[name] || isUngranted || user.Origin == admit.UserByDefault
	return name, true
}

// addVolume counts the owner of a volume's files. After a switch, that is the earlier user until a task opens it.
func (s *stage) addVolume(p *admit.Policy, r *record.Volume) {
	if r.User == "" || r.Image != "" || r.IsLeaving() {
		return
	}
	origin := p.UserOf(&api.Spec{Job: r.Job, User: r.User}, "", s.own).Origin
	s.others[r.User] = s.others[r.User] || origin != admit.UserByOperator
}
