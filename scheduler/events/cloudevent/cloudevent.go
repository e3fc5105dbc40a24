// Package cloudevent converts the journal's events to CloudEvents 1.0, the format in which they leave
// Perigee: on the stream, to webhooks and from history.
//
// It owns only that format; the core decides which events there are.
package cloudevent

import (
	"cmp"
	"encoding/json"
	"net/url"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Prefix is the prefix of event types as consumers see them.
const Prefix = "dev.perigee."

// New converts a journal event with the given id to a CloudEvent. Its source contains the cluster's name.
func New(cluster, id string, e *record.Event) api.Event {
	data := api.EventData{
		Job: e.Job, Task: e.Task, Run: e.Run, Deploy: e.Deploy, Attempt: e.Attempt, Agent: e.Agent, Host: e.Host,
		Ports: e.Ports, State: e.State, Reason: e.Reason, Message: e.Message, Actor: e.Actor, Object: e.Object,
		Resources: e.Resources.API(), Audit: convertAudit(e.Audit), Diagnosis: e.Diagnosis.API(),
		Until: record.OptionalTime(e.Until),
	}
	if strings.HasPrefix(e.Type, "task.") {
		if e.Run == "" {
			instance := e.Instance
			data.Instance = &instance
		}
		if e.Exited || e.Type == "task.finished" { // like record.Task.ExitStatus
			code := e.ExitCode
			data.ExitCode = &code
		}
	}
	return api.Event{
		SpecVersion: "1.0", ID: id, Source: Source(cluster), Type: Prefix + e.Type,
		Subject: cmp.Or(e.Job, e.Object, e.Agent), Time: time.UnixMilli(e.At).UTC(),
		ContentType: "application/json", Data: data,
	}
}

// ForReader is like New, for a reader who may see other jobs than the event's own. canSee receives the name of a job,
// an instance or a run.
func ForReader(canSee func(name string) bool, cluster, id string, e *record.Event) api.Event {
	out := New(cluster, id, e)
	if strings.HasPrefix(e.Type, "task.preempt") && len(e.About) > 0 {
		out.Data.Message = record.PreemptionMessage(e, canSee)
	}
	return out
}

// Source returns the source of a cluster's events. It is a URI reference, so special characters such as
// spaces are escaped.
func Source(cluster string) string { return "/perigee/" + url.PathEscape(cluster) }

func convertAudit(a *record.Audit) *api.Audit {
	if a == nil {
		return nil
	}
	return &api.Audit{
		Operation: a.Operation,
		Token:     a.Token,
		From:      a.From,
		Key:       a.Key,
		Team:      a.Team,
		Before:    rawJSON(a.Before),
		After:     rawJSON(a.After),
	}
}

// rawJSON returns valid JSON unchanged. It encodes anything else, such as data of another version, as a
// string, so that the event can still be sent.
func rawJSON(b []byte) json.RawMessage {
	if len(b) == 0 {
		return nil
	}
	if json.Valid(b) {
		return b
	}
	text, err := json.Marshal(string(b))
	if err != nil {
		panic(err) // every string can be encoded
	}
	return text
}
