// Package balancer adds instances to load balancers and removes them, through the API that Singularity
// uses with Baragon.
//
// It implements the protocol: it sends a request until it arrives, polls its state until that is final,
// and cancels requests that take too long. It also reads which instances the load balancer has. Package core
// decides which instances it should have, and handles the results.
package balancer

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/core"
)

const (
	// callTimeout is the timeout of a call. The outcome is then unknown, and the call is repeated.
	callTimeout = 2 * time.Second
	// The delay between polls of a request's state doubles from pollMin to pollMax.
	pollMin = 100 * time.Millisecond
	pollMax = 2 * time.Second
	// cancelTimeout is how long the load balancer may take to revert a canceled request.
	cancelTimeout = 30 * time.Second
	// maxConcurrentCalls is the maximum number of concurrent calls.
	maxConcurrentCalls = 32
)

// Options configure a Runner. URL and Deliver are required.
type Options struct {
	// URL is the endpoint for requests. Its query, such as an authkey, is sent with every call.
	URL string
	// Deliver receives the outcomes. If it returns an error, the outcome is dropped, because another
	// scheduler leads and will repeat the request.
	Deliver func(ctx context.Context, events ...core.Input) error
	// Leads reports whether this scheduler leads and holds a valid lease. While it does not, requests pause.
	Leads func() bool
	// IsElected reports whether this scheduler's leadership lasts, even if its lease has lapsed. Once it has ended,
	// requests are left to the next leader. It defaults to Leads.
	IsElected func() bool
	// Transport defaults to a copy of http.DefaultTransport.
	Transport http.RoundTripper
	// Log defaults to slog.Default.
	Log *slog.Logger
}

// Runner sends requests to the load balancer. It is safe for concurrent use.
type Runner struct {
	Options
	client *http.Client
	calls  chan struct{} // holds a token for each active call
	wake   chan struct{}
	lists  *semaphore.Weighted // see maxConcurrentLists

	mu     sync.Mutex
	queue  []core.ChangeUpstreams
	active map[string]*context.CancelFunc // active requests by job
}

// New returns a Runner. Call Run to start it.
func New(o Options) *Runner {
	if o.Leads == nil {
		o.Leads = func() bool { return true }
	}
	if o.IsElected == nil {
		o.IsElected = o.Leads
	}
	if o.Transport == nil {
		o.Transport = http.DefaultTransport.(*http.Transport).Clone()
	}
	if o.Log == nil {
		o.Log = slog.Default()
	}
	return &Runner{Options: o, client: &http.Client{Transport: o.Transport, Timeout: callTimeout},
		calls: make(chan struct{}, maxConcurrentCalls), wake: make(chan struct{}, 1),
		lists: semaphore.NewWeighted(maxConcurrentLists), active: map[string]*context.CancelFunc{}}
}

// Change queues requests without blocking. A new request for a job replaces the previous one.
func (r *Runner) Change(all []core.ChangeUpstreams) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queue = append(r.queue, all...)
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// Run sends requests and polls the load balancer's state until ctx is done. It returns nil once all requests have
// ended.
func (r *Runner) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	if r.URL != "" {
		running.Go(func() { r.listLoop(ctx) })
	}
	for {
		select {
		case <-r.wake:
		case <-ctx.Done():
			return nil
		}
		r.mu.Lock()
		for _, c := range r.queue {
			if cancel := r.active[c.Job]; cancel != nil {
				(*cancel)()
			}
			ctx, cancel := context.WithCancel(ctx)
			r.active[c.Job] = &cancel
			running.Go(func() {
				r.change(ctx, c)
				cancel()
				r.mu.Lock()
				defer r.mu.Unlock()
				if r.active[c.Job] == &cancel {
					delete(r.active, c.Job)
				}
			})
		}
		r.queue = nil
		r.mu.Unlock()
	}
}

// change sends a request and delivers its outcome.
func (r *Runner) change(ctx context.Context, c core.ChangeUpstreams) {
	start := time.Now()
	done, message := r.sendAndWait(ctx, c)
	if ctx.Err() != nil || !r.IsElected() {
		return
	}
	r.Log.Debug("the load balancer responded", "job", c.Job, "request", c.Request, "done", done, "said", message,
		"took", time.Since(start).Round(time.Millisecond))
	if err := r.Deliver(ctx,
		core.UpstreamsChanged{Job: c.Job, Request: c.Request, Done: done, Message: message}); err != nil {
		r.Log.Debug("discarding the load balancer's response", "job", c.Job, "request", c.Request, "error", err)
	}
}

// sendAndWait sends a request and waits for its outcome. It cancels the request after a timeout.
func (r *Runner) sendAndWait(ctx context.Context, c core.ChangeUpstreams) (done bool, message string) {
	if r.URL == "" {
		return false, "balancer.url is not set"
	}
	c.Delete = c.Delete && r.mayDelete(ctx, c)
	resp := r.poll(ctx, http.MethodPost, c, c.Service.Timeout.Std())
	if resp.state.isFinal() {
		return resp.state == success, resp.String()
	}
	if late := r.poll(ctx, http.MethodDelete, c, cancelTimeout); late.state == success {
		return true, late.String()
	}
	return false, fmt.Sprintf("cancelled, since it took longer than %s: %s", c.Service.Timeout, resp)
}

// poll retries a call until the load balancer has received it, and then polls the state of the request until it is
// final or limit has passed.
//
// While the lease has lapsed, it skips its calls but does not give up: if the lease is renewed, no new leader repeats
// the request, and core waits for its outcome.
func (r *Runner) poll(ctx context.Context, method string, c core.ChangeUpstreams, limit time.Duration) response {
	deadline, next := time.Now().Add(limit), method
	backoff := retry.Backoff{Min: pollMin, Max: pollMax}
	for attempt := 1; ; attempt++ {
		if !r.Leads() {
			if !r.IsElected() || retry.Sleep(ctx, backoff.Delay(attempt)) != nil {
				return response{state: unknown}
			}
			continue
		}
		resp := r.call(ctx, next, c)
		switch {
		case resp.state.isFinal(), ctx.Err() != nil, !time.Now().Before(deadline):
			return resp
		case resp.missing:
			next = method
		case resp.state != unknown:
			next = http.MethodGet
		}
		retry.Sleep(ctx, min(backoff.Delay(attempt), time.Until(deadline)))
	}
}
