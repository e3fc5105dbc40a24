package api

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api/strict"
)

// AllTeams is the team of a webhook that gets the events of all teams, and those that belong to no team.
const AllTeams = "*"

// WebhookRequest is a request to create or change a webhook.
type WebhookRequest struct {
	// Team that owns the webhook and whose events it gets; * for all teams. By default the
	// team that `job` names. It cannot be changed later.
	Team string `json:"team,omitempty"`
	// Pattern of jobs whose events are sent: web/prod/*. All jobs of the team by default.
	Job string `json:"job,omitempty"`
	// Patterns of event types to send: task.*, deploy.failed. All by default.
	Types []string `json:"types,omitempty"`
	// URL that events are POSTed to, http or https; with the format email, the recipients:
	// mailto:shop@example.com,oncall@example.com.
	URL string `json:"url"`
	// Payload format: slack, teams or email for messages to people; each event as a CloudEvent by default. It cannot be
	// changed later.
	Format      string `json:"format,omitempty" enum:"slack,teams,email"`
	Description string `json:"description,omitempty"` // what the webhook is for, for people
	// Secret to sign deliveries with: whsec_ and the base64 of 24 to 64 bytes. By default a
	// new one is made. Only when a webhook is created, and only for CloudEvents.
	Secret string `json:"secret,omitempty"`
}

// The states of a webhook.
const (
	WebhookActive   = "active"   // events are delivered as they come
	WebhookFailing  = "failing"  // the last delivery failed; it is retried
	WebhookDisabled = "disabled" // nothing is delivered
)

// Webhook is a subscription to events.
type Webhook struct {
	ID       string `json:"id"`       // ID of the webhook
	Revision uint64 `json:"revision"` // revision for If-Match
	Team     string `json:"team"`     // team that owns the webhook; * for all teams
	// Pattern of jobs whose events are sent; absent for all jobs of the team.
	Job   string   `json:"job,omitempty"`
	Types []string `json:"types,omitempty"` // patterns of event types that are sent; absent for all
	// URL that events are POSTed to, or recipients of mail. For a chat service, only the host is shown: anyone with the
	// full URL can post there.
	URL         string `json:"url"`
	Format      string `json:"format,omitempty"`      // payload format: slack, teams or email; absent for CloudEvents
	Description string `json:"description,omitempty"` // what the webhook is for, for people
	// Whether events are delivered. A failing webhook is retried.
	State  string     `json:"state"`
	Reason string     `json:"reason,omitempty"` // why the webhook is failing or disabled
	Since  *time.Time `json:"since,omitempty"`  // since when the webhook has been failing or disabled
	// When the next delivery is tried, while the webhook is failing.
	RetryAt *time.Time `json:"retry_at,omitempty"`
	// Secrets that sign deliveries, newest first, without their text.
	Secrets []WebhookSecret `json:"secrets"`
	// How many events could not be delivered and are kept as dead letters.
	DeadLetters int `json:"dead_letters"`
	// How many dead letters were dropped because there were too many.
	DeadLettersDropped uint64    `json:"dead_letters_dropped,omitempty"`
	CreatedAt          time.Time `json:"created_at"` // when the webhook was created
	CreatedBy          string    `json:"created_by"` // who created the webhook
	UpdatedAt          time.Time `json:"updated_at"` // when the webhook was last changed
	UpdatedBy          string    `json:"updated_by"` // who last changed the webhook
	// Operations that the caller may perform on the webhook now; only when a single webhook is read.
	Actions Actions `json:"actions,omitempty"`
}

// WebhookSecret is a secret without its text.
type WebhookSecret struct {
	CreatedAt time.Time  `json:"created_at"`           // when the secret was created
	ExpiresAt *time.Time `json:"expires_at,omitempty"` // when a secret that was replaced stops signing deliveries
}

// WrittenWebhook is the response to a write of a webhook: the webhook afterwards.
type WrittenWebhook struct {
	Webhook
	Changed bool `json:"changed"`           // true when the write changed anything
	Created bool `json:"created,omitempty"` // true when the webhook is new
	// Text of the newest secret, only in the response to the request that created it.
	Secret   string   `json:"secret,omitempty"`
	Warnings []string `json:"warnings,omitempty"` // settings that were accepted but may be mistakes
}

