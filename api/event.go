package api

import (
	"encoding/json"
	"time"
)

// Event is a change, as a CloudEvent 1.0. Streams continue after the ID of an event.
type Event struct {
	SpecVersion string `json:"specversion"` // version of CloudEvents: 1.0
	// ID of the event. It consists of the journal's incarnation, the index of the entry, and a number in the entry.
	ID     string `json:"id"`
	Source string `json:"source"` // cluster that the event comes from: /perigee/NAME
	Type   string `json:"type"`   // type of the event: dev.perigee.task.running, …
	// Job that the event is about; without one, the ID of the agent, deploy group, webhook,
	// token or scheduler.
	Subject     string    `json:"subject,omitempty"`
	Time        time.Time `json:"time"`            // when the event happened
	ContentType string    `json:"datacontenttype"` // media type of `data`: application/json
	Data        EventData `json:"data"`            // what happened
}

// EventData is the payload of an event. Fields that do not apply are absent.
type EventData struct {
	Job  string `json:"job,omitempty"`  // job that the event is about, as team/stage/name
	Task string `json:"task,omitempty"` // ID of the task that the event is about
	Run  string `json:"run,omitempty"`  // ID of the run that the event is about
	// Number of the deploy that the event is about, or that the task belongs to.
	Deploy   uint32   `json:"deploy,omitempty"`
	Instance *uint32  `json:"instance,omitempty"` // number of the service's instance, from 0
	Attempt  uint32   `json:"attempt,omitempty"`  // number of the attempt at the same instance or run, from 1
	Agent    string   `json:"agent,omitempty"`    // Mesos's ID of the agent
	Host     string   `json:"host,omitempty"`     // host name of the agent
	Ports    []uint32 `json:"ports,omitempty"`    // ports of the task on the host, in the order of the spec
	State    string   `json:"state,omitempty"`    // new state of the event's subject
	// Machine-readable cause of the event; for tasks, Mesos's reason.
	Reason   string `json:"reason,omitempty"`
	Message  string `json:"message,omitempty"`   // details of the event, for people
	Actor    string `json:"actor,omitempty"`     // who caused the event; absent when nobody did
	ExitCode *int32 `json:"exit_code,omitempty"` // exit code of the task's main process, once it has ended
	// Root cause, consequence and next step, in events about a failed deploy or run, a failing job, or a problem.
	Diagnosis Diagnosis `json:"diagnosis,omitzero"`
	// When a temporary scale, pause or skip of health checks ends.
	Until *time.Time `json:"until,omitempty"`
	// Resources that the run was started with, in place of its job's.
	Resources *RunResources `json:"resources,omitempty"`
	// ID of the deploy group, webhook, token or scheduler that the event is about.
	Object string `json:"object,omitempty"`
	Audit  *Audit `json:"audit,omitempty"` // details of the write, in events of the audit log
}

// Audit is who made a write, how, and what it changed.
type Audit struct {
	Operation string `json:"operation"` // operation of this API: put-job, scale-job, …
	// ID of the token, or issuer and subject of an OpenID Connect token; absent when no
	// token was needed.
	Token string `json:"token,omitempty"`
	From  string `json:"from,omitempty"` // address of the client
	Key   string `json:"key,omitempty"`  // Idempotency-Key of the request
	// Team that owns what was changed, when that is not a job; * for all teams.
	Team   string          `json:"team,omitempty"`
	Before json.RawMessage `json:"before,omitempty"` // state before the write; absent when something was created
	After  json.RawMessage `json:"after,omitempty"`  // state after the write; absent when something was removed
}
