package core

import (
	"strings"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// The limits of an event's parts, in bytes. Together they stay far below the size of a journal entry.
const (
	maxEventText   = 16 << 10
	maxAuditChange = 64 << 10
)

// boundEvent makes an event fit into a journal entry and encodable, whatever texts went into it.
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
