package singularity

import (
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	report "github.com/perigee-sched/perigee/migrate"
	migrate "github.com/perigee-sched/perigee/migrate/singularity"
)

// saveRequest creates a request, or changes it. Its job runs nothing before the first deploy: a service is paused, and
// its first deploy resumes it.
func (c *call) saveRequest() (any, error) {
	var body object
	if err := c.decodeBody(&body); err != nil {
		return nil, err
	}
	r, err := migrate.ParseRequest(toJSON(body))
	if err != nil {
		return nil, err
	}
	if err = c.changeRequest(r); hasStatus(err, http.StatusNotFound) {
		return c.createRequest(r)
	} else if err != nil {
		return nil, err
	}
	return c.loadParent(r.ID)
}

// requestLink names the link to the request, which only the deploy of a changed request has.
const requestLink = "singularity-request"

// isRequestChange reports whether a deploy only applies a changed request. Singularity needs no deploy for that, so
// clients do not wait for it.
func isRequestChange(d *api.Deploy) bool {
	return d != nil && d.Links[requestLink] != ""
}

func (c *call) changeRequest(r *migrate.Request) error {
	_, err := c.modify(r.ID, func(j *api.Job) (*api.DeployRequest, error) {
		spec, err := c.mergeRequest(j, r)
		notes := api.DeployNotes{Message: c.withDifferences("changed by a client of Singularity"),
			Links: map[string]string{
				requestLink: strings.TrimRight(c.PublicURL, "/") + Root + "/requests/request/" + url.PathEscape(r.ID),
			}}
		if d := j.LatestDeploy; d != nil && len(d.Links) < api.MaxLinks {
			maps.Copy(notes.Links, d.Links) // it is still the client's deploy
		}
		return &api.DeployRequest{Spec: spec, DeployNotes: notes, Replace: isRequestChange(j.LatestDeploy)}, err
	})
	return err
}

func (c *call) applyRequest(r *migrate.Request, s *api.Spec) error {
	j := &report.Job{Spec: s}
	if r.RequiredRole != "" && r.RequiredRole == c.OwnRole {
		j.AddNote(report.Changed, "requiredRole", "is the scheduler's own `mesos.role`: tasks take its reservations "+
			"first, but may also run on agents without one")
		r = new(*r) // the caller stores the request as it was sent
		r.RequiredRole = ""
	}
	if err := r.Apply(j); err != nil {
		return err
	}
	return c.review(r.Findings, j.Notes...)
}

func (c *call) createRequest(r *migrate.Request) (any, error) {
	spec := &api.Spec{
		Job:       c.StageOf(r.ID) + "/" + migrate.JobName(r.ID),
		Command:   placeholderCommand,
		Resources: api.Resources{CPUs: 0.01, Memory: 32 * api.MiB},
	}
	if err := c.applyRequest(r, spec); err != nil {
		return nil, err
	}
	wanted := spec.Instances
	if spec.Kind == api.KindService {
		spec.Instances, spec.PerAgent = new(0), false
	}
	c.storeRequest(spec, r)
	_, err := c.PutJob(c.Context(), spec, client.PutOptions{
		Create: true, Message: c.withDifferences("the request, before its first deploy"),
	})
	if hasStatus(err, http.StatusPreconditionFailed) {
		return nil, reject(http.StatusConflict,
			"%s is the job %s, which exists and has another request or none: its label %s names the request",
			r.ID, spec.Job, migrate.RequestLabel)
	}
	if err == nil && spec.Kind != api.KindBatch {
		_, err = c.PauseJob(c.Context(), spec.Job, newRequestPauseReason, client.WriteOptions{})
	}
	if err == nil && wanted != nil {
		_, err = c.ScaleJob(c.Context(), spec.Job, *wanted, client.WriteOptions{})
	}
	if err != nil {
		return nil, err
	}
	return c.loadParent(r.ID)
}

// maxAttempts is how many times modify tries to deploy a job that others keep changing.
const maxAttempts = 5

// modify reads the job of a request, deploys the result of build, and returns the job as build saw it. If the job
// changes in between, modify starts over, so that it never undoes that change.
func (c *call) modify(id string, build func(*api.Job) (*api.DeployRequest, error)) (*api.Job, error) {
	for range maxAttempts {
		j, err := c.findJob(id)
		if err != nil {
			return nil, err
		}
		// Not all defaults may be written out: a blue-green deploy has a batch, but must not name one.
		j.Spec, err = c.OriginalSpec(c.Context(), j.Job, j.Deploy)
		if err != nil {
			return nil, err
		}
		req, err := build(j)
		if err != nil {
			return nil, err
		}
		_, err = c.StartDeploy(c.Context(), req, client.WriteOptions{IfMatch: &j.Revision})
		if !hasStatus(err, http.StatusPreconditionFailed) {
			return j, err
		}
	}
	return nil, reject(http.StatusConflict, "Request %s keeps being changed by others, so nothing was deployed: retry",
		id)
}

