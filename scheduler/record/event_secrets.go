package record

import (
	"encoding/json"

	"github.com/perigee-sched/perigee/internal/match"
)

// AuditsSecret reports whether an event is the audit entry of a write or a read of a secret that a filter selects.
func (e *Event) AuditsSecret(filter string) bool {
	switch e.GetAudit().GetOperation() {
	case "set-secret", "roll-back-secret", "remove-secret":
		return match.Text(filter, e.Object)
	case "read-secrets":
		var versions map[string]json.RawMessage
		_ = json.Unmarshal(e.Audit.After, &versions) // an entry without them names no secret
		for name := range versions {
			if match.Text(filter, name) {
				return true
			}
		}
	}
	return false
}
