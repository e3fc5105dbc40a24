package httpapi

import (
	"context"
	"net/http"

	"github.com/gorilla/mux"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// admission is the middleware that authorizes and rate-limits requests.
type admission struct {
	*authenticator
	operations  operations
	limits      *limits
	rejections  *recentRejections
	largeBodies *concurrencyLimiter
}

// rateLimit responds with 429 to callers above the rate limit. Only the first scheduler counts a request: the scheduler
// that it forwards to trusts it.
func (s *admission) rateLimit(next http.Handler) http.Handler {
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		w := writerOf(r.Context())
		o := s.operations.lookup(r)
		c := s.origin(r)
		if c.peer || inProcessPrincipal(r.Context()) != nil {
			next.ServeHTTP(rw, r)
			return
		}
		attempt, p := s.limits.beginAttempt(c, r, s.Access != nil && len(r.Header.Values("Authorization")) > 0, o.id)
		if p != nil {
			s.rejectOverLimit(w, r, c, s.limits.failures, p)
			return
		}
		p = s.identify(r, c)
		attempt.recordValidity(p == nil && !c.anonymous)
		if !o.unlimited { // an invalid token counts as a failure even on unlimited operations
			if l, exceeded := s.limits.takeRequest(c, p); exceeded != nil {
				s.rejectOverLimit(w, r, c, l, exceeded)
				attempt.finish(w.status) // the response does not reveal whether the token is valid
				return
			}
		}
		next.ServeHTTP(rw, r.WithContext(context.WithValue(r.Context(), authResultKey{}, authResult{c, p})))
		attempt.finish(w.status) // the status of this scheduler's response or the leader's
	})
}

// rejectOverLimit records that a request exceeded l, and responds with p.
func (s *admission) rejectOverLimit(w *responseWriter, r *http.Request, c *caller, l *rateLimiter, p *problem) {
	s.metrics.limited.WithLabelValues(l.name).Inc()
	s.recordRejection(r, c, p)
	p.write(w)
}

// authorize identifies callers and rejects those without permission.
func (s *admission) authorize(next http.Handler) http.Handler {
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		w := writerOf(r.Context())
		c, p := s.authenticate(r)
		if p == nil {
			p = s.checkPermission(s.operations.lookup(r).perm, c, r)
		}
		if p != nil {
			s.recordRejection(r, c, p)
			p.write(w)
			return
		}
		if c.seesSchedulers() {
			s.setRoleHeaders(w)
		}
		next.ServeHTTP(rw, r.WithContext(withCaller(r.Context(), c)))
	})
}

// checkPermission returns why a caller may not perform an operation, or nil if it is permitted. The error does not
// reveal whether an object that the caller may not see exists.
func (s *admission) checkPermission(p permission, c *caller, r *http.Request) *problem {
	if p.scope == ofScheduler {
		if isOtherScheduler(c, r) {
			return nil
		}
		return errNoRoute(r.URL)
	}
	if denial, isDecided := c.checkIdentity(p); isDecided {
		return denial
	}
	vars, v := mux.Vars(r), s.Scheduler.View()
	switch p.scope {
	case ofJob:
		return s.checkJobRole(p, c, JobPath{vars["team"], vars["stage"], vars["name"]}.key())
	case ofTask:
		t, err := TaskPath{vars["task"]}.lookup(v)
		if err != nil || !c.sees(t.Job) {
			return TaskPath{vars["task"]}.notFound()
		}
		return s.checkJobRole(p, c, t.Job)
	case ofVolume:
		if volume := v.Volume(vars["volume"]); volume != nil && c.sees(volume.Job) {
			return s.checkJobRole(p, c, volume.Job)
		}
		return VolumePath{vars["volume"]}.notFound()
	case ofGroup:
		return s.checkGroupPermission(p, c, GroupPath{vars["group"]}, v)
	case ofToken:
		t, err := TokenPath{vars["token"]}.lookup(v)
		if err != nil || t.Id != c.ID && !c.mayAdminister(t.Team, t.Stages) {
			return TokenPath{vars["token"]}.notFound()
		}
		return nil
	case ofWebhook:
		w, err := WebhookPath{vars["webhook"]}.lookup(v)
		if err != nil || !c.mayOperate(w.Team, w.Job) {
			return WebhookPath{vars["webhook"]}.notFound()
		}
		return nil
	case ofSecret:
		return c.requireGrant(SecretPath{vars["team"], vars["name"], r.URL.Query().Get("stage")}.grant(p.role))
	}
	return c.checkRole(p) // the handler checks the objects of the other scopes
}

// checkGroupPermission requires the permission's role for every job of a deploy group.
func (s *admission) checkGroupPermission(p permission, c *caller, path GroupPath, v *engine.View) *problem {
	g, err := path.lookup(v)
	if err != nil || !c.seesGroup(g) {
		return path.notFound()
	}
	for _, m := range g.Members {
		if p := s.checkJobRole(p, c, m.Job); p != nil {
			return p
		}
	}
	return nil
}

// recordRejection counts, stores and logs a request rejected for lack of authentication or permission, or because of a
// rate limit. If there are many, it logs only some.
func (s *admission) recordRejection(r *http.Request, c *caller, p *problem) {
	if p.Status != http.StatusUnauthorized && p.Status != http.StatusForbidden &&
		p.Status != http.StatusTooManyRequests {
		return
	}
	if writerOf(r.Context()).discards(p.Status) {
		return
	}
	s.metrics.countRejection(p.Status)
	rejection := api.RefusedRequest{Status: p.Status, Operation: s.operations.lookup(r).id,
		Path: r.URL.Path, From: c.from, Detail: p.Detail}
	if !c.anonymous {
		rejection.Caller = c.Name
	}
	if log, suppressed := s.rejections.add(rejection); log {
		s.Log.Warn("request rejected", "status", rejection.Status, "operation", rejection.Operation,
			"path", rejection.Path, "from", rejection.From,
			"caller", rejection.Caller, "why", rejection.Detail, "not_logged_before", suppressed)
	}
}
