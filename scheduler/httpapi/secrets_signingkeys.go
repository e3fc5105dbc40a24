package httpapi

import (
	"context"
	"net/http"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/auth/identity"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// identityHandlers handles workload identity: the issuer and its keys, tasks' tokens, and grants to jobs.
type identityHandlers struct{ *handlerDeps }

const noIssuer = "workload identity is not configured: an operator must set identity.issuer"

func errNoIssuer() *problem { return newProblem(http.StatusConflict, noIssuer).withKind("conflict") }

func errIssuerUnavailable(reason string) *problem {
	return newProblem(http.StatusServiceUnavailable, "%s", reason).withKind("identity-unavailable").retryAfter(5)
}

func (s identityHandlers) serveDiscovery(w http.ResponseWriter, _ *http.Request) {
	if s.Issuer == nil {
		newProblem(http.StatusNotFound, noIssuer).withKind("not-found").write(w)
		return
	}
	writeJSON(w, s.Issuer.Discovery())
}

func (s identityHandlers) serveKeySet(w http.ResponseWriter, _ *http.Request) {
	v := s.Scheduler.View()
	switch set, err := identity.KeySet(v.SigningKeys()); {
	case s.Issuer == nil:
		newProblem(http.StatusNotFound, noIssuer).withKind("not-found").write(w)
	case err != nil:
		problemOf(err).write(w)
	case !v.Loaded || len(set.Keys) == 0: // verifiers would cache an empty set
		errIssuerUnavailable("this scheduler has no signing keys yet").write(w)
	default:
		w.Header().Set("Cache-Control", "max-age=60")
		writeJSON(w, set)
	}
}

func (s identityHandlers) getIssuer(
	_ context.Context, v *engine.View, _ *struct{ ReadParams },
) (*opResponse[api.Issuer], error) {
	return reply(s.Issuer.Status(v)), nil
}

func (s identityHandlers) createKey(ctx context.Context, _ *struct{}) (*opResponse[api.Issuer], error) {
	if s.Issuer == nil {
		return nil, errNoIssuer()
	}
	k, err := s.Issuer.NewKey()
	if err != nil {
		return nil, newProblem(http.StatusConflict, "%v", err).withKind("conflict")
	}
	_, v, err := s.execute(ctx, core.CreateSigningKey{ID: k.ID, Public: k.Public, Private: k.Private})
	if err != nil {
		return nil, err
	}
	return reply(s.Issuer.Status(v)), nil
}

// SigningKeyPath names a signing key.
type SigningKeyPath struct {
	Key string `path:"key" maxLength:"64" doc:"ID of the signing key"`
}

func (s identityHandlers) activateKey(ctx context.Context, in *SigningKeyPath) (*opResponse[api.Changed], error) {
	if s.Issuer == nil {
		return nil, errNoIssuer()
	}
	if err := s.Issuer.CheckPending(s.Scheduler.View()); err != nil {
		return nil, newProblem(http.StatusConflict, "%v", err).withKind("conflict")
	}
	return s.executeChange(ctx, core.ActivateSigningKey{ID: in.Key})
}

func (s identityHandlers) removeKey(ctx context.Context, in *SigningKeyPath) (*opResponse[api.Changed], error) {
	return s.executeChange(ctx, core.RemoveSigningKey{ID: in.Key})
}
