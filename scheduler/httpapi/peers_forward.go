package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/internal/staleness"
	"github.com/perigee-sched/perigee/scheduler/freshness"
)

// relay forwards requests to the leader.
type relay struct{ *admission }

// readTimeout is how long to wait for the leader if this scheduler can serve the request itself.
const readTimeout = time.Second

// errLeaderChanged cancels a request that was forwarded to a leader that has since been replaced. That leader may be
// paused and never respond.
var errLeaderChanged = errors.New("another scheduler leads")

// forward proxies a request to the leader, and returns an error if the leader did not respond. hasFallback means that
// this scheduler can serve the request too, so it is not worth a long wait. forward returns the response to a write
// only once this scheduler's state includes the write, so that clients can read their own writes here.
func (s *relay) forward(w *responseWriter, r *http.Request, leader *url.URL, hasFallback bool) error {
	ctx, cancel := context.WithTimeout(r.Context(), forwardTimeout)
	defer cancel()
	return s.proxy(w, r.WithContext(ctx), leader, func(ctx context.Context) error {
		if s.givesUpOnSilence(r) && !hasFallback {
			return s.awaitSilence(ctx, leader.String())
		}
		return s.watchLeader(ctx, leader.String(), hasFallback)
	})
}

// givesUpOnSilence reports whether a request should fail rather than wait for a silent leader. Pages and commands can
// do without a read or retry it, but an agent that launches a task cannot.
func (s *relay) givesUpOnSilence(r *http.Request) bool {
	return r.Method == http.MethodGet && !s.operations.lookup(r).unlimited
}

// silencePollInterval is how often a forwarded read checks whether its peer has fallen silent.
const silencePollInterval = 250 * time.Millisecond

// awaitSilence returns an error once a peer is silent, or nil when ctx ends.
func (s *relay) awaitSilence(ctx context.Context, address string) error {
	for !s.monitor.IsSilent(address) {
		if retry.Sleep(ctx, silencePollInterval) != nil {
			return nil
		}
	}
	return freshness.ErrSilent
}

// proxy passes a request to a peer, and returns an error if that did not respond. An error of watch cancels a request
// that has no response yet.
func (s *relay) proxy(
	out http.ResponseWriter, r *http.Request, peer *url.URL, watch func(context.Context) error,
) (proxyErr error) {
	w := writerOf(r.Context())
	ctx, abort := context.WithCancelCause(r.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer abort(nil)
	var resolved atomic.Bool // the response has arrived, or the request was cancelled
	wg.Go(func() {
		if reason := watch(ctx); reason != nil && resolved.CompareAndSwap(false, true) {
			abort(reason)
		}
	})
	r = r.WithContext(ctx)
	r.Body = http.MaxBytesReader(w, r.Body, maxRunsBody)
	if w.head {
		r.Method = http.MethodHead
	}
	self := s.Scheduler.Status().Address
	proxy := httputil.ReverseProxy{
		Transport: s.transport,
		ErrorLog:  slog.NewLogLogger(s.Log.Handler(), slog.LevelDebug),
		Rewrite: func(p *httputil.ProxyRequest) {
			p.SetURL(peer)
			p.SetXForwarded()
			p.Out.Header.Set(api.HeaderForwardedBy, self)
			client := s.clientAddress(r, false)
			if s.Access == nil && p.Out.Header.Get(api.HeaderActor) == "" {
				p.Out.Header.Set(api.HeaderActor, client)
			}
			s.signRequest(p.Out, client)
			// Already checked by baseMiddleware, and not valid for the leader's address.
			for _, name := range []string{"Origin", "Sec-Fetch-Site"} {
				p.Out.Header.Del(name)
			}
		},
		ModifyResponse: func(resp *http.Response) error {
			if err := retryReason(resp); err != nil {
				return err
			}
			if !resolved.CompareAndSwap(false, true) {
				<-ctx.Done()
				return context.Cause(ctx)
			}
			if resp.Header.Get(staleness.Header) != "" || resp.Header.Get(api.HeaderRole) == api.RoleLeader {
				staleness.Unmark(w.Header()) // the age of this scheduler's state does not apply
			}
			w.Header().Del(staleness.MesosHeader)
			if resp.Header.Get(api.HeaderRole) != "" { // otherwise the caller may not see the schedulers
				s.setRoleHeaders(w)
			}
			for _, name := range []string{api.HeaderRole, api.HeaderLeader, "X-Content-Type-Options"} {
				resp.Header.Del(name)
			}
			w.Header().Del(api.HeaderIndex)
			w.Header().Del(api.HeaderVersion)
			s.waitForWrite(ctx, r, resp)
			return nil
		},
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, err error) {
			proxyErr = err
			if cause := context.Cause(ctx); cause != nil {
				proxyErr = cause
			}
		},
	}
	proxy.ServeHTTP(out, r)
	return proxyErr
}

// watchLeader returns the reason to cancel a forwarded request that has no response yet: after readTimeout if this
// scheduler can serve it too, and otherwise once another scheduler leads. It returns nil when ctx ends.
func (s *relay) watchLeader(ctx context.Context, leader string, hasFallback bool) error {
	if retry.Sleep(ctx, readTimeout) != nil { // most requests complete long before
		return nil
	}
	if hasFallback {
		return fmt.Errorf("it did not respond within %s", readTimeout)
	}
	if s.Scheduler.AwaitLeader(ctx, leader) != nil {
		return nil
	}
	return errLeaderChanged
}

// Reasons to retry a request at the next leader.
var (
	errNotLeading     = errors.New("it does not lead")
	errOutcomeUnknown = errors.New("it does not know whether it was done")
)

// retryReason returns an error if the next leader may respond differently: the responder does not lead and has changed
// nothing, or does not know the outcome.
func retryReason(resp *http.Response) error {
	if resp.StatusCode != http.StatusServiceUnavailable {
		return nil
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	if err != nil {
		return err
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	var p api.Problem
	role := resp.Header.Get(api.HeaderRole)
	// A leader names its role to every caller with a token. Another scheduler responds before it checks that.
	hasToken := resp.Request.Header.Get("Authorization") != ""
	isStandby := role == api.RoleStandby || (role == "" && hasToken)
	switch {
	case json.Unmarshal(body, &p) != nil:
		return nil
	case isStandby && p.Type == "urn:perigee:unavailable":
		return errNotLeading
	case p.Type == outcomeUnknownType:
		return errOutcomeUnknown
	}
	return nil
}

// waitForWrite waits for a limited time until this scheduler's state includes a write.
func (s *relay) waitForWrite(ctx context.Context, r *http.Request, resp *http.Response) {
	index, err := strconv.ParseUint(resp.Header.Get(api.HeaderIndex), 10, 64)
	if err != nil || resp.StatusCode >= 400 || r.Method == http.MethodGet || r.Method == http.MethodHead {
		return
	}
	waitCtx, cancel := context.WithTimeout(ctx, maxIndexWait)
	defer cancel()
	_, _ = s.Scheduler.WaitIndex(waitCtx, index) // on a timeout, the write is durable anyway
}

// logForwardError logs that the leader did not respond, and returns the reason.
func (s *relay) logForwardError(r *http.Request, leader *url.URL, err error) string {
	s.Log.Info("cannot forward a request to the leader", "leader", leader.String(), "method", r.Method,
		"path", r.URL.Path, "error", err)
	return fmt.Sprintf("the leader, %s, cannot be reached from here: %v", leader, err)
}
