package migrate

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// reportDedications adds the operator's command to each job whose constraints select dedicated agents that do not admit
// it. A command replaces the earlier dedication of its agents, so all jobs get the same one for a value.
func reportDedications(jobs []*Job) {
	patternsByValue := map[string][]string{}
	excludedByValue := map[string][]*Job{}
	for _, j := range jobs {
		pattern := teamPattern(api.JobKey(j.Spec.Job).Team())
		for _, c := range j.dedicatedConstraints() {
			values := selectedValues(c)
			if len(values) == 0 {
				j.AddNote(Decide, api.DedicatedAttribute, "`%s` selects agents that admit only the team in their "+
					"attribute. For each VALUE with another team, an operator must run `%s`, with a `--to` for each "+
					"further team that uses them", c, dedicateCommand("VALUE", []string{pattern}))
			}
			for _, value := range values {
				if !isAdmittedByDefault(j.Spec.Job, value) {
					patternsByValue[value] = append(patternsByValue[value], pattern)
					excludedByValue[value] = append(excludedByValue[value], j)
				}
			}
		}
	}
	for _, value := range slices.Sorted(maps.Keys(excludedByValue)) {
		command := dedicateCommand(value, slices.Concat(defaultPatterns(value), patternsByValue[value]))
		for _, j := range excludedByValue[value] {
			j.AddNote(j.urgencyOfPendingTasks(), api.DedicatedAttribute, "these agents do not admit the job's team "+
				"until an operator runs `%s`. If they were dedicated before, add those patterns too", command)
		}
	}
}

// urgencyOfPendingTasks returns the urgency of a reason why no task can start. Only a service's deploy reveals it.
func (j *Job) urgencyOfPendingTasks() Urgency {
	if j.Spec.Kind == api.KindService {
		return Prepare
	}
	return Decide
}

// dedicatedConstraints returns the constraints that only agents with the attribute dedicated can meet.
func (j *Job) dedicatedConstraints() (all []constraint.Constraint) {
	for _, s := range j.specs() {
		for _, text := range s.Constraints {
			c, err := constraint.Parse(text) // verify reports the error
			if err == nil && c.Name() == api.DedicatedAttribute && c.NeedsAttribute() {
				all = append(all, c)
			}
		}
	}
	return all
}

// operandWord matches a value in the canonical form of a constraint.
var operandWord = lazyregexp.New(`"(?:[^"\\]|\\.)*"|[^\s,()]+`)

// selectedValues returns the values that meet a constraint, or nil if it does not list them.
func selectedValues(c constraint.Constraint) (values []string) {
	operator, operand, _ := strings.Cut(strings.TrimPrefix(c.String(), c.Name()+" "), " ")
	for _, word := range operandWord().FindAllString(operand, -1) {
		if unquoted, err := strconv.Unquote(word); err == nil {
			word = unquoted
		}
		isLiteralPattern := operator == "=~" && regexp.QuoteMeta(word) == word
		if operator == "=" || operator == "in" || isLiteralPattern {
			values = append(values, word)
		}
	}
	return values
}

// defaultPatterns returns the valid patterns of the jobs that a value of the attribute admits without a command.
func defaultPatterns(value string) []string {
	isInvalid := func(pattern string) bool { return api.CheckJobRule(pattern) != nil }
	return slices.DeleteFunc(api.DefaultDedicatedJobs(value), isInvalid)
}

func isAdmittedByDefault(job, value string) bool {
	matches := func(pattern string) bool { return api.MatchesJob(pattern, job) }
	return slices.ContainsFunc(defaultPatterns(value), matches)
}

func teamPattern(team string) string { return team + "/*/*" }

func dedicateCommand(value string, patterns []string) string {
	command := "perigee agent dedicate " + ShellQuote(api.DedicatedAttribute+"="+value)
	for _, pattern := range slices.Compact(slices.Sorted(slices.Values(patterns))) {
		command += " --to " + ShellQuote(pattern)
	}
	return command
}
