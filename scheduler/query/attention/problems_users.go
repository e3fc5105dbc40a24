package attention

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/query/unixusers"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxNamedUsers limits the Unix users that a problem names.
const maxNamedUsers = 3

// userProblems returns the problem of teams that share a Unix user which no operator has chosen. Without tokens, the
// API does not separate teams either. It names no team, since all of them see it.
func (s *Finder) userProblems(v *engine.View) []api.Attention {
	if !s.Policy.HasTokens || s.Policy.GivesUsers() && allStagesHaveUsers(v) {
		return nil
	}
	users := map[string]bool{}
	for _, stage := range unixusers.Describe(v, s.Specs, &s.Policy) {
		for _, user := range stage.Shared {
			users[user] = true
		}
	}
	if len(users) == 0 {
		return nil
	}
	names := english.List(slices.Sorted(maps.Keys(users)), maxNamedUsers)
	d := api.Diagnosis{
		Cause:       fmt.Sprintf("Jobs of several teams run as the same Unix user: %s.", names),
		Consequence: "They can read each other's secrets and files, and kill each other's tasks.",
		NextStep:    "An operator gives each team its own user, or chooses a shared one in `defaults.user`.",
		Command:     "perigee user switch --all",
	}
	if !s.Policy.GivesUsers() {
		d.NextStep = "An operator allows the shared user, in `defaults.user` or `jobs.granted_users`."
		d.Command = "perigee user list"
	}
	return []api.Attention{{Reason: api.AttentionUserShared, Diagnosis: d,
		Message: Message("jobs of several teams run as the same Unix user", names)}}
}

// allStagesHaveUsers spares most clusters a look at every spec.
func allStagesHaveUsers(v *engine.View) bool {
	all, prefix := true, ""
	v.Jobs("", func(r *record.Job) bool {
		if prefix == "" || !strings.HasPrefix(r.Key, prefix) {
			stage := api.JobKey(r.Key).Scope()
			all, prefix = v.StageUser(stage) != nil, stage+"/"
		}
		return all
	})
	return all
}
