package httpapi

import (
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/s3uri"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// serveTaskSecrets sends the executor of a live task its secrets. It responds with 503 and the reason while a secret or
// its key is missing, so that the task waits until somebody has set it. Only the leader serves it, because each
// response is recorded in the audit log.
func (s probeHandlers) serveTaskSecrets(w http.ResponseWriter, r *http.Request) {
	var req api.SecretsRequest
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxSmallBody)).Decode(&req); err != nil {
		newProblem(http.StatusBadRequest, "the request cannot be read: %v", err).write(w)
		return
	}
	out, err := s.taskSecrets(r, &req)
	if err != nil {
		problemOf(err).write(w)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	writeJSON(w, out)
}

// taskSecrets authenticates an executor's request, collects the task's secrets and logins, and records the read in the
// audit log.
func (s probeHandlers) taskSecrets(r *http.Request, req *api.SecretsRequest) (*api.TaskSecrets, error) {
	v := s.Scheduler.View()
	t, spec, err := s.authenticateExecutor(v, req.Task, req.Key)
	if err != nil {
		return nil, err
	}
	needsGrants := spec.UsesBuckets() && !req.Again
	if needsGrants {
		if err := s.checkBuckets(spec); err != nil {
			return nil, err
		}
	}
	out, versions := &api.TaskSecrets{Values: map[string][]byte{}, BucketsGranted: needsGrants}, map[string]uint32{}
	if s.Vault != nil {
		out.Vault, err = s.Vault(r.Context(), t, spec)
		if err != nil {
			return nil, newProblem(http.StatusServiceUnavailable, "%v", err).withKind("vault-unavailable").retryAfter(5)
		}
	}
	read := core.ReadSecrets{Task: t.Id, From: callerOf(r.Context()).from, Versions: versions}
	if out.Vault != nil {
		read.Vault = spec.VaultPaths()
	}
	if req.Again {
		_, _, err := s.Scheduler.Do(r.Context(), core.Request{Op: read})
		return out, err
	}
	if err := s.addStoredSecrets(out, versions, v, spec, pinnedSecrets(v, t)); err != nil {
		return nil, err
	}
	if len(versions)+len(read.Vault) == 0 {
		return out, nil
	}
	_, _, err = s.Scheduler.Do(r.Context(), core.Request{Op: read})
	return out, err
}

// pinnedSecrets returns the versions that a task gets of the secrets with on_change: deploy. For a run of
// update.before, they are those of the deploy that has started it.
func pinnedSecrets(v *engine.View, t *record.Task) map[string]uint32 {
	pinned := v.Deploy(t.Job, t.Deploy).GetSecrets()
	if owner := v.Job(t.Job).GetWorkflow(); owner != "" && t.Job == api.PartKey(owner, api.BeforeTask) {
		v.Deploys(owner, func(d *record.Deploy) bool {
			if d.Before.GetRun() == t.Run {
				pinned = d.Secrets
			}
			return true
		})
	}
	return pinned
}

// addStoredSecrets adds the stored secrets and logins of a spec to out, and their versions to versions.
func (s *handlerDeps) addStoredSecrets(
	out *api.TaskSecrets, versions map[string]uint32, v *engine.View, spec *api.Spec, pinned map[string]uint32,
) error {
	uses, missing := core.SecretFinder(v.Secret).Resolve(spec, pinned)
	if len(missing) > 0 {
		p := newProblem(http.StatusServiceUnavailable, "%s: %s", missing[0].Location, missing[0].Message).
			withKind("secret-missing").retryAfter(5)
		p.Errors = missing
		return p
	}
	for _, name := range slices.Sorted(maps.Keys(uses)) { // so that the error is always the same
		use := uses[name]
		value, err := s.decryptSecret(v, use)
		if err != nil {
			return err
		}
		out.Values[name], versions[use.Name] = value, use.Version
	}
	logins, loginVersions, err := s.loginsOf(v, spec)
	out.Logins = logins
	maps.Copy(versions, loginVersions)
	return err
}

// authenticateExecutor returns a live task and its spec, if this scheduler leads and the proof is that of the task.
func (s probeHandlers) authenticateExecutor(v *engine.View, task, proof string) (*record.Task, *api.Spec, error) {
	t, key := v.Task(task), core.TaskKey(v.Cluster(), task)
	switch {
	case !v.Leads:
		return nil, nil, newProblem(http.StatusServiceUnavailable, "this scheduler does not lead").
			withKind("unavailable").retryAfter(1)
	case key == "":
		return nil, nil, newProblem(http.StatusForbidden, "the cluster has no secret yet").withKind("forbidden")
	}
	var missingKey *secrets.MissingKeyError
	if err := s.Keys().Check(key, proof); errors.As(err, &missingKey) {
		return nil, nil, newProblem(http.StatusServiceUnavailable, "the secrets cannot be read: %v",
			err).withKind("secret-unreadable").retryAfter(5)
	} else if err != nil {
		return nil, nil, newProblem(http.StatusForbidden, "%v", err).withKind("forbidden")
	}
	if t == nil || t.State.Terminal() {
		return nil, nil, newProblem(http.StatusConflict, "the task has ended, so it gets no secrets").
			withKind("conflict")
	}
	spec := s.specs.Get(v.Deploy(t.Job, t.Deploy))
	if spec == nil {
		return nil, nil, newProblem(http.StatusConflict, "deploy %d of %s is no longer kept",
			t.Deploy, t.Job).withKind("conflict")
	}
	return t, &spec.Spec, nil
}

// checkBuckets decides whether a task with s3:// artifacts may start. Its executor asks before it opens the cache, and
// the result does not depend on the store or its credentials.
func (s *handlerDeps) checkBuckets(spec *api.Spec) error {
	for _, a := range spec.Artifacts {
		if !s3uri.Is(a.URI) {
			continue
		}
		if _, err := s.Policy.Buckets.Authorize(api.JobKey(spec.Job).Team(), a.URI); err != nil {
			return newProblem(http.StatusForbidden, "artifact %s %v", a.URI, err).withKind("forbidden")
		}
	}
	return nil
}

// loginsOf returns the team's logins for the hosts of a spec's artifacts, by host, and the version of their secret.
func (s *handlerDeps) loginsOf(
	v *engine.View, spec *api.Spec,
) (logins map[string]string, versions map[string]uint32, err error) {
	logins, versions = map[string]string{}, map[string]uint32{}
	for host, use := range core.SecretFinder(v.Secret).Logins(spec) {
		value, err := s.decryptSecret(v, use)
		if err != nil {
			return nil, nil, err
		}
		logins[host], versions[use.Name] = string(value), use.Version
	}
	return logins, versions, nil
}

// decryptSecret returns the value of a stored secret.
func (s *handlerDeps) decryptSecret(v *engine.View, use core.SecretUse) ([]byte, error) {
	value, err := s.Keys().Open(use.Key(), v.Sealed(use.Key()))
	if err != nil {
		return nil, newProblem(http.StatusServiceUnavailable, "the secret %s cannot be read: %v",
			use.Name, err).withKind("secret-unreadable").retryAfter(5)
	}
	return value, nil
}
