package singularity

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	report "github.com/perigee-sched/perigee/migrate"
	migrate "github.com/perigee-sched/perigee/migrate/singularity"
)

// submission is the body of POST /deploys, and what is derived from it.
type submission struct {
	Deploy  object `json:"deploy"`
	Updated object `json:"updatedRequest"`
	Message string `json:"message"`
	Unpause bool   `json:"unpauseOnSuccessfulDeploy"`

	deploy *migrate.Deploy
	sums   map[string]string // by URI, so that a retry downloads nothing again
	run    *api.NewRun       // follows the deploy
}

func (c *call) startDeploy() (_ any, err error) {
	sub := &submission{sums: map[string]string{}}
	if err := c.decodeBody(sub); err != nil {
		return nil, err
	}
	sub.deploy, err = migrate.ParseDeploy(toJSON(sub.Deploy))
	if err != nil {
		return nil, err
	}
	id := sub.deploy.RequestID
	if id == "" || sub.deploy.ID == "" {
		return nil, reject(http.StatusBadRequest, "deploy.requestId or deploy.id is missing")
	}
	j, err := c.modify(id, func(j *api.Job) (*api.DeployRequest, error) { return c.translateDeploy(j, sub) })
	if err == nil && sub.run != nil {
		_, err = c.StartRuns(c.Context(), j.Job, []api.NewRun{*sub.run}, client.WriteOptions{})
	}
	if err != nil {
		return nil, err
	}
	return c.loadParent(id)
}

// translateDeploy returns the deploy that applies a client's deploy to a job.
func (c *call) translateDeploy(j *api.Job, sub *submission) (*api.DeployRequest, error) {
	d := sub.deploy
	if earlier, err := c.findDeploy(j, d.ID); err == nil && hasClientID(earlier) {
		return nil, reject(http.StatusBadRequest, "%s already has a deploy %s: choose another id", d.RequestID, d.ID)
	}
	spec, r, err := c.baseOf(j, sub)
	if err != nil {
		return nil, err
	}
	translated := &report.Job{Spec: spec}
	d.Apply(translated, c.target(r))
	if err := c.review(d.Findings, translated.Notes...); err != nil {
		return nil, err
	}
	acceptArguments(spec)
	if err := cmp.Or(c.planRun(spec, sub), c.addChecksums(spec, sub.sums)); err != nil {
		return nil, err
	}
	first := awaitsFirstDeploy(j)
	if u := spec.Update; first && u != nil {
		// There are no instances to keep until the new ones serve, and the placeholder spec should not run.
		if len(u.Steps) > 0 {
			c.warn("steps", "the first deploy of a request starts all instances at once")
		}
		u.Strategy, u.Keep, u.Steps, u.Batch = api.StrategyRolling, nil, nil, api.Portions{"100%"}
	}
	if !storeDeploy(spec, d) {
		c.warn("deploy", tooLarge)
	}
	return &api.DeployRequest{
		Spec: spec, Resume: sub.Unpause || first, Replace: first || isRequestChange(j.LatestDeploy),
		DeployNotes: api.DeployNotes{
			Message: c.withDifferences(cmp.Or(sub.Message, d.Version)),
			Links:   map[string]string{deployLink: c.deployURL(d.RequestID, d.ID)},
		},
	}, nil
}

// baseOf returns the spec and the request that a deploy applies to.
func (c *call) baseOf(j *api.Job, sub *submission) (spec *api.Spec, r *migrate.Request, err error) {
	spec, r = new(*j.Spec), toRequest(j)
	spec.Instances = nil
	if sub.Updated != nil {
		if r, err = migrate.ParseRequest(toJSON(sub.Updated)); err != nil {
			return nil, nil, err
		} else if r.ID != sub.deploy.RequestID {
			return nil, nil, reject(http.StatusBadRequest, "updatedRequest.id must equal deploy.requestId")
		}
		if spec, err = c.mergeRequest(j, r); err != nil {
			return nil, nil, err
		}
	}
	spec.PerAgent = r.IsPerAgent() // a placeholder never is
	c.storeRequest(spec, r)
	return spec, r, nil
}

func (c *call) target(r *migrate.Request) migrate.Target {
	agents, _ := c.Agents(c.Context()) // if they are unknown, some may have a rack
	noRacks := len(agents) > 0 &&
		!slices.ContainsFunc(agents, func(a api.Agent) bool { return a.Attributes[migrate.RackAttribute] != "" })
	return migrate.Target{Request: r, NoRacks: noRacks, Agents: len(agents)}
}

// planRun checks the run that follows a deploy before anything is deployed.
func (c *call) planRun(s *api.Spec, sub *submission) (err error) {
	if sub.deploy.Run == nil && s.Labels[migrate.TypeLabel] != migrate.TypeRunOnce {
		return nil
	}
	body := runBody{ID: sub.deploy.ID}
	if err = c.decodeObject(sub.deploy.Run, migrate.RunSchema, &body); err == nil {
		sub.run, err = c.newRun(s, &body)
	}
	return err
}

func (c *call) addChecksums(s *api.Spec, sums map[string]string) (err error) {
	for i, a := range s.Artifacts {
		if sums[a.URI] == "" && !strings.HasPrefix(a.URI, "file:") {
			if sums[a.URI], err = c.checksum(s.Job, a.URI); err != nil {
				return err
			}
		}
		s.Artifacts[i].SHA256 = sums[a.URI]
	}
	return nil
}

// checksum returns the SHA-256 of an artifact, for which Singularity's deploys have no field.
func (c *call) checksum(job, uri string) (string, error) {
	if c.Checksum == nil {
		return "", reject(http.StatusBadRequest, "%s has no checksum, which Perigee requires: "+
			"set singularity.checksums on the schedulers to compute it at each deploy, or deploy a job file", uri)
	}
	sum, err := c.Checksum(c.Context(), job, uri)
	if err != nil && c.Context().Err() == nil { // the store is the caller's choice
		return "", reject(http.StatusBadRequest, "%v", err)
	}
	return sum, err
}
