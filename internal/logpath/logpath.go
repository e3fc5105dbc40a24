// Package logpath names the directories in which executors keep log segments, and schedulers read them.
package logpath

import "path/filepath"

// Segments is the directory of a sandbox with hard links to the log files, under names that rotation does not change.
const Segments = ".logs"

// Refuge returns the directory that has Segments after a task has removed it from its sandbox. That sandbox must be a
// folder in the Mesos sandbox, since agents serve nothing outside the latter.
func Refuge(folder string) string {
	parent, task := filepath.Split(folder)
	return parent + ".perigee-logs-" + task
}
