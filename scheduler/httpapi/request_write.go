package httpapi

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Maximum sizes of bodies, in bytes. The canonical form of a spec has at most 128 KiB; the body may be
// indented.
const (
	maxSpecBody   = 256 << 10
	maxDeployBody = maxSpecBody + maxNotesBody
	maxNotesBody  = 128 << 10
	maxRunsBody   = 8 << 20
	maxGroupBody  = maxRunsBody
	maxSmallBody  = 4 << 10

	// largeBodyThreshold is the size up to which any number of bodies is handled concurrently. Larger ones take up to
	// 30 times their size in memory while they are read, so their total size is limited to the largest allowed body.
	largeBodyThreshold = maxDeployBody
)

// maxText bounds a key, an actor or a group, in bytes.
const maxText = 255

// writeRequest holds the author, idempotency key and body of a write.
type writeRequest struct {
	body     []byte
	key      string
	keyOwner string // owner of the key
	digest   string
	actor    string
	by       core.By
}

type writeRequestKey struct{}

// writeRequestOf returns the write that ctx belongs to.
func writeRequestOf(ctx context.Context) *writeRequest {
	return ctx.Value(writeRequestKey{}).(*writeRequest)
}

// checkNoBody rejects a body that an operation would ignore, since the caller would expect it to have an
// effect.
func checkNoBody(text []byte, op *huma.Operation) error {
	if len(bytes.TrimSpace(text)) == 0 {
		return nil
	}
	tree, err := strict.ParseJSON(text)
	if err != nil || tree.Kind != strict.Map && tree.Kind != strict.Null {
		return invalidInput("body", nil, "is not allowed: this route takes its parameters in the URL")
	}
	var r bodyValidator
	for _, f := range tree.Fields {
		message := "is unknown: this takes no body"
		if slices.ContainsFunc(op.Parameters, func(p *huma.Param) bool { return p.In == "query" && p.Name == f.Name }) {
			message = "is part of the URL here: ?" + f.Name + "=…"
		}
		r.addField("", api.ProblemField{Location: strict.Shorten(f.Name), Message: message})
	}
	return r.err()
}

// parseWriteRequest validates the headers of a write, reads its body, and computes its digest for idempotency.
func parseWriteRequest(w http.ResponseWriter, r *http.Request, maxBody int64, operation string) (*writeRequest, error) {
	c, claimedActor := callerOf(r.Context()), r.Header.Get(api.HeaderActor)
	in := &writeRequest{key: r.Header.Get(api.HeaderIdempotencyKey), keyOwner: c.scope(), actor: c.actor(claimedActor),
		by: core.By{Operation: operation, Token: c.ID, From: c.from}}
	if err := checkPlainText("header."+api.HeaderIdempotencyKey, in.key); err != nil {
		return nil, err
	}
	if err := checkPlainText("header."+api.HeaderActor, claimedActor); err != nil {
		return nil, err
	}
	var err error
	in.body, err = readBody(w, r, maxBody)
	if err != nil {
		return nil, err
	}
	if err := checkContentType(r); len(in.body) > 0 && err != nil {
		return nil, err
	}
	sum := sha256.New()
	fmt.Fprintf(sum, "%s %s?%s\n", r.Method, r.URL.EscapedPath(), r.URL.RawQuery)
	sum.Write(withoutBasedOn(in.body))
	in.digest = hex.EncodeToString(sum.Sum(nil))
	return in, nil
}

// withoutBasedOn returns a body without that field. Like If-Match, it does not identify a request: a command that is
// repeated with its key has read a newer revision.
func withoutBasedOn(body []byte) []byte {
	const field = "based_on"
	if !bytes.Contains(body, []byte(field)) {
		return body
	}
	d := json.NewDecoder(bytes.NewReader(body))
	if open, _ := d.Token(); open != json.Delim('{') {
		return body
	}
	for d.More() {
		start := d.InputOffset()
		name, err := d.Token()
		if err != nil || d.Decode(new(json.RawMessage)) != nil {
			break
		}
		if name == field {
			return slices.Concat(body[:start], body[d.InputOffset():])
		}
	}
	return body
}

// checkContentType requires that a body is sent as JSON. It also accepts the default type of curl -d, since
// cross-origin requests were already rejected.
func checkContentType(r *http.Request) error {
	given := r.Header.Get("Content-Type")
	if given == "" {
		return nil
	}
	switch t, _, err := mime.ParseMediaType(given); {
	case err == nil && (t == "application/json" || t == "application/x-www-form-urlencoded"):
		return nil
	}
	return newProblem(http.StatusUnsupportedMediaType, "Content-Type is %q: send application/json", given)
}

// checkPlainText checks that a value is short and printable, so that it can be stored and displayed.
func checkPlainText(location, s string) error {
	if len(s) > maxText {
		return invalidInput(location, nil, "is %d bytes long: at most %d are allowed", len(s), maxText)
	}
	if !utf8.ValidString(s) {
		return invalidInput(location, nil, "is not valid UTF-8")
	}
	for _, c := range s {
		if !unicode.IsPrint(c) {
			return invalidInput(location, nil, "has the character %U, which cannot be printed", c)
		}
	}
	return nil
}

func readBody(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, error) {
	if r.Body == nil || r.Body == http.NoBody {
		return nil, nil
	}
	if r.ContentLength > limit {
		return nil, newProblem(http.StatusRequestEntityTooLarge,
			"the body of %d bytes is longer than the %d bytes that are allowed here", r.ContentLength, limit)
	}
	// Reset the deadline: if it passed while the handler waits, it would cancel the request.
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(bodyTimeout)) // recorders in tests have no deadlines
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	_ = control.SetReadDeadline(time.Time{})
	var (
		tooLong *http.MaxBytesError
		network net.Error
	)
	switch {
	case errors.As(err, &tooLong):
		return nil, newProblem(http.StatusRequestEntityTooLarge,
			"the body is longer than the %d bytes that are allowed here", limit)
	case errors.As(err, &network) && network.Timeout():
		return nil, newProblem(http.StatusRequestTimeout, "the body did not arrive within %s", bodyTimeout)
	case err != nil:
		return nil, newProblem(http.StatusBadRequest, "the body cannot be read: %v", err)
	}
	return body, nil
}

// Match holds the precondition of changes to a job or webhook.
type Match struct {
	IfMatch string `header:"If-Match" example:"\"12\"" doc:"Write only if the job still has this revision: an ETag from an earlier response"`

	revision *uint64 // in IfMatch, or nil if it is ""
}

// Resolve implements huma.Resolver.
func (m *Match) Resolve(huma.Context) []error {
	if m.IfMatch == "" {
		return nil
	}
	n, err := strconv.ParseUint(strings.Trim(strings.TrimSpace(m.IfMatch), `"`), 10, 64)
	if err != nil {
		return []error{&huma.ErrorDetail{Location: "header.If-Match", Value: m.IfMatch,
			Message: `is not a revision: send one ETag unchanged, for example "12"`}}
	}
	m.revision = &n
	return nil
}

// JobChange holds the parameters of changes to a job.
type JobChange struct {
	JobPath
	Match
}

// isRetry reports whether core has a stored response for the request, which then needs no lookups.
func isRetry(ctx context.Context, v *engine.View) bool {
	in, isWrite := ctx.Value(writeRequestKey{}).(*writeRequest)
	return isWrite && in.key != "" && v.StoredReply(record.ScopedKey(in.keyOwner, in.key)) != nil
}
