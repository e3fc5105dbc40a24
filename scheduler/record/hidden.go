package record

import "strings"

// HiddenJob stands for a job in a message to somebody who may not see it.
const HiddenJob = "another job"

// SameStage reports whether two jobs, or instances or runs of them, have the same team and stage. Whoever sees one
// sees the other, so a stored message about one may name the other.
func SameStage(a, b string) bool { return stageOf(a) == stageOf(b) }

// stageOf returns the team/stage that a name begins with.
func stageOf(name string) string {
	team, rest, _ := strings.Cut(name, "/")
	stage, _, _ := strings.Cut(rest, "/")
	return name[:min(len(name), len(team)+1+len(stage))]
}

// Preemption returns the message of a task.preempted or task.preempts event for a reader. It names those tasks in About
// for which sees is true.
func Preemption(e *Event, sees func(name string) bool) string {
	names := make([]string, len(e.About))
	for i, name := range e.About {
		if names[i] = HiddenJob; sees(name) {
			names[i] = name
		}
	}
	if e.Type == "task.preempted" {
		return "makes room for " + strings.Join(names, ", ")
	}
	host, _, _ := strings.Cut(e.Message, ": ")
	return host + ": " + strings.Join(names, ", ")
}