// RotateSecretRequest is a request for a new secret.
type RotateSecretRequest struct {
	Secret string `json:"secret,omitempty"` // secret to use; by default a new one is made
	// How long the old secrets keep signing deliveries too, so that the consumer can switch;
	// 24h by default, at most 30 days.
	Keep *Duration `json:"keep,omitempty"`
}

// Validity of a secret after it was replaced.
const (
	DefaultSecretKeep = Duration(24 * time.Hour)
	MaxSecretKeep     = Duration(30 * 24 * time.Hour)
)

// EnableWebhookRequest is a request to enable a disabled webhook.
type EnableWebhookRequest struct {
	// Deliver the events that were waiting and those since the webhook was disabled, as far as they are retained. It is
	// true by default; false skips them.
	Replay *bool `json:"replay,omitempty"`
}

// WebhookTest is the result of a test event.
type WebhookTest struct {
	Event     string   `json:"event"`            // ID of the test event
	Delivered bool     `json:"delivered"`        // true when the consumer accepted the event
	Status    int      `json:"status,omitempty"` // HTTP or SMTP status of the response; absent without one
	Body      string   `json:"body,omitempty"`   // beginning of the consumer's response
	Error     string   `json:"error,omitempty"`  // why the event was not delivered, or not to all recipients of mail
	Took      Duration `json:"took"`             // how long the delivery took
}

// WebhookDeliveries is the progress of a webhook's deliveries. Counts begin when the
// webhook is created; a change of leader may lose those of the last minute.
type WebhookDeliveries struct {
	Webhook string `json:"webhook"` // ID of the webhook
	State   string `json:"state"`   // whether events are delivered
	// ID of the last event up to which all were delivered or count as `waiting`.
	Through string `json:"through"`
	Newest  string `json:"newest"` // ID of the newest event in the cluster
	// Where events are read from while the webhook catches up; absent when it keeps up.
	Reading string `json:"reading,omitempty"`
	// why events cannot be read while the webhook catches up
	NotRead      string     `json:"not_read,omitempty"`
	Waiting      int        `json:"waiting"`                 // how many events wait to be delivered
	UnderWay     int        `json:"under_way"`               // how many events are being delivered now
	Oldest       *time.Time `json:"oldest,omitempty"`        // time of the oldest event that waits
	FailingSince *time.Time `json:"failing_since,omitempty"` // since when deliveries have been failing
	// when the next delivery is tried, while they are failing
	RetryAt   *time.Time `json:"retry_at,omitempty"`
	Held      []HeldJob  `json:"held,omitempty"` // jobs whose events wait behind one that failed
	Delivered uint64     `json:"delivered"`      // how many events were delivered
	Failed    uint64     `json:"failed"`         // how many attempts failed
	// how many events were lost because they were no longer retained
	Untold uint64 `json:"untold,omitempty"`
	// where events were lost because they were no longer retained, or the state was restored
	Gaps        []WebhookGap `json:"gaps,omitempty"`
	DeliveredAt *time.Time   `json:"delivered_at,omitempty"` // when the last event was delivered
	// latest attempts of the current leader, newest first
	Attempts []WebhookAttempt `json:"attempts"`
}

// HeldJob is a job whose events wait for one that failed.
type HeldJob struct {
	// Job whose events wait, as team/stage/name; empty for events that are about no job.
	Job      string    `json:"job"`
	Event    string    `json:"event"`    // ID of the event that could not be delivered yet
	Waiting  int       `json:"waiting"`  // how many events wait behind it
	Attempts int       `json:"attempts"` // how often delivery of that event was tried
	Since    time.Time `json:"since"`    // when delivery of that event first failed
	RetryAt  time.Time `json:"retry_at"` // when delivery of that event is retried
	Error    string    `json:"error"`    // error of the last attempt
}

