package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// ProblemNoRoute is the type of a Problem about a path or method that the API does not have.
const ProblemNoRoute = "urn:perigee:no-route"

// ProblemKeyReused is the type of a Problem about an idempotency key that another request has used.
const ProblemKeyReused = "urn:perigee:idempotency-key-reused"

// ProblemHistoryUnavailable is the type of a Problem about a history that cannot be read now.
const ProblemHistoryUnavailable = "urn:perigee:history-unavailable"

// ProblemNoHistory is the type of a Problem about a scheduler that keeps no history.
const ProblemNoHistory = "urn:perigee:no-history"

// Problem is an error, as RFC 9457 problem details.
type Problem struct {
	// Machine-readable kind of the problem: urn:perigee: and a word; absent when the status is sufficient.
	Type   string         `json:"type,omitempty"`
	Title  string         `json:"title"`            // the status in words
	Status int            `json:"status"`           // HTTP status of the response
	Detail string         `json:"detail,omitempty"` // explanation of the problem, for people
	Errors []ProblemField `json:"errors,omitempty"` // all validation errors in the input
	Deploy *Deploy        `json:"deploy,omitempty"` // deploy in progress that the request conflicts with
	// Images that are still being copied into the mirror; repeat the request until there are none.
	Copying []CopyProgress `json:"copying,omitempty"`
	// Versions of the client and the scheduler, if they differ and the request has an unknown route or field.
	Versions *Versions `json:"versions,omitempty"`
}

// ProblemField is one validation error in the input.
type ProblemField struct {
	Location string `json:"location,omitempty"` // path of the invalid value: body.health.http.port
	Message  string `json:"message"`            // why the value is invalid, and what is allowed
	Value    any    `json:"value,omitempty"`    // the value that was given
	Unknown  bool   `json:"unknown,omitempty"`  // true when the scheduler knows no field or parameter of this name
}

func (p *Problem) Error() string {
	s := p.Title
	if p.Detail != "" {
		s = p.Detail
	}
	for _, e := range p.Errors {
		if e.Message != "" && strings.HasSuffix(p.Detail, e.Message) {
			continue // already in Detail
		}
		s += "\n  "
		if e.Location != "" {
			s += e.Location + ": "
		}
		s += e.Message
	}
	return s
}

// Versions are the versions of both sides of a request.
type Versions struct {
	Client    string `json:"client"`    // version of the program that sent the request
	Scheduler string `json:"scheduler"` // version of the scheduler that rejected it
}

// IsAboutUnknownName reports whether the scheduler does not know the request's route, or one of its fields.
func (p *Problem) IsAboutUnknownName() bool {
	return p.Type == ProblemNoRoute || slices.ContainsFunc(p.Errors, func(f ProblemField) bool { return f.Unknown })
}

// NameVersions adds both versions to the problem if they differ, unless it already has them.
func (p *Problem) NameVersions(v Versions) {
	if p.Versions != nil || v.Client == v.Scheduler || v.Client == "" || v.Scheduler == "" {
		return
	}
	p.Versions = &v
	p.Detail = fmt.Sprintf("%s (this client has version %s, and the scheduler %s: use the same version for both)",
		cmp.Or(p.Detail, p.Title), v.Client, v.Scheduler)
}
