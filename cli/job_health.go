package cli

import (
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

var severityStyles = map[api.Severity]textStyle{
	api.SeverityGood: green, api.SeverityWarning: yellow, api.SeverityBad: red, api.SeverityNeutral: dim,
	api.SeverityInProgress: cyan,
}

// health returns the word for a job's health in its color.
func (o *output) health(h api.JobHealth) string {
	return o.paint(severityStyles[h.Severity()], h.Label())
}

// jobConditionPhrase returns a verb phrase for the condition of a job, such as "is running".
func jobConditionPhrase(o *output, j *api.Job) string {
	h := j.Health
	switch h {
	case api.HealthSucceeded, "failed":
		return "has " + o.health(h)
	case api.HealthFailedChange, api.HealthFailedRun, api.HealthDeployWaiting:
		return "has a " + o.health(h)
	case "missed":
		return "has " + o.health(h) + " a run"
	case api.HealthCancelled:
		return "was " + o.health(h)
	}
	return "is " + o.health(h)
}

// jobsByHealth returns a line such as "39 jobs: 2 down, 37 running".
func jobsByHealth(o *output, counts map[api.JobHealth]int) string {
	var parts []string
	total := 0
	bySeverity := func(a, b api.JobHealth) int {
		return slices.Index(api.JobHealths(), a) - slices.Index(api.JobHealths(), b)
	}
	for _, h := range slices.SortedStableFunc(slices.Values(slices.Sorted(maps.Keys(counts))), bySeverity) {
		total += counts[h]
		count := api.ImpactCount{Level: api.ImpactLevel(h), Total: counts[h]} // for its plurals
		parts = append(parts, o.paint(severityStyles[h.Severity()], count.String()))
	}
	return english.Count(total, "job") + prefixed(": ", strings.Join(parts, ", "))
}