// WebhookGap is a range of events that were no longer retained, or that a restore may have discarded.
type WebhookGap struct {
	After   string    `json:"after"`   // ID of the last event before the gap
	Through string    `json:"through"` // ID of the last lost event
	At      time.Time `json:"at"`      // when the gap was noticed
}

// WebhookAttempt is one delivery attempt.
type WebhookAttempt struct {
	At        time.Time `json:"at"`               // when the attempt began
	Event     string    `json:"event"`            // ID of the event
	Type      string    `json:"type"`             // type of the event
	Job       string    `json:"job,omitempty"`    // job that the event is about
	Attempt   int       `json:"attempt"`          // number of the attempt at this event, from 1
	Delivered bool      `json:"delivered"`        // true when the consumer accepted the event
	Status    int       `json:"status,omitempty"` // HTTP or SMTP status of the response; absent without one
	Error     string    `json:"error,omitempty"`  // why the event was not delivered, or not to all recipients of mail
	Took      Duration  `json:"took"`             // how long the attempt took
}

// DeadLetter is an event that could not be delivered.
type DeadLetter struct {
	Event        string     `json:"event"`                  // ID of the event
	Type         string     `json:"type"`                   // type of the event
	Job          string     `json:"job,omitempty"`          // job that the event is about
	Time         time.Time  `json:"time"`                   // when the event happened
	Attempts     int        `json:"attempts"`               // how often delivery was tried
	FirstAt      time.Time  `json:"first_at"`               // when delivery was first tried
	LastAt       time.Time  `json:"last_at"`                // when delivery was last tried
	Error        string     `json:"error"`                  // error of the last attempt
	Redelivering *time.Time `json:"redelivering,omitempty"` // since when the event has been waiting for redelivery
}

// DeadLettersRequest is a selection of dead letters.
type DeadLettersRequest struct {
	Events []string `json:"events,omitempty"` // IDs of the events; all dead letters by default
}

// WrittenDeadLetters is the response to a write of dead letters.
type WrittenDeadLetters struct {
	Webhook string `json:"webhook"` // ID of the webhook
	Changed bool   `json:"changed"` // true when the write changed anything
	// How many dead letters will be redelivered, or were dropped.
	Count int `json:"count"`
}

// Limits for webhooks. Those for text are in bytes.
const (
	MaxWebhookURL         = 2048
	MaxWebhookDescription = 1024
	MaxWebhookTypes       = 50
	MaxEventType          = 64
	// MaxEventsNamed is the maximum number of dead letters in one request.
	MaxEventsNamed = 1000
)

// EventPrefix is the prefix of all event types. Patterns may leave it out.
const EventPrefix = "dev.perigee."

// Normalize completes and cleans up a request. It takes the team from the job pattern, removes the prefix
// from event types, splits types at commas, and escapes the URL.
func (r *WebhookRequest) Normalize() {
	r.URL = EscapeQuery(r.URL)
	types := r.Types[:0:0]
	for _, t := range r.Types {
		patterns := strict.Split(t)
		if len(patterns) == 0 {
			patterns = []string{""} // rejected by Validate
		}
		for _, pattern := range patterns {
			types = append(types, strings.TrimPrefix(pattern, EventPrefix))
		}
	}
	r.Types = types
	if team := JobKey(r.Job).Team(); r.Team == "" && isJobPart(team) {
		r.Team = team
	}
}

// Validate returns an Invalid that lists all problems of a normalized request, or nil.
func (r *WebhookRequest) Validate() error {
	var p problems
	if r.Team != AllTeams && !isJobPart(r.Team) {
		if r.Team == "" {
			p.add("team", nil, "is missing: name the team whose events to send, or %s for all", AllTeams)
		} else {
			p.add("team", r.Team,
				"%q is not a team: it must be 1 to 63 lower-case letters, digits and inner hyphens, or %s for all",
				strict.Shorten(r.Team), AllTeams)
		}
	}
	p.checkWebhookJob(r)
	p.checkEventTypes(r.Types)
	p.checkTarget(r)
	p.checkText("description", r.Description, MaxWebhookDescription)
	switch {
	case r.Secret == "":
	case r.Format != "":
		p.add("secret", nil, "signs CloudEvents only: leave it out")
	default:
		if _, err := WebhookKey(r.Secret); err != nil {
			p.add("secret", nil, "%v", err)
		}
	}
	if len(p) > 0 {
		return Invalid(p)
	}
	return nil
}

