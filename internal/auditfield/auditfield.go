// Package auditfield names the fields of audit entries for people, in the command line and the web interface. The API
// returns all fields under their own names.
package auditfield

import "strings"

// Label returns the name to show for a field, or "" if it is the scheduler's bookkeeping and says nothing about what
// the user changed.
func Label(field string) string {
	switch field {
	case "digest", "step", "not_before", "begins_after":
		return ""
	case "in_progress":
		return "deploy in progress"
	case "returning":
		return "rolling back"
	}
	return strings.ReplaceAll(field, "_", " ")
}
