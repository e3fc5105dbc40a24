package ui

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// This file makes a form take effect once, however often it is sent. The API executes each idempotency key once, on any
// scheduler. But a repetition would find its own change in the basis, some operations take no key, and only the first
// response has a new token. So a scheduler also remembers the forms that it has accepted, and repeats their results.

// submission is a form that is current and confirmed.
type submission struct {
	url.Values
	subject subject
	key     string
}

// options returns the options for the write of an action.
func (s submission) options() client.WriteOptions { return client.WriteOptions{IdempotencyKey: s.key} }

// optionsFor returns the options for one of several writes of an action.
func (s submission) optionsFor(object string) client.WriteOptions {
	return client.WriteOptions{IdempotencyKey: s.key + "." + digestOf(object)}
}

var errSentBefore = errors.New("this form was already sent with other values, and that has taken effect. " +
	"Nothing more was done. Check the result before you confirm again")

// keyAfter returns the key with which a form goes on after an error. The API refuses some keys for good.
func keyAfter(err error, key string) string {
	p, ok := errors.AsType[*api.Problem](err)
	if ok && (p.Type == api.ProblemKeyReused || p.Type == api.ProblemSuperseded) {
		return rand.Text()
	}
	return key
}

// acceptance is the response to a form that has taken effect.
type acceptance struct {
	note note
	next string // path of the next page
}

const (
	// acceptanceTTL is how long the result of a form is repeated.
	acceptanceTTL = 10 * time.Minute
	// maxAcceptances limits the results in memory. Beyond it, only the API recognizes a repetition.
	maxAcceptances = 10_000
	// submitTimeout limits an action, which continues if the browser stops waiting.
	submitTimeout = 5 * time.Minute
)

// submissionLog has the forms that are being processed, or were accepted recently.
type submissionLog struct {
	mu    sync.Mutex
	byKey map[string]*loggedSubmission
}

type loggedSubmission struct {
	at       time.Time
	done     chan struct{}
	accepted *acceptance // may be read once done is closed
}

// once calls submit, unless the visitor's form with this key and the same values was accepted before. It waits for a
// submission that is still being processed.
func (l *submissionLog) once(v *visit, key string, submit func(*visit) (*acceptance, error)) (*acceptance, error) {
	values := maps.Clone(v.r.PostForm)
	values.Del(basisField)
	id := digestOf(v.key, key, v.r.URL.RequestURI(), values.Encode())
	for {
		entry, isFirst := l.enter(id, v.ui.Now())
		if isFirst {
			defer l.leave(id, entry)
			ctx, cancel := context.WithTimeout(context.WithoutCancel(v.ctx()), submitTimeout)
			defer cancel()
			request := v.r
			defer func() { v.r = request }()
			v.r = request.WithContext(ctx)
			accepted, err := submit(v)
			entry.accepted = accepted
			return accepted, err
		}
		select {
		case <-entry.done:
		case <-v.ctx().Done():
			return nil, &api.Problem{Status: http.StatusRequestTimeout, Title: "The form is still being processed"}
		}
		if entry.accepted != nil {
			return entry.accepted, nil
		}
	}
}

// enter returns the entry of a submission, and whether the caller has to process it.
func (l *submissionLog) enter(id string, now time.Time) (entry *loggedSubmission, isFirst bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.byKey, func(_ string, e *loggedSubmission) bool { return now.Sub(e.at) > acceptanceTTL })
	if entry = l.byKey[id]; entry != nil {
		return entry, false
	}
	entry = &loggedSubmission{at: now, done: make(chan struct{})}
	if len(l.byKey) < maxAcceptances {
		l.byKey[id] = entry
	}
	return entry, true
}

// leave ends the processing of a submission. One that was not accepted may be sent again.
func (l *submissionLog) leave(id string, entry *loggedSubmission) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if entry.accepted == nil && l.byKey[id] == entry {
		delete(l.byKey, id)
	}
	close(entry.done)
}
