package migrate

import (
	"regexp"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Earlier releases stored the name of the other task in the messages about a preemption, whoever could read them. Which
// names may stay depends on the reader, so these messages are upgraded for each response.

const taskName = `[a-z0-9][a-z0-9-]*/[a-z0-9][a-z0-9-]*/[a-z0-9][a-z0-9-]*/[0-9A-Za-z-]+`

var (
	preemptor = regexp.MustCompile(`(makes room for |preempted by )(` + taskName + `)`)
	victim    = regexp.MustCompile(`(: |, )(` + taskName + `)`)
)

// HidePreemptor returns any stored message without the preempting task, unless the reader sees it.
func HidePreemptor(message string, sees func(task string) bool) string {
	return hideTasks(preemptor, message, sees)
}

// HideVictims returns the message of a task.preempts event without the tasks that the reader does not see.
func HideVictims(message string, sees func(task string) bool) string {
	return hideTasks(victim, message, sees)
}

// hideTasks hides tasks whether they exist or not. pattern matches a prefix and a task.
func hideTasks(pattern *regexp.Regexp, message string, sees func(task string) bool) string {
	if !strings.Contains(message, "/") {
		return message
	}
	return pattern.ReplaceAllStringFunc(message, func(match string) string {
		if parts := pattern.FindStringSubmatch(match); !sees(parts[2]) {
			return parts[1] + record.HiddenJob
		}
		return match
	})
}
