package core

import (
	"strings"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Limits on an event's fields, in bytes. Together they stay far below the size of a journal entry.
const (
	maxEventText   = 16 << 10
	maxAuditChange = 64 << 10
)

// boundEvent truncates and sanitizes an event's text, so that it is encodable and fits in a journal entry.
func boundEvent(e *record.Event) {
	boundTexts(&e.Reason, &e.Message, &e.Actor, &e.Object)
	a := e.Audit
	if a == nil {
		return
	}
	boundTexts(&a.Token, &a.From, &a.Key)
	for _, change := range []*[]byte{&a.Before, &a.After} {
		if len(*change) > maxAuditChange {
			*change = encodeJSON(map[string]any{"omitted_bytes": len(*change)})
		}
	}
}

func boundTexts(texts ...*string) {
	for _, s := range texts {
		if len(*s) > maxEventText {
			*s = firstBytes(*s, maxEventText) + "…"
		}
		*s = strings.ToValidUTF8(*s, "?")
	}
}
