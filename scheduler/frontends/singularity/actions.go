package singularity

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	migrate "github.com/perigee-sched/perigee/migrate/singularity"
)

// actionBody is the body of the calls that scale, pause, unpause, bounce or kill.
type actionBody struct {
	Message     string `json:"message"`
	Duration    int64  `json:"durationMillis"`
	Instances   *int   `json:"instances"`
	Incremental bool   `json:"incremental"`
	Bounce      *bool  `json:"bounce"`
	SkipHealth  bool   `json:"skipHealthchecks"`
}

func (c *actionBody) duration() time.Duration { return time.Duration(c.Duration) * time.Millisecond }

// applyAction decodes the body, calls do with the request's job, and returns the request afterwards.
func (c *call) applyAction(
	find func(id string) (*api.Job, error), do func(j *api.Job, body *actionBody) error,
) (any, error) {
	var body actionBody
	if err := c.decodeChecked(migrate.ActionSchema, &body); err != nil {
		return nil, err
	}
	j, err := find(c.pathVar("request"))
	if err != nil {
		return nil, err
	}
	if err := do(j, &body); err != nil {
		return nil, err
	}
	return c.loadParent(c.pathVar("request"))
}

func (c *call) scale() (any, error) { return c.applyAction(c.findJob, c.scaleJob) }

func (c *call) scaleJob(j *api.Job, body *actionBody) (err error) {
	r := toRequest(j)
	switch {
	case body.Instances == nil:
		return reject(http.StatusBadRequest, "instances is missing")
	case j.Kind != api.KindService && body.Duration == 0:
		r.Instances, r.Fields["instances"] = body.Instances, *body.Instances
		return c.changeRequest(r)
	case r.MaxScale > 0 && *body.Instances > r.MaxScale:
		return reject(http.StatusBadRequest, "instances is more than the request's maxScale, %d", r.MaxScale)
	case body.Duration > 0:
		_, err = c.ScaleJobFor(c.Context(), j.Job, *body.Instances, body.duration(), client.WriteOptions{})
	default:
		_, err = c.ScaleJob(c.Context(), j.Job, *body.Instances, client.WriteOptions{})
	}
	if err == nil && *cmp.Or(body.Bounce, &r.BounceAfterScale) && !j.Paused {
		_, err = c.Bounce(c.Context(), j.Job, api.BounceRequest{Incremental: body.Incremental}, client.WriteOptions{})
	}
	return err
}

func (c *call) skipHealth() (any, error) {
	return c.applyAction(c.findDeployed, func(j *api.Job, body *actionBody) (err error) {
		switch {
		case !body.SkipHealth:
			_, err = c.HeedHealth(c.Context(), j.Job, client.WriteOptions{})
		case body.Duration == 0:
			err = reject(http.StatusBadRequest, "durationMillis is missing: checks are skipped for a limited time")
		default:
			_, err = c.SkipHealth(c.Context(), j.Job, body.duration(), client.WriteOptions{})
		}
		return err
	})
}

func (c *call) pause() (any, error) {
	return c.applyAction(c.findDeployed, func(j *api.Job, body *actionBody) error {
		if body.Duration > 0 {
			_, err := c.PauseJobFor(c.Context(), j.Job, body.Message, body.duration(), client.WriteOptions{})
			return err
		}
		_, err := c.PauseJob(c.Context(), j.Job, body.Message, client.WriteOptions{})
		return err
	})
}

func (c *call) unpause() (any, error) {
	return c.applyAction(c.findDeployed, func(j *api.Job, _ *actionBody) error {
		_, err := c.ResumeJob(c.Context(), j.Job, client.WriteOptions{})
		return err
	})
}

func (c *call) bounce() (any, error) {
	return c.applyAction(c.findDeployed, func(j *api.Job, body *actionBody) error {
		_, err := c.Bounce(c.Context(), j.Job, api.BounceRequest{Incremental: body.Incremental,
			DeployNotes: api.DeployNotes{Message: body.Message}}, client.WriteOptions{})
		return err
	})
}

// keepChange makes a temporary number of instances or pause permanent.
func (c *call) keepChange() (any, error) {
	return c.applyAction(c.findDeployed, func(j *api.Job, _ *actionBody) (err error) {
		switch action := api.TimedKind(c.pathVar("action")); {
		case !slices.ContainsFunc(j.Timed, func(t api.TimedAction) bool { return t.Action == action }):
			err = reject(http.StatusNotFound, "%s has no expiring %s", c.pathVar("request"), action)
		case action == api.TimedPause:
			_, err = c.PauseJob(c.Context(), j.Job, j.PauseReason, client.WriteOptions{})
		case j.Spec.Autoscale != nil:
			err = reject(http.StatusConflict, "%s is autoscaled, so every scale expires: "+
				"change autoscale.min in the job %s instead", c.pathVar("request"), j.Job)
		default:
			_, err = c.ScaleJob(c.Context(), j.Job, j.Instances, client.WriteOptions{})
		}
		return err
	})
}
