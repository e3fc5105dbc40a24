package httpapi

import (
	"net/http"
	"reflect"
	"strconv"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// opResponse is the response of an operation. Empty headers are not sent.
type opResponse[T any] struct {
	Status   int
	ETag     string `header:"ETag"`
	Replayed string `header:"Idempotency-Replayed"`
	Body     T
}

func reply[T any](body T) *opResponse[T] { return &opResponse[T]{Status: http.StatusOK, Body: body} }

// replyToWrite returns the response to a write, with status 201 if it created a resource.
func replyToWrite[T any](result core.Result, created bool, body T) *opResponse[T] {
	out := reply(body)
	if created {
		out.Status = http.StatusCreated
	}
	if result.Revision > 0 {
		out.ETag = etag(result.Revision)
	}
	if result.Repeated {
		out.Replayed = "true"
	}
	return out
}

func etag(revision uint64) string { return strconv.Quote(strconv.FormatUint(revision, 10)) }

// headerDocs describes the headers of a response; "" means that it has no such header.
type headerDocs struct{ etag, replayed string }

const jobETagDoc = "Revision of the job after the write, for If-Match"

// writeHeaderDocs describes the headers of the responses to writes, by the type of their body.
var writeHeaderDocs = map[reflect.Type]headerDocs{
	reflect.TypeFor[api.Written](): {jobETagDoc,
		"true if this is the response to an earlier request with the same key"},
	reflect.TypeFor[api.WrittenDeploy](): {jobETagDoc,
		"true if this deploy was started by an earlier request with the same key"},
	reflect.TypeFor[api.WrittenGroup](): {"",
		"true if this group was created by an earlier request with the same key"},
	reflect.TypeFor[api.WrittenWebhook](): {"Revision of the webhook, for If-Match",
		"true if an earlier request with the same key returned this webhook"},
	reflect.TypeFor[api.WrittenDeadLetters](): {"",
		"true if this is the response to an earlier request with the same key"},
	reflect.TypeFor[api.WrittenToken](): {"",
		"true if this token was created by an earlier request with the same key"},
}
