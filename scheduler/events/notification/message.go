// Package notification formats events as human-readable messages.
//
// It owns their wording, and their format for Slack, Microsoft Teams and plain text. Package webhook decides who gets a
// message and when.
package notification

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// maxItems is the number of events that a message describes. It only counts the others.
	maxItems = 10
	// maxTitle and maxText limit lines, in bytes.
	maxTitle = 300
	maxText  = 1000
)

// Message describes one or more events.
type Message struct {
	Title string // what happened, and why; the subject of an email
	Items []Item // the first events; a single item's title is also the message's
	Rest  string // counts the other events; "" if there are none
	Link  string // page with the jobs of all events
}

// Item describes one event.
type Item struct {
	Title  string
	Advice []string // lines with the consequence, the next step and its command; none without a diagnosis
	Detail string
	Link   string // page of the event's subject; "" if there is none
}

// Counts has the number of events by type.
type Counts map[string]int

// Sum returns the number of all events.
func (c Counts) Sum() uint64 {
	sum := uint64(0)
	for _, n := range c {
		sum += uint64(n)
	}
	return sum
}

// Compose builds a message that describes events and also counts the additional events in more. site is the URL of the
// web interface, without /ui.
func Compose(events []*record.Event, more Counts, site string) Message {
	all, rest := Counts{}, Counts{}
	var order []string
	count := func(typ string, n int, described bool) {
		if all[typ] == 0 {
			order = append(order, typ)
		}
		all[typ] += n
		if !described {
			rest[typ] += n
		}
	}
	var m Message
	isSingle := len(events) == 1 && len(more) == 0
	headline := ""
	if !isSingle && len(more) == 0 {
		headline = sharedCause(events)
	}
	for i, e := range events {
		if !repeatsJobEvent(e, events[:i]) {
			count(e.Type, 1, i < maxItems)
		}
		if i < maxItems {
			m.Items = append(m.Items, describe(e, events[:i], headline != "", site))
		}
	}
	for _, typ := range slices.Sorted(maps.Keys(more)) {
		count(typ, more[typ], false)
	}
	if isSingle {
		m.Title = m.Items[0].Title
		return m
	}
	m.Title = all.format(order)
	if headline != "" {
		m.Title = plain.OneLine(joinNonEmpty(": ", sharedJob(events), headline), maxTitle) + " (" + m.Title + ")"
	} else if cause := sharedReason(events); cause != "" && len(order) == 1 && events[0].Diagnosis == nil {
		m.Title = plain.OneLine(m.Title+": "+cause, maxTitle)
	}
	if len(rest) > 0 {
		m.Rest = "And " + rest.format(order)
	}
	m.Link = site + "/ui/jobs"
	if team := sharedTeam(events); team != "" {
		m.Link += "?team=" + url.QueryEscape(team)
	}
	return m
}

var typesThatCountJobs = []string{"job.failing", "job.recovered", "job.quarantined", "job.released"}

// repeatsJobEvent reports whether an earlier event has said the same of a job. The counts of such events name jobs, as
// in "2 services keep failing".
func repeatsJobEvent(e *record.Event, earlier []*record.Event) bool {
	isSame := func(other *record.Event) bool { return other.Type == e.Type && other.Job == e.Job }
	return slices.Contains(typesThatCountJobs, e.Type) && slices.ContainsFunc(earlier, isSame)
}

// format returns the counts as text, in the order of the given types.
func (c Counts) format(order []string) string {
	var parts []string
	for _, typ := range order {
		if n := c[typ]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, phraseOf(typ).forCount(n)))
		}
	}
	return strings.Join(parts, ", ")
}

