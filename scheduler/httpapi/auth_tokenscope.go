package httpapi

import (
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// scopeWarnings warns if a new token names a team or stage without jobs. That may be a typo, but is also how
// each team begins.
func scopeWarnings(v *engine.View, team string, stages []string) (warnings []string) {
	const advice = "check the spelling, unless it is new"
	if team != access.AllTeams && !hasJobBelow(v, team+"/") {
		return []string{fmt.Sprintf("team %s has no jobs: %s", team, advice)}
	}
	for _, stage := range stages {
		if !hasJobInStage(v, team, stage) {
			warnings = append(warnings, fmt.Sprintf("no job matches %s/%s/*: %s", team, stage, advice))
		}
	}
	return warnings
}

func hasJobBelow(v *engine.View, prefix string) (found bool) {
	v.Jobs(prefix, func(j *record.Job) bool {
		found = strings.HasPrefix(j.Key, prefix)
		return false
	})
	return found
}

func hasJobInStage(v *engine.View, team, stage string) (found bool) {
	if team != access.AllTeams {
		return hasJobBelow(v, team+"/"+stage+"/")
	}
	v.Jobs("", func(j *record.Job) bool {
		found = api.JobKey(j.Key).Stage() == stage
		return !found
	})
	return found
}