// checkWebhookJob requires a pattern that can match a job of the team.
func (p *problems) checkWebhookJob(r *WebhookRequest) {
	if r.Job == "" {
		return
	}
	if !p.checkPattern("job", r.Job, 3*64) {
		return
	}
	team := JobKey(r.Job).Team()
	switch err := CheckJobPattern(r.Job); {
	case err != nil:
		p.add("job", r.Job, "%v", err)
	case r.Team != AllTeams && team != "*" && team != r.Team:
		p.add("job", r.Job, "%q is not of the team %s: begin it with %s/", strict.Shorten(r.Job), r.Team, r.Team)
	}
}

func (p *problems) checkPattern(at, text string, limit int) bool {
	if !p.checkRequired(at, text, limit) {
		return false
	}
	if _, err := path.Match(text, ""); err != nil {
		p.add(at, text, "is not a pattern: * stands for any part of a name, ? for one character, [ab] for one of these")
		return false
	}
	return true
}

func (p *problems) checkEventTypes(types []string) {
	seen := map[string]bool{}
	for i, t := range types[:p.checkCount("types", len(types), MaxWebhookTypes)] {
		at := strict.Index("types", i)
		if !p.checkPattern(at, t, MaxEventType) {
			continue
		}
		if err := CheckEventPattern(t); err != nil {
			p.add(at, t, "%v", err)
		} else if seen[t] {
			p.add(at, t, "%q is given twice", strict.Shorten(t))
		}
		seen[t] = true
	}
}

// checkWebhookURL requires an http or https URL without credentials, since the URL is shown to users.
func (p *problems) checkWebhookURL(text string) {
	const hint = "write it as https://consumer.example.com/perigee"
	if !p.checkRequired("url", text, MaxWebhookURL) {
		return
	}
	u, err := url.Parse(text)
	if err != nil {
		if urlErr, ok := errors.AsType[*url.Error](err); ok {
			err = urlErr.Err
		}
		p.add("url", text, "is not a URL (%v): %s", err, hint)
		return
	}
	port, portErr := strconv.ParseUint(u.Port(), 10, 16)
	switch {
	case u.Scheme != "http" && u.Scheme != "https":
		p.add("url", text, "is not a URL of http or https: %s", hint)
	case u.Hostname() == "" || u.Opaque != "":
		p.add("url", text, "names no host: %s", hint)
	case u.Port() != "" && (portErr != nil || port == 0):
		p.add("url", text, "has an invalid port: it must be from 1 to 65535")
	}
	if u.User != nil {
		p.add("url", nil, "has a user or password in it, which everyone would see who may read the webhook: "+
			"leave it out, and verify the signature of deliveries instead")
	}
	if u.Fragment != "" {
		p.add("url", text, "has a fragment (#%s), which is not sent: leave it out", u.Fragment)
	}
}

// webhookSecretPrefix starts the text of a secret, as Standard Webhooks specifies.
const webhookSecretPrefix = "whsec_"

// Length of a secret's key, in bytes.
const (
	MinWebhookKey = 24
	MaxWebhookKey = 64
)

// WebhookKey returns the key that a secret encodes.
func WebhookKey(secret string) ([]byte, error) {
	text, ok := strings.CutPrefix(secret, webhookSecretPrefix)
	key, err := base64.StdEncoding.DecodeString(text)
	if !ok || err != nil || len(key) < MinWebhookKey || len(key) > MaxWebhookKey {
		return nil, fmt.Errorf("is not a secret: it is %s and the base64 of %d to %d random bytes",
			webhookSecretPrefix, MinWebhookKey, MaxWebhookKey)
	}
	return key, nil
}

// WebhookSecretOf returns the secret that encodes a key.
func WebhookSecretOf(key []byte) string {
	return webhookSecretPrefix + base64.StdEncoding.EncodeToString(key)
}
