package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/validation"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/tasks/taskexec"
	"github.com/perigee-sched/perigee/scheduler/tasks/tasklog"
	"github.com/perigee-sched/perigee/scheduler/verify/resolve"
)

// problem is an error response. It implements error, so that handlers can return it and huma writes it.
type problem struct {
	api.Problem
	header  http.Header
	omitted int // number of errors left out of Errors
}

func (p *problem) Error() string           { return p.Problem.Error() }
func (p *problem) GetStatus() int          { return p.Status }
func (p *problem) GetHeaders() http.Header { return p.header }
func (p *problem) ContentType(string) string {
	return "application/problem+json"
}

func newProblem(status int, format string, args ...any) *problem {
	return &problem{
		Problem: api.Problem{Title: http.StatusText(status), Status: status, Detail: fmt.Sprintf(format, args...)},
	}
}

// invalidRequestDetail is the detail of a problem that is described by its list of errors.
const invalidRequestDetail = "the request is not valid"

// invalidInput returns a 422 error for one value at a location such as "query.limit" or "path.task".
func invalidInput(location string, value any, format string, args ...any) *problem {
	p := newProblem(http.StatusUnprocessableEntity, invalidRequestDetail).withKind("invalid")
	p.Errors = []api.ProblemField{{Location: location, Message: fmt.Sprintf(format, args...), Value: value}}
	return p
}

func (p *problem) withKind(name string) *problem {
	p.Type = "urn:perigee:" + name
	return p
}

func (p *problem) retryAfter(seconds int) *problem {
	p.header = http.Header{"Retry-After": {strconv.Itoa(seconds)}}
	return p
}

// problemOf converts every error to a response with its status. Unknown errors are bugs in Perigee and
// become 500.
func problemOf(err error) *problem {
	var (
		existing  *problem
		rejected  *core.Error
		file      *tasklog.Error
		command   *taskexec.Error
		gone      *engine.GoneError
		tooBig    *engine.TooBigError
		failed    *engine.FailedError
		rejection *admit.Rejection
		lookup    *resolve.Error
		invalid   api.Invalid
	)
	switch {
	case errors.As(err, &existing):
		return existing
	case errors.As(err, &rejected):
		return coreProblem(rejected)
	case errors.As(err, &rejection):
		return coreProblem(core.ErrorOf(rejection))
	case errors.As(err, &lookup):
		return lookupProblem(lookup)
	case errors.As(err, &file):
		return fileProblem(file)
	case errors.As(err, &command):
		return commandProblem(command)
	case errors.As(err, &invalid):
		p := newProblem(http.StatusUnprocessableEntity, "the spec is not valid").withKind("invalid")
		p.Errors = inBody(invalid)
		return p
	case errors.As(err, &gone):
		p := newProblem(http.StatusGone, "%v", gone).withKind("gone")
		p.Errors = []api.ProblemField{{Location: "query.after", Message: "is too old", Value: gone.Oldest}}
		return p
	case errors.As(err, &tooBig):
		return newProblem(http.StatusUnprocessableEntity, "%v", tooBig).withKind("too-big")
	case errors.As(err, &failed):
		return newProblem(http.StatusInternalServerError, "%v", failed).withKind("failed")
	case errors.Is(err, engine.ErrUnknownOutcome):
		return unknownOutcome()
	case errors.Is(err, engine.ErrUnavailable):
		return newProblem(http.StatusServiceUnavailable, "%v", err).withKind("unavailable").retryAfter(1)
	case errors.Is(err, engine.ErrNoStandby):
		return newProblem(http.StatusConflict, "%v", err).withKind("conflict")
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return unknownOutcome()
	}
	return newProblem(http.StatusInternalServerError, "internal error of the scheduler: %v", err)
}

const outcomeUnknownType = "urn:perigee:outcome-unknown"

func unknownOutcome() *problem {
	return newProblem(http.StatusServiceUnavailable,
		"outcome unknown: the write may or may not happen. Retry with the same Idempotency-Key").
		withKind("outcome-unknown").retryAfter(1)
}

// coreProblems maps the errors of core to statuses.
var coreProblems = map[core.ErrorKind]struct {
	status int
	kind   string
}{
	core.NotFound:    {http.StatusNotFound, "not-found"},
	core.Conflict:    {http.StatusConflict, "conflict"},
	core.Invalid:     {http.StatusUnprocessableEntity, "invalid"},
	core.Stale:       {http.StatusPreconditionFailed, "stale"},
	core.Superseded:  {http.StatusPreconditionFailed, "superseded"},
	core.Quarantined: {http.StatusConflict, "quarantined"},
	core.Mismatch:    {http.StatusConflict, "idempotency-key-reused"},
}

