package api

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api/strict"
)

// EventKind groups the event types that share a prefix.
type EventKind struct {
	Name  string // such as task
	About string // description of the kind
	Types []EventType
}

// EventType is one type of events.
type EventType struct {
	Type  string // without EventPrefix, such as task.running
	Means string // when the event occurs, and what follows
	// Always lists the fields that are always in EventData, and Sometimes those that may be.
	Always, Sometimes []string
	Example           Event
}

// EventKinds returns the catalogue of all events that Perigee emits. docs/reference/events.md is generated from it.
func EventKinds() []EventKind {
	var kinds []EventKind
	for _, table := range []kindTable{
		taskEvents, runEvents, deployEvents, groupEvents, jobEvents, agentEvents, clusterEvents, schedulerEvents,
		webhookEvents, secretEvents, volumeEvents, repositoryEvents, attentionEvents, auditEvents,
	} {
		kinds = append(kinds, table.build())
	}
	return kinds
}

// EventTypes returns all event types, by name without EventPrefix.
func EventTypes() map[string]EventType {
	types := map[string]EventType{}
	for _, kind := range EventKinds() {
		for _, t := range kind.Types {
			types[t.Type] = t
		}
	}
	return types
}

// CheckEventPattern returns an error if a pattern matches no event type, so that it would never select
// anything.
func CheckEventPattern(pattern string) error {
	types := slices.Sorted(maps.Keys(EventTypes()))
	if slices.ContainsFunc(types, func(t string) bool { ok, _ := path.Match(pattern, t); return ok }) {
		return nil
	}
	hint := "write it as task.* or deploy.failed"
	if near := strict.Nearest(pattern, types); near != "" {
		hint = fmt.Sprintf("did you mean %q?", near)
	}
	return fmt.Errorf("%q matches no type of events: %s", strict.Shorten(pattern), hint)
}

// kindTable is the source form of a kind in the catalogue. It holds the fields and the example that its types share.
type kindTable struct {
	name, doc         string
	always, sometimes string // fields, separated by spaces
	example           EventData
	types             []typeRow
}

// typeRow is one type in a kindTable. name is the suffix after the kind and the dot. always adds fields that this type
// always has, and example modifies the kind's example.
type typeRow struct {
	name, doc string
	always    string
	example   func(*EventData)
}

// commonEventFields lists the fields that events of any type may have: who caused the event, if anyone, and the
// audited request.
var commonEventFields = []string{"actor", "audit"}

func (k kindTable) build() EventKind {
	out := EventKind{Name: k.name, About: k.doc}
	for _, row := range k.types {
		t := EventType{
			Type: k.name + "." + row.name, Means: row.doc, Always: strings.Fields(k.always + " " + row.always),
		}
		for _, field := range append(strings.Fields(k.sometimes), commonEventFields...) {
			if !slices.Contains(t.Always, field) {
				t.Sometimes = append(t.Sometimes, field)
			}
		}
		data := k.example
		if row.example != nil {
			row.example(&data)
		}
		t.Example = exampleEvent(t.Type, data)
		out.Types = append(out.Types, t)
	}
	return out
}

// exampleEvent returns a realistic event for the documentation.
func exampleEvent(typ string, data EventData) Event {
	subject := data.Job
	for _, other := range []string{data.Object, data.Agent} {
		if subject == "" {
			subject = other
		}
	}
	return Event{SpecVersion: "1.0", ID: "yqly-1041-3", Source: "/perigee/main",
		Type: EventPrefix + typ, Subject: subject,
		Time: time.Date(2026, 11, 21, 3, 11, 39, 120e6, time.UTC), ContentType: "application/json", Data: data}
}

func exampleState(state string) func(*EventData) { return func(d *EventData) { d.State = state } }

func exampleHold(reason string) func(*EventData) {
	return func(d *EventData) { d.Message, d.Actor = reason, "ann" }
}

func exampleReason(reason string) func(*EventData) { return func(d *EventData) { d.Reason = reason } }

func exampleEnd(state, reason string) func(*EventData) {
	return func(d *EventData) { d.State, d.Reason = state, reason }
}