// describe returns the item for an event. It leaves out a root cause that the message's title or the item of an earlier
// event has.
func describe(e *record.Event, earlier []*record.Event, isCauseInTitle bool, site string) Item {
	subject := cmp.Or(e.Job, e.Object, e.Host)
	title, cause := joinNonEmpty(": ", subject, phraseOf(e.Type).titleFor(e)), reason(e)
	if e.Date != "" {
		title += " (" + e.Date + ")"
	}
	item := Item{Link: link(e, site)}
	if d := e.Diagnosis; d != nil {
		hasCause := func(other *record.Event) bool { return other.Diagnosis.GetCause() == d.Cause }
		first := slices.IndexFunc(earlier, hasCause)
		nextStep := ""
		if first < 0 {
			nextStep = d.NextStep
		}
		switch {
		case isCauseInTitle:
			cause = ""
		case first >= 0 && e.Job != "" && earlier[first].Job == e.Job:
			cause = "same cause as above"
		case first >= 0:
			cause = "same cause as " + cmp.Or(earlier[first].Job, earlier[first].Object) + " above"
		default:
			title, cause = subject, d.Cause
		}
		item.Advice = []string{plain.OneLine(joinNonEmpty(" ", d.Consequence, nextStep), maxText)}
		if d.Command != "" {
			item.Advice = append(item.Advice, plain.OneLine(d.Command, maxText))
		}
	}
	item.Title = plain.OneLine(joinNonEmpty(": ", title, cause), maxTitle)
	detail := time.UnixMilli(e.At).UTC().Format("2006-01-02 15:04:05 UTC")
	if e.Actor != "" {
		detail += ", by " + e.Actor
	}
	if strings.HasPrefix(e.Type, "deploy.") {
		detail = joinNonEmpty(": ", detail, e.Message)
	}
	if len(title)+len(cause) > maxTitle {
		detail += ". " + cause
	}
	item.Detail = plain.OneLine(detail, maxText)
	return item
}

// sharedCause returns the root cause of all events, or "" if they have none in common, or it does not fit a title.
func sharedCause(events []*record.Event) string {
	cause := events[0].Diagnosis.GetCause()
	differs := func(e *record.Event) bool { return e.Diagnosis.GetCause() != cause }
	if slices.ContainsFunc(events, differs) || len(events[0].Job+": "+cause) > maxTitle {
		return ""
	}
	return cause
}

// sharedJob returns the job of all events, or "".
func sharedJob(events []*record.Event) string {
	if slices.ContainsFunc(events, func(e *record.Event) bool { return e.Job != events[0].Job }) {
		return ""
	}
	return events[0].Job
}

// reason returns the human-readable cause of an event. For tasks, Reason is a machine-readable code; for deploys,
// Message is the author's description.
func reason(e *record.Event) string {
	if strings.HasPrefix(e.Type, "task.") {
		return e.Message
	}
	if strings.HasPrefix(e.Type, "deploy.") {
		return e.Reason
	}
	if strings.HasPrefix(e.Type, "attention.") {
		return cmp.Or(e.Message, strings.ReplaceAll(e.Reason, "_", " "))
	}
	return cmp.Or(e.Reason, e.Message)
}

func joinNonEmpty(sep string, parts ...string) string {
	var all []string
	for _, p := range parts {
		if p != "" {
			all = append(all, p)
		}
	}
	return strings.Join(all, sep)
}

// link returns the page of an event's most specific subject.
func link(e *record.Event, site string) string {
	page := site + "/ui/jobs/" + e.Job
	switch {
	case e.Job == "":
		return ""
	case e.Run != "":
		return page + "/runs/" + e.Run
	case e.Task != "":
		return site + "/ui/tasks/" + e.Task
	case strings.HasPrefix(e.Type, "deploy."):
		return fmt.Sprintf("%s/deploys/%d", page, e.Deploy)
	}
	return page
}

func sharedReason(events []*record.Event) string {
	for _, e := range events {
		if reason(e) != reason(events[0]) {
			return ""
		}
	}
	return reason(events[0])
}

func sharedTeam(events []*record.Event) string {
	team := api.JobKey(events[0].Job).Team()
	for _, e := range events {
		if !strings.HasPrefix(e.Job, team+"/") {
			return ""
		}
	}
	return team
}