func coreProblem(e *core.Error) *problem {
	mapping, ok := coreProblems[e.Kind]
	if !ok {
		return newProblem(http.StatusInternalServerError, "internal error of the scheduler: %v", e)
	}
	p := newProblem(mapping.status, "%s", e.Detail).withKind(mapping.kind)
	p.Errors = inBody(e.Fields)
	return p
}

func lookupProblem(e *resolve.Error) *problem {
	switch e.Kind {
	case resolve.RegistryUnavailable:
		return newProblem(http.StatusServiceUnavailable, "%s", e.Detail).withKind("registry").retryAfter(5)
	case resolve.Copying:
		p := newProblem(http.StatusServiceUnavailable, "%s", e.Detail).withKind("copying").retryAfter(1)
		p.Copying = e.Copies
		return p
	case resolve.MirrorFailed: // not a 503: clients would retry, see a new copy in progress, and never the failure
		return newProblem(http.StatusConflict, "%s", e.Detail).withKind("mirror")
	case resolve.SignaturesUnavailable:
		return newProblem(http.StatusServiceUnavailable, "%s", e.Detail).withKind("signature").retryAfter(5)
	case resolve.ArtifactGone: // below
	}
	p := newProblem(http.StatusConflict, "%s", e.Detail).withKind("artifact")
	p.Errors = e.Fields
	return p
}

// inBody prefixes locations with "body", unless they name the query, the path or a header.
func inBody(fields []api.ProblemField) []api.ProblemField {
	out := make([]api.ProblemField, len(fields))
	for i, f := range fields {
		head, _, _ := strings.Cut(f.Location, ".")
		switch {
		case head == "body" || head == "query" || head == "path" || head == "header":
		case f.Location == "":
			f.Location = "body"
		case strings.HasPrefix(f.Location, "["):
			f.Location = "body" + f.Location
		default:
			f.Location = "body." + f.Location
		}
		out[i] = f
	}
	return out
}

// jsonFormat encodes responses as JSON. It converts huma's own errors to the same format as ours.
var jsonFormat = huma.Format{Unmarshal: huma.DefaultJSONFormat.Unmarshal, Marshal: func(w io.Writer, v any) error {
	switch p := v.(type) {
	case *problem:
		v = p.truncated()
	case *huma.ErrorModel:
		if p.Status == http.StatusUnprocessableEntity {
			p.Type, p.Detail = "urn:perigee:invalid", invalidRequestDetail
		}
		if more := len(p.Errors) - strict.MaxProblems; more > 0 {
			p.Errors = append(p.Errors[:strict.MaxProblems:strict.MaxProblems],
				&huma.ErrorDetail{Message: strict.AndMore(more)})
		}
		for _, e := range p.Errors {
			f := truncateField(api.ProblemField{Location: e.Location, Message: rephraseHumaError(e), Value: e.Value})
			e.Location, e.Message, e.Value = f.Location, f.Message, f.Value
		}
	}
	return huma.DefaultJSONFormat.Marshal(w, v)
}}

// truncated returns a copy of the problem as it is sent: with a limited number of errors, and without long quotations
// from the request. The original stays unchanged, because several clients may receive it concurrently.
func (p *problem) truncated() *problem {
	short := *p
	listed := p.Errors[:min(len(p.Errors), strict.MaxProblems)]
	short.Detail, short.Errors = strict.ShortenMessage(p.Detail), slices.Clone(listed)
	for i := range short.Errors {
		short.Errors[i] = truncateField(short.Errors[i])
	}
	if more := p.omitted + len(p.Errors) - len(listed); more > 0 {
		section, _, _ := strings.Cut(listed[0].Location, ".") // of the request: body, query
		short.Errors = append(short.Errors, api.ProblemField{Location: section, Message: strict.AndMore(more)})
	}
	return &short
}

func truncateField(f api.ProblemField) api.ProblemField {
	f.Location, f.Message = strict.ShortenMessage(f.Location), strict.ShortenMessage(f.Message)
	if text, ok := f.Value.(string); ok {
		f.Value = strict.ShortenMessage(text)
	}
	return f
}

// write sends the problem as a response where huma does not do it.
func (p *problem) write(w http.ResponseWriter) {
	p = p.truncated()
	body, err := json.Marshal(p)
	if err != nil { // a value that JSON cannot represent
		p.Errors = nil
		body, _ = json.Marshal(p)
	}
	maps.Copy(w.Header(), p.header)
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(p.Status)
	w.Write(append(body, '\n')) // ignore clients that are gone
}

