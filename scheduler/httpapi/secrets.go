package httpapi

import (
	"cmp"
	"context"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxSecretBody is enough for five of the largest values in base64.
const maxSecretBody = 512 << 10

// maxSetAttempts limits the attempts to change a secret that is being changed concurrently.
const maxSetAttempts = 5

// secretHandlers handles operations on stored secrets.
type secretHandlers struct{ *handlerDeps }

type setSecretInput struct{ SecretPath }

// read implements bodyReader, so that errors never echo text that may be a secret value.
func (*setSecretInput) read(ctx context.Context, body []byte) (*api.SecretRequest, error) {
	req := new(api.SecretRequest)
	err := decodeBody(ctx, body, req)
	if p, ok := errors.AsType[*problem](err); ok {
		for i, e := range p.Errors {
			p.Errors[i].Value = nil
			if e.Location == "body" || strings.HasPrefix(e.Location, "body.fields") ||
				strings.HasPrefix(e.Location, "body.binary") {
				p.Errors[i].Message = `has the wrong type: write it as {"fields": {"password": "…"}}`
			}
		}
	}
	return req, err
}

// secretValues checks a request, and returns the values in it by field.
func secretValues(p SecretPath, req *api.SecretRequest) (map[string][]byte, error) {
	for _, part := range []string{p.Team, p.Name, cmp.Or(p.Stage, "prod")} {
		if !nameSegment().MatchString(part) {
			return nil, invalidInput("path", part,
				"%q is not a name: it must be 1 to 63 lower-case letters, digits and inner hyphens", part)
		}
	}
	values := map[string][]byte{}
	for name, text := range req.Fields {
		values[name] = []byte(text)
	}
	for name, text := range req.Binary {
		value, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return nil, invalidInput("body.binary", name, "%s is not in base64", strict.Shorten(name))
		}
		if _, dup := values[name]; dup {
			return nil, invalidInput("body.binary", name, "has a field that is in fields, too")
		}
		values[name] = value
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		switch err := api.CheckSecretField(name); {
		case err != nil:
			return nil, invalidInput("body.fields", name, "%v", err)
		case slices.Contains(req.Unset, name):
			return nil, invalidInput("body.unset", name, "has a field that the request sets")
		case len(values[name]) == 0:
			return nil, invalidInput("body.fields", name, "%s has no value", name)
		case len(values[name]) > int(api.MaxSecretValue):
			return nil, invalidInput("body.fields", name, "%s has %d bytes: at most %s are allowed",
				name, len(values[name]), api.MaxSecretValue)
		}
	}
	if len(values)+len(req.Unset) == 0 {
		return nil, invalidInput("body.fields", nil, "is missing: name at least one field with its value")
	}
	return values, nil
}

// setSecret stores a new version of a secret. It encrypts the values before they reach core and the journal.
func (s secretHandlers) setSecret(
	ctx context.Context, in *setSecretInput, req *api.SecretRequest,
) (*opResponse[api.WrittenSecret], error) {
	values, err := secretValues(in.SecretPath, req)
	if err != nil {
		return nil, err
	}
	w := writeRequestOf(ctx)
	w.digest = s.Keys().Conceal(w.digest)
	change := secretChange{values: values, unset: req.Unset, only: req.Only, force: req.Force}
	for attempt := 1; ; attempt++ {
		v := s.Scheduler.View()
		if old := v.Secret(in.key()); !isRetry(ctx, v) && s.isUnchanged(v, old, values, req) {
			return reply(api.WrittenSecret{Name: in.key(), Version: old.GetLast()}), nil
		}
		resp, err := s.storeVersion(ctx, v, in.key(), change)
		var p *problem
		isStale := errors.As(err, &p) && p.Status == http.StatusPreconditionFailed
		if !isStale || attempt == maxSetAttempts {
			return resp, err
		}
	}
}

// secretChange is a core.SetSecret whose values are not encrypted yet.
type secretChange struct {
	values      map[string][]byte // by field
	unset       []string
	only, force bool
	restores    uint32
}

func (c secretChange) removes(field string) bool {
	return slices.Contains(c.unset, field) || c.only && c.values[field] == nil
}

