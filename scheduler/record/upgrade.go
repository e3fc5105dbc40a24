package record

import "strings"

// upgrade sets the fields for facts that earlier versions recorded only in their messages.
func upgrade(m Message) {
	switch m := m.(type) {
	case *Run:
		m.Stayed = m.Stayed || strings.HasPrefix(m.Reason, "stays on deploy ")
	case *Rollout:
		if cause, ok := strings.CutPrefix(m.PauseReason, "it failed: "); ok {
			m.PauseFailure, m.FailedAt = cause, m.PausedAt
		}
	}
}
