package record

import (
	"encoding/json"
	"maps"
	"slices"
)

// AuditedSecrets returns the names of the secrets whose write or read an audit entry records.
func (e *Event) AuditedSecrets() []string {
	switch e.GetAudit().GetOperation() {
	case "set-secret", "roll-back-secret", "remove-secret":
		return []string{e.Object}
	case "read-secrets":
		var versions map[string]json.RawMessage
		_ = json.Unmarshal(e.Audit.After, &versions) // an entry without them names no secret
		return slices.Sorted(maps.Keys(versions))
	}
	return nil
}
