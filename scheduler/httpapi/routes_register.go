package httpapi

import (
	"context"
	"errors"
	"net/http"
	"reflect"
	"sync"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humamux"
	"github.com/gorilla/mux"
	"golang.org/x/sync/semaphore"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// routes registers operations.
type routes struct {
	*relay
	router     *mux.Router
	api        *lazyAPI
	bodyBudget *semaphore.Weighted // for large bodies, in bytes
	pages      *concurrencyLimiter
	tag        string // of the operations that follow
	errs       *error
}

func (r routes) add(o operation) *operation {
	o.tag = r.tag
	added, err := r.operations.add(o)
	if err != nil {
		*r.errs = errors.Join(*r.errs, err)
		return &o
	}
	return added
}

// handleRaw registers a route that is not in the OpenAPI document.
func (r routes) handleRaw(o operation, serve http.HandlerFunc) {
	r.route(r.add(o), serve)
}

// compiledRoutes has a *mux.Route without a handler for each operation.route. Compiling their regular expressions is
// most of the work of New, which tests call hundreds of times.
var compiledRoutes sync.Map

// route makes the router pass the requests for an operation to serve.
func (r routes) route(o *operation, serve http.HandlerFunc) {
	compiled, ok := compiledRoutes.Load(o.route)
	if !ok {
		compiled = new(mux.Route).Path(o.path()).Methods(o.method())
		compiledRoutes.Store(o.route, compiled)
	}
	route := r.router.NewRoute()
	*route = *compiled.(*mux.Route)
	route.HandlerFunc(serve)
}

// handle registers an operation. Its handler gets the parameters of the request.
func handle[I, O any](r routes, o operation, handler func(context.Context, *I) (*O, error)) {
	if body, ok := reflect.TypeFor[O]().FieldByName("Body"); ok && o.headers == (headerDocs{}) {
		o.headers = writeHeaderDocs[body.Type]
	}
	added := r.add(o)
	r.permissions[o.id] = o.perm
	op := huma.Operation{OperationID: o.id, Method: added.method(), Path: added.path(), Summary: o.summary,
		Description: o.description,
		Middlewares: huma.Middlewares{r.readMiddleware, checkParameters}}
	if _, paged := reflect.TypeFor[I]().FieldByName("Cursor"); paged {
		op.Middlewares = append(op.Middlewares, r.pages.middleware)
	}
	if op.Method != http.MethodGet {
		op.Middlewares[0] = r.writeMiddleware(added)
		op.Parameters = []*huma.Param{
			headerParam(api.HeaderIdempotencyKey,
				"The request is executed only once for each key; repeating it returns the first response"),
			headerParam(api.HeaderActor,
				"Who makes the request, for events and the audit log; by default the client's address"),
		}
	}
	serve := func(ctx context.Context, in *I) (*O, error) {
		out, err := handler(ctx, in)
		if err != nil {
			p := problemOf(err)
			r.recordRejection(writerOf(ctx).request, callerOf(ctx), p)
			return nil, p
		}
		return out, nil
	}
	register := func(to huma.API) { huma.Register(to, op, serve) }
	r.route(added, r.api.add(register))
}

// readInput is the input of a read, which embeds ReadParams.
type readInput[I any] interface {
	*I
	minIndex() uint64
}

// read registers a read of the state. Its handler also gets the view that the response reflects.
func read[I, O any, P readInput[I]](r routes, o operation, handler func(context.Context, *engine.View, P) (*O, error)) {
	handle(r, o, func(ctx context.Context, in *I) (*O, error) {
		v, err := r.view(ctx, ReadParams{P(in).minIndex()})
		if err != nil {
			return nil, err
		}
		return handler(ctx, v, in)
	})
}

// write registers a write with a body. Its handler also gets the decoded body.
func write[I, B, O any](r routes, o operation, handler func(context.Context, *I, *B) (*O, error)) {
	o.body = reflect.TypeFor[B]()
	handle(r, o, func(ctx context.Context, in *I) (*O, error) {
		body, err := bodyOf[B](ctx, in, writeRequestOf(ctx).body, o.optionalBody)
		if err != nil {
			return nil, err
		}
		return handler(ctx, in, body)
	})
}

func headerParam(name, description string) *huma.Param {
	limit := maxText
	return &huma.Param{Name: name, In: "header", Description: description,
		Schema: &huma.Schema{Type: huma.TypeString, MaxLength: &limit}}
}

// writeMiddleware reads the headers and body that all writes share, before huma handles the request. It reads the body
// itself, because huma's read deadline would end a handler that waits for the journal, and huma's decoder does not
// suggest the nearest field name.
func (r routes) writeMiddleware(o *operation) func(huma.Context, func(huma.Context)) {
	return func(ctx huma.Context, next func(huma.Context)) {
		req, w := humamux.Unwrap(ctx)
		in, err := parseWriteRequest(w, req, o.maxBody, o.id)
		if err == nil && o.body == nil {
			err = checkNoBody(in.body, ctx.Operation())
		}
		if err != nil {
			problemOf(err).write(w)
			return
		}
		if size := int64(len(in.body)); size > largeBodyThreshold {
			waitCtx, cancel := context.WithTimeout(req.Context(), bodyTimeout)
			err := r.bodyBudget.Acquire(waitCtx, size)
			cancel()
			if err != nil {
				newProblem(http.StatusServiceUnavailable, "other large requests are in progress; nothing was changed").
					withKind("unavailable").retryAfter(5).write(w)
				return
			}
			defer r.bodyBudget.Release(size)
		}
		req = req.WithContext(context.WithValue(req.Context(), writeRequestKey{}, in))
		req.Body = http.NoBody
		next(humamux.NewContext(ctx.Operation(), req, w))
	}
}

// readMiddleware rejects a read that has a body.
func (routes) readMiddleware(ctx huma.Context, next func(huma.Context)) {
	r, w := humamux.Unwrap(ctx)
	text, err := readBody(w, r, maxSmallBody)
	if err == nil {
		err = checkNoBody(text, ctx.Operation())
	}
	if err != nil {
		problemOf(err).write(w)
		return
	}
	next(ctx)
}