// storeVersion stores the version of a secret that follows the newest one in a view.
func (s secretHandlers) storeVersion(
	ctx context.Context, v *engine.View, name string, change secretChange,
) (*opResponse[api.WrittenSecret], error) {
	if !isRetry(ctx, v) && !change.force {
		if err := s.checkRepositoryUse(callerOf(ctx), v, name, change.removes); err != nil {
			return nil, err
		}
	}
	op := core.SetSecret{Name: name, After: v.Secret(name).GetLast(), Set: map[string]*record.Sealed{},
		Unset: change.unset, Only: change.only, Force: change.force, Restores: change.restores}
	for field, value := range change.values {
		sealed, err := s.Keys().Seal(record.SealedKey(name, field, op.After+1), value)
		if errors.Is(err, secrets.ErrNoKey) {
			return nil, newProblem(http.StatusConflict, "the schedulers have no key to encrypt secrets with: "+
				"an operator makes one with `perigee secret key`, and names its file in secrets.key").
				withKind("conflict")
		} else if err != nil {
			return nil, err
		}
		op.Set[field] = sealed
	}
	result, v, err := s.execute(ctx, op)
	if err != nil {
		return nil, err
	}
	stored := core.SecretVersion(v.Secret(name), uint32(result.Count))
	return replyToWrite(result, result.Created, api.WrittenSecret{
		Name: name, Version: uint32(result.Count), Changed: true, Restores: stored.GetRestores(),
		Users: s.usersOf(callerOf(ctx), v, name, changedFields(stored)...),
	}), nil
}

// changedFields returns the names of the fields that a version has set. It may be nil.
func changedFields(version *record.SecretVersion) []string {
	names := []string{}
	for _, f := range version.GetFields() {
		if f.Set == version.Number {
			names = append(names, f.Name)
		}
	}
	return names
}

// isUnchanged reports whether a secret already has the values of a request. Without this check, each build that sets
// its secrets would restart tasks.
func (s secretHandlers) isUnchanged(
	v *engine.View, old *record.Secret, values map[string][]byte, req *api.SecretRequest,
) bool {
	if len(old.GetVersions()) == 0 || len(req.Unset) > 0 {
		return false
	}
	fields := old.Versions[len(old.Versions)-1].Fields
	if req.Only && len(fields) != len(values) {
		return false
	}
	same := 0
	for _, f := range fields {
		if value, wanted := values[f.Name]; wanted && s.hasValue(v, old.Name, f, value) {
			same++
		}
	}
	return same == len(values)
}

func (s secretHandlers) openField(v *engine.View, secret string, f *record.SecretField) ([]byte, error) {
	key := record.SealedKey(secret, f.Name, f.Set)
	return s.Keys().Open(key, v.Sealed(key))
}

// hasValue reports whether a field of a secret can be read, and has a value.
func (s secretHandlers) hasValue(v *engine.View, secret string, f *record.SecretField, value []byte) bool {
	stored, err := s.openField(v, secret, f)
	return err == nil && subtle.ConstantTimeCompare(stored, value) == 1
}

func (s secretHandlers) removeSecret(ctx context.Context, in *removeSecretInput) (*opResponse[api.Changed], error) {
	if v := s.Scheduler.View(); !isRetry(ctx, v) && !in.Force {
		if err := s.checkRepositoryUse(callerOf(ctx), v, in.key(), func(string) bool { return true }); err != nil {
			return nil, err
		}
	}
	return s.executeChange(ctx, core.RemoveSecret{Name: in.key(), Force: in.Force})
}

type removeSecretInput struct {
	SecretPath
	Force bool `query:"force" doc:"Remove the secret although jobs or repositories use it"`
}

type getSecretInput struct {
	SecretPath
	ReadParams
}

func (s secretHandlers) getSecret(
	ctx context.Context, v *engine.View, in *getSecretInput,
) (*opResponse[api.StoredSecret], error) {
	rec, c := v.Secret(in.key()), callerOf(ctx)
	if len(rec.GetVersions()) == 0 || !c.seesSecret(rec.Name) {
		return nil, in.notFound()
	}
	out := s.apiSecret(c, v, rec)
	out.Actions = s.newActionFinder(ctx, v).ofTeamObject(in.SecretPath,
		states{"set-secret": true, "remove-secret": true})
	return reply(out), nil
}

