package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// rollBackSecret stores the values of an earlier version as a new one. They are encrypted anew, so that jobs see the
// same change as if a user had set them. Unlike setSecret it does not retry after a concurrent change, which gives
// "the version before" another meaning.
func (s secretHandlers) rollBackSecret(
	ctx context.Context, in *SecretPath, req *api.SecretRollbackRequest,
) (*opResponse[api.WrittenSecret], error) {
	v := s.Scheduler.View()
	rec := v.Secret(in.key())
	if isRetry(ctx, v) { // core has the reply
		return s.storeVersion(ctx, v, in.key(), secretChange{})
	}
	if len(rec.GetVersions()) == 0 {
		return nil, in.notFound()
	}
	newest := rec.Versions[len(rec.Versions)-1]
	unchanged := api.WrittenSecret{Name: rec.Name, Version: newest.Number}
	if req.To == 0 && newest.Restores != 0 {
		if time.Since(millis(newest.At)) > record.RepeatedRollbackPeriod {
			return nil, newProblem(http.StatusConflict, "version %d of %s is already a rollback, to version %d: "+
				"choose one of the versions %s with `perigee secret rollback %s --to VERSION`",
				newest.Number, rec.Name, newest.Restores, listVersions(rec), rec.Name).withKind("conflict")
		}
		unchanged.Restores = newest.Restores
		return reply(unchanged), nil
	}
	to, err := versionToRestore(rec, req.To)
	if err != nil {
		return nil, err
	}
	change, err := s.changeBetween(v, rec.Name, newest, to)
	if err != nil {
		return nil, err
	}
	if len(change.values)+len(change.unset) == 0 {
		unchanged.Restores = to.Number
		return reply(unchanged), nil
	}
	change.force = req.Force
	return s.storeVersion(ctx, v, rec.Name, change)
}

// versionToRestore returns a version of a secret. For 0, that is the one before the newest.
func versionToRestore(rec *record.Secret, number uint32) (*record.SecretVersion, error) {
	if number == 0 {
		if len(rec.Versions) == 1 {
			return nil, newProblem(http.StatusConflict, "%s has no earlier version: `perigee secret set %s FIELD=-` "+
				"stores another value", rec.Name, rec.Name).withKind("conflict")
		}
		return rec.Versions[len(rec.Versions)-2], nil
	}
	if version := core.SecretVersion(rec, number); version != nil {
		return version, nil
	}
	return nil, newProblem(http.StatusNotFound, "%s has no version %d, or it is no longer kept: choose one of %s",
		rec.Name, number, listVersions(rec)).withKind("not-found")
}

func listVersions(rec *record.Secret) string {
	var numbers []string
	for _, v := range rec.Versions {
		numbers = append(numbers, fmt.Sprint(v.Number))
	}
	return strings.Join(numbers, ", ")
}

// changeBetween returns the change that turns one version of a secret into another. It leaves out the fields that are
// the same, so that their users are not deployed.
func (s secretHandlers) changeBetween(
	v *engine.View, name string, from, to *record.SecretVersion,
) (secretChange, error) {
	change := secretChange{values: map[string][]byte{}, restores: to.Number}
	for _, f := range to.Fields {
		value, err := s.openField(v, name, f)
		if err != nil {
			return change, newProblem(http.StatusConflict, "the field %s of version %d of %s cannot be read: %v; "+
				"put that key back, or set the value again", f.Name, to.Number, name, err).withKind("conflict")
		}
		change.values[f.Name] = value
	}
	for _, f := range from.Fields {
		if !slices.ContainsFunc(to.Fields, func(kept *record.SecretField) bool { return kept.Name == f.Name }) {
			change.unset = append(change.unset, f.Name)
		} else if s.hasValue(v, name, f, change.values[f.Name]) {
			delete(change.values, f.Name)
		}
	}
	return change, nil
}