// mergeRequest returns the spec of a job after a client has changed its request. Clients send the whole request, and a
// job file can express more than a request, so only the fields that differ are applied.
func (c *call) mergeRequest(j *api.Job, req *migrate.Request) (*api.Spec, error) {
	spec, before, after := *j.Spec, *j.Spec, *j.Spec
	if err := c.applyRequest(req, &after); err != nil {
		return nil, err
	}
	current := toRequest(j)
	// If a request cannot express the schedule, it differs from the new one, which replaces it.
	_ = current.Apply(&report.Job{Spec: &before})
	if spec.Schedule != nil && spec.Labels[migrate.TypeLabel] != "" {
		before.Schedule = spec.Schedule // an earlier release may have read the same text differently
	}
	spec.Instances, spec.PerAgent = after.Instances, after.PerAgent && !isPlaceholder(j)
	isOverridden := slices.ContainsFunc(j.Timed, func(t api.TimedAction) bool { return t.Action == api.TimedScale })
	repeatsCurrent := after.Instances != nil && *after.Instances == j.Instances
	leavesToAutoscaler := spec.Autoscale != nil && (req.Instances == nil || repeatsCurrent)
	if leavesToAutoscaler || (isOverridden && repeatsCurrent) {
		spec.Instances = nil
	}
	spec.MesosRole = after.MesosRole // a request expresses it exactly, so there is nothing to preserve
	setIfChanged(&spec.Owners, before.Owners, after.Owners)
	setIfChanged(&spec.Labels, before.Labels, after.Labels)
	setIfChanged(&spec.Limits, before.Limits, after.Limits)
	setIfChanged(&spec.Constraints, before.Constraints, after.Constraints)
	setIfChanged(&spec.Spread, before.Spread, after.Spread)
	setIfChanged(&spec.Schedule, before.Schedule, after.Schedule)
	setIfChanged(&spec.Retries, before.Retries, after.Retries)
	setIfChanged(&spec.Timeout, before.Timeout, after.Timeout)
	setIfChanged(&spec.MinShare, before.MinShare, after.MinShare)
	setIfChanged(&spec.Priority, before.Priority, after.Priority)
	setIfChanged(&spec.Restart, before.Restart, after.Restart)
	setIfChanged(&spec.MaxRunning, before.MaxRunning, after.MaxRunning)
	if spec.PerAgent && spec.Update != nil && spec.Update.Strategy == api.StrategyBlueGreen {
		spec.Update = nil
	}
	if spec.Kind != api.KindService || !isEquivalent(current, req) {
		c.storeRequest(&spec, req)
	}
	return &spec, nil
}

// setIfChanged sets a field if a client has changed it.
func setIfChanged[T any](field *T, before, after T) {
	if !reflect.DeepEqual(before, after) {
		*field = after
	}
}

// newRequestPauseReason is why a new request's job is paused.
const newRequestPauseReason = "awaits its first deploy"

// awaitsFirstDeploy reports whether no deploy of a request has succeeded yet. One that fails pauses the job again.
func awaitsFirstDeploy(j *api.Job) bool {
	return j.Paused && isPlaceholder(j)
}

const placeholderCommand = "true"

// isPlaceholder reports whether a job represents a request without a deploy.
func isPlaceholder(j *api.Job) bool {
	return j.Spec.Command == placeholderCommand &&
		j.Spec.Labels[migrate.TypeLabel] != "" && j.Spec.Labels[migrate.DeployLabel] == ""
}

// findDeployed returns the job of a request that has a deploy.
func (c *call) findDeployed(id string) (*api.Job, error) {
	j, err := c.findJob(id)
	if err == nil && isPlaceholder(j) {
		return nil, reject(http.StatusConflict, "Request %s has no deploy that succeeded: deploy it first", id)
	}
	return j, err
}

func (c *call) removeRequest() (any, error) {
	if err := c.decodeChecked(migrate.ActionSchema, new(actionBody)); err != nil {
		return nil, err
	}
	j, err := c.findJob(c.pathVar("request"))
	if err != nil {
		return nil, err
	}
	if _, err := c.RemoveJob(c.Context(), j.Job, client.WriteOptions{}); err != nil {
		return nil, err
	}
	return toRequest(j).Fields, nil
}
