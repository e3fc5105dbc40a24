package httpapi

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// serveTaskTokens sends the executor of a live task its identity tokens. Only the leader serves it, because a standby
// that is cut off would not learn that a task has ended.
func (s identityHandlers) serveTaskTokens(w http.ResponseWriter, r *http.Request) {
	var req api.IdentityTokensRequest
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxSmallBody)).Decode(&req); err != nil {
		newProblem(http.StatusBadRequest, "the request cannot be read: %v", err).write(w)
		return
	}
	out, err := s.taskTokens(r.Context(), &req)
	if err != nil {
		p, result := problemOf(err), "rejected"
		if p.Status >= http.StatusInternalServerError {
			result = "unavailable"
		}
		s.metrics.identityRequests.WithLabelValues(result).Inc()
		p.write(w)
		return
	}
	s.metrics.identityRequests.WithLabelValues("issued").Inc()
	w.Header().Set("Cache-Control", "no-store")
	writeJSON(w, out)
}

// taskTokens authenticates an executor and signs its task's tokens. Renewals do not reach the event loop.
func (s identityHandlers) taskTokens(ctx context.Context, req *api.IdentityTokensRequest) (*api.IdentityTokens, error) {
	v := s.Scheduler.View()
	key := core.TaskKey(v.Cluster(), req.Task)
	switch {
	case !v.Leads || key == "":
		return nil, newProblem(http.StatusServiceUnavailable, "this scheduler does not lead").withKind("unavailable").
			retryAfter(1)
	case s.Issuer == nil:
		return nil, errIssuerUnavailable(noIssuer)
	}
	// This comes first: an executor with a rejected key asks for a new task, which helps only if that can get tokens.
	if err := s.Issuer.CheckActive(v); err != nil {
		return nil, errIssuerUnavailable(err.Error())
	}
	if err := s.Keys().Check(key, req.Key); err != nil {
		return nil, newProblem(http.StatusForbidden, "the executor's key is rejected: %v", err).withKind("forbidden")
	}
	t := v.Task(req.Task)
	if t == nil || t.State.Terminal() {
		return nil, newProblem(http.StatusConflict, "the task has ended, so it gets no tokens").withKind("conflict")
	}
	spec := s.specs.Get(v.Deploy(t.Job, t.Deploy))
	if spec == nil || spec.Spec.Identity == nil {
		return nil, newProblem(http.StatusConflict, "deploy %d of %s has no identity", t.Deploy, t.Job).
			withKind("conflict")
	}
	out := &api.IdentityTokens{
		Tokens: map[string][]byte{}, TTL: api.Duration(s.Issuer.TTL), Key: s.Keys().Proof(key), API: s.taskAPI(),
	}
	audiences := spec.Spec.Identity.Tokens(s.Issuer.URL)
	for file, audience := range audiences {
		token, err := s.Issuer.Sign(ctx, v, t, audience)
		if err != nil {
			return nil, errIssuerUnavailable(err.Error())
		}
		out.Tokens[file] = []byte(token)
	}
	s.TokensIssued(t.Id)
	if req.Renewal {
		return out, nil
	}
	read := core.ReadSecrets{
		Task: t.Id, From: callerOf(ctx).from, Audiences: slices.Compact(slices.Sorted(maps.Values(audiences))),
	}
	if spec.Spec.Identity.API {
		read.APIURL = out.API
	}
	_, _, err := s.Scheduler.Do(ctx, core.Request{Op: read})
	return out, err
}

// taskAPI returns the PERIGEE_API of a task that starts now: the shared URL, or else the URLs of all schedulers,
// including those that are only restarting.
func (s identityHandlers) taskAPI() string {
	if s.Issuer.APIURL != "" {
		return s.Issuer.APIURL
	}
	status := s.Scheduler.Status()
	urls := []string{status.Address}
	for _, m := range slices.Concat(status.Schedulers, s.monitor.Absent(status.Schedulers)) {
		if m.Address != "" && !slices.Contains(urls, m.Address) {
			urls = append(urls, m.Address)
		}
	}
	return strings.Join(urls, ",")
}