type listSecretsInput struct {
	ReadParams
	Team string `query:"team" maxLength:"63" doc:"Only the secrets of this team"`
}

func (s secretHandlers) listSecrets(
	ctx context.Context, v *engine.View, in *listSecretsInput,
) (*opResponse[api.Page[api.StoredSecret]], error) {
	items, c := []api.StoredSecret{}, callerOf(ctx)
	v.Secrets(func(rec *record.Secret) bool {
		if team, _, _ := strings.Cut(rec.Name, "/"); len(rec.Versions) > 0 && (in.Team == "" || in.Team == team) &&
			c.seesSecret(rec.Name) {
			items = append(items, s.apiSecret(c, v, rec))
		}
		return true
	})
	return singlePage(items), nil
}

// apiSecret describes a stored secret, without its values.
func (s secretHandlers) apiSecret(c *caller, v *engine.View, rec *record.Secret) api.StoredSecret {
	out := api.StoredSecret{Name: rec.Name, Versions: []api.SecretVersion{}, Users: s.usersOf(c, v, rec.Name),
		Repositories: slices.Sorted(maps.Keys(s.repositoriesOf(rec.Name)))}
	out.Repositories = slices.DeleteFunc(out.Repositories, func(name string) bool {
		return !s.seesRepository(c, v, name)
	})
	for _, r := range slices.Backward(rec.Versions) {
		version := api.SecretVersion{
			Version: r.Number, By: r.By, At: millis(r.At), Fields: []string{}, Changed: changedFields(r),
			Restores: r.Restores,
		}
		for _, f := range r.Fields {
			version.Fields = append(version.Fields, f.Name)
			key := record.SealedKey(rec.Name, f.Name, f.Set)
			sealed := v.Sealed(key)
			switch _, err := s.Keys().Open(key, sealed); {
			case out.Problem != "":
			case err != nil:
				out.Problem = fmt.Sprintf("version %d of %s cannot be read: %v", r.Number, f.Name, err)
			case !slices.Contains(s.Keys().IDs(), sealed.Key):
				out.Problem = fmt.Sprintf("version %d of %s is lost when this scheduler ends: "+
					"the file in secrets.key no longer has the key %s. Put it back from a copy, "+
					"or run `perigee secret reseal` with another key",
					r.Number, f.Name, sealed.Key)
			}
		}
		out.Versions = append(out.Versions, version)
	}
	return out
}

// resealSecrets encrypts all values with the first key, so that the others are no longer needed.
func (s secretHandlers) resealSecrets(ctx context.Context, _ *struct{}) (*opResponse[api.ResealedSecrets], error) {
	keys, v := s.Keys(), s.Scheduler.View()
	ids := keys.IDs()
	if len(ids) == 0 {
		return nil, newProblem(http.StatusConflict, "this scheduler has no key: set secrets.key").withKind("conflict")
	}
	op := core.ResealSecrets{Sealed: map[string]*record.Sealed{}}
	var sealErr error
	v.AllSealed(func(key string, old *record.Sealed) bool {
		if old.Key == ids[0] {
			return true
		}
		value, err := keys.Open(key, old)
		if err != nil {
			sealErr = newProblem(http.StatusConflict,
				"%s cannot be encrypted with another key, and nothing was changed: %v; if that key is lost, "+
					"`perigee secret remove` drops the secret with its old versions, and you can set it again",
				strings.TrimPrefix(key, record.PrefixSealed), err).withKind("conflict")
			return false
		}
		op.Sealed[key], sealErr = keys.Seal(key, value)
		return sealErr == nil
	})
	if sealErr != nil || len(op.Sealed) == 0 {
		return reply(api.ResealedSecrets{Key: ids[0]}), sealErr
	}
	result, _, err := s.execute(ctx, op)
	return reply(api.ResealedSecrets{Key: ids[0], Count: result.Count}), err
}