// fileProblems maps the errors of package tasklog to statuses, and to the seconds after which another attempt
// may succeed.
var fileProblems = map[tasklog.ErrorKind]struct {
	status int
	kind   string
	retry  int
}{
	tasklog.NotFound:       {http.StatusNotFound, "not-found", 0},
	tasklog.NotPlaced:      {http.StatusConflict, "not-placed", 0},
	tasklog.InvalidPath:    {http.StatusBadRequest, "invalid", 0},
	tasklog.OutsideSandbox: {http.StatusForbidden, "outside", 0},
	tasklog.InvalidCursor:  {http.StatusUnprocessableEntity, "invalid", 0},
	tasklog.Rotating:       {http.StatusServiceUnavailable, "agent", 1},
	tasklog.BadAgent:       {http.StatusBadGateway, "agent", 0},
	tasklog.Unreachable:    {http.StatusBadGateway, "agent", 5},
	tasklog.NoExecutor:     {http.StatusBadGateway, "agent", 5},
	tasklog.Timeout:        {http.StatusGatewayTimeout, "agent", 5},
}

func fileProblem(e *tasklog.Error) *problem {
	mapping, ok := fileProblems[e.Kind]
	if !ok {
		return newProblem(http.StatusInternalServerError, "internal error of the scheduler: %v", e)
	}
	p := newProblem(mapping.status, "%s", e.Detail).withKind(mapping.kind)
	p.Errors = e.Fields
	if mapping.retry > 0 {
		p.retryAfter(mapping.retry)
	}
	return p
}

// commandProblems maps the errors of package taskexec to statuses.
var commandProblems = map[taskexec.ErrorKind]struct {
	status int
	kind   string
}{
	taskexec.NotRunning:  {http.StatusConflict, "conflict"},
	taskexec.NotAllowed:  {http.StatusBadGateway, "agent"},
	taskexec.Disabled:    {http.StatusBadGateway, "agent"},
	taskexec.NotStarted:  {http.StatusConflict, "not-started"},
	taskexec.BadAgent:    {http.StatusBadGateway, "agent"},
	taskexec.Unreachable: {http.StatusBadGateway, "agent"},
	taskexec.Timeout:     {http.StatusGatewayTimeout, "agent"},
}

func commandProblem(e *taskexec.Error) *problem {
	mapping := commandProblems[e.Kind]
	return newProblem(mapping.status, "%s", e.Detail).withKind(mapping.kind)
}

// errNoRoute returns the error for a route that does not exist.
func errNoRoute(u *url.URL) *problem {
	return newProblem(http.StatusNotFound, "there is no route %s: see /openapi.json", u.Path).withKind("no-route")
}

// historyProblem converts an error from history to a problem.
func historyProblem(err error) error {
	var invalid api.Invalid
	switch {
	case errors.As(err, &invalid):
		p := newProblem(http.StatusUnprocessableEntity, invalidRequestDetail).withKind("invalid")
		p.Errors = invalid
		return p
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return newProblem(http.StatusServiceUnavailable, "the history was not read in time").
			withKind("history-unavailable").retryAfter(5)
	}
	return newProblem(http.StatusServiceUnavailable, "%v", err).withKind("history-unavailable").retryAfter(5)
}

// rephraseHumaError rephrases huma's error about a parameter in the style of Perigee's own: the given value, the
// expected one, and a suggestion.
func rephraseHumaError(e *huma.ErrorDetail) string {
	text := strict.Shorten(fmt.Sprint(e.Value))
	// rest returns the remainder of the message after the constant prefix of a huma format.
	rest := func(format string) (string, bool) {
		prefix, _, _ := strings.Cut(format, "%")
		return strings.CutPrefix(e.Message, prefix)
	}
	if minimum, ok := rest(validation.MsgExpectedMinimumNumber); ok {
		return fmt.Sprintf("is %s: it must be at least %s", text, minimum)
	}
	if maximum, ok := rest(validation.MsgExpectedMaximumNumber); ok {
		return fmt.Sprintf("is %s: it must be at most %s", text, maximum)
	}
	if maximum, ok := rest(validation.MsgExpectedMaxLength); ok {
		return fmt.Sprintf("is too long: at most %s characters are allowed", maximum)
	}
	if choices, ok := rest(validation.MsgExpectedOneOf); ok {
		choices = strings.TrimSuffix(choices, `"`)
		message := fmt.Sprintf("%q is not known: it must be one of %s", text, choices)
		if near := strict.Nearest(text, strings.Split(choices, ", ")); near != "" {
			message += fmt.Sprintf("; did you mean %q?", near)
		}
		return message
	}
	switch e.Message {
	case "invalid integer":
		return fmt.Sprintf("wants a whole number, not %q", text)
	case "invalid boolean":
		return fmt.Sprintf("wants true or false, not %q", text)
	}
	return e.Message
}
