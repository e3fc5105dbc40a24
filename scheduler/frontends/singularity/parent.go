package singularity

import (
	"net/http"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	migrate "github.com/perigee-sched/perigee/migrate/singularity"
)

// parent is a request with its deploys and tasks: Singularity's SingularityRequestParent.
type parent struct {
	Request      object           `json:"request"`
	State        string           `json:"state"`
	Deploys      *deployState     `json:"requestDeployState,omitempty"`
	Active       object           `json:"activeDeploy,omitempty"`
	Pending      object           `json:"pendingDeploy,omitempty"`
	PendingState *pendingDeploy   `json:"pendingDeployState,omitempty"`
	Tasks        map[string][]any `json:"taskIds,omitempty"`
}

type deployState struct {
	Request string  `json:"requestId"`
	Active  *marker `json:"activeDeploy,omitempty"`
	Pending *marker `json:"pendingDeploy,omitempty"`
}

func (c *call) getRequest() (any, error) { return c.loadParent(c.pathVar("request")) }

// loadParent returns the current state of a request, with its deploys and tasks.
func (c *call) loadParent(id string) (*parent, error) {
	j, err := c.findJob(id)
	if err != nil {
		return nil, err
	}
	out, err := c.loadSummary(j)
	if err != nil {
		return nil, err
	}
	out.Tasks = map[string][]any{
		"healthy": {}, "notYetHealthy": {}, "pending": {}, "cleaning": {}, "loadBalanced": {}, "killed": {},
	}
	tasks, err := c.allTasks(client.TaskFilter{Job: j.Job})
	if err != nil {
		return nil, err
	}
	resolver, err := c.newIDResolver(j.Job)
	if err != nil {
		return nil, err
	}
	for i := range tasks {
		t := &tasks[i]
		state := "notYetHealthy"
		switch {
		case t.LaunchedAt == nil:
			out.Tasks["pending"] = append(out.Tasks["pending"], resolver.toPendingTaskID(id, t))
			continue
		case t.Stopping != "":
			state = "cleaning"
		case t.Ready || t.Run != "":
			state = "healthy"
		}
		out.Tasks[state] = append(out.Tasks[state], resolver.toTaskID(id, t))
	}
	return out, nil
}

// loadSummary returns a request without its tasks.
func (c *call) loadSummary(j *api.Job) (*parent, error) {
	id := j.Spec.Labels[migrate.RequestLabel]
	out := &parent{Request: toRequest(j).Fields, State: "ACTIVE", Deploys: &deployState{Request: id}}
	if j.Paused && !awaitsFirstDeploy(j) {
		out.State = "PAUSED"
	}
	d := j.LatestDeploy
	switch {
	case d == nil || !hasClientID(d) && awaitsFirstDeploy(j):
		return out, nil // the request has no deploy yet
	case !d.State.Over() && d.Kind == api.DeployOfSpec:
		full, err := c.Deploy(c.Context(), j.Job, d.Number)
		if err != nil {
			return nil, err
		}
		out.Pending, out.PendingState, out.Deploys.Pending = toDefinition(id, deployID(d), full.Spec),
			toPendingDeploy(id, d), toMarker(id, d)
		if d.From != 0 {
			if full, err = c.Deploy(c.Context(), j.Job, d.From); err != nil {
				return nil, err
			}
			out.setActive(full.Spec, full.CreatedAt)
		}
		if out.State == "PAUSED" {
			out.State = "DEPLOYING_TO_UNPAUSE"
		}
	default:
		out.setActive(j.Spec, d.CreatedAt)
	}
	return out, nil
}

// setActive sets the active deploy, unless s is the placeholder spec of a request without a deploy.
func (p *parent) setActive(s *api.Spec, since time.Time) {
	if id := s.Labels[migrate.DeployLabel]; id != "" {
		p.Active = toDefinition(p.Deploys.Request, id, s)
		p.Deploys.Active = &marker{Request: p.Deploys.Request, Deploy: id, Timestamp: since.UnixMilli()}
	}
}

// forEachRequest calls f with the job of each request.
func (c *call) forEachRequest(f func(*api.Job) error) error {
	for cursor := ""; ; {
		page, err := c.Jobs(c.Context(), client.JobFilter{
			Labels: []string{migrate.RequestLabel}, Limit: 1000, Cursor: cursor,
		})
		if err != nil {
			return err
		}
		for _, item := range page.Items {
			j, err := c.Job(c.Context(), item.Job)
			if hasStatus(err, http.StatusNotFound) {
				continue // removed since
			}
			if err == nil && c.isRequest(j) {
				err = f(j)
			}
			if err != nil {
				return err
			}
		}
		if cursor = page.Next; cursor == "" {
			return nil
		}
	}
}

// listRequests lists all requests, or those in the state in the path.
func (c *call) listRequests() (any, error) {
	out, types := []*parent{}, c.URL.Query()["requestType"]
	err := c.forEachRequest(func(j *api.Job) error {
		if len(types) > 0 && !slices.Contains(types, toRequest(j).Type) {
			return nil
		}
		p, err := c.loadSummary(j)
		if err == nil && c.FormValue("includeFullRequestData") == "true" {
			p, err = c.loadParent(p.Deploys.Request)
		}
		if state := c.pathVar("state"); err == nil && (state == "" || (state == "paused") == (p.State == "PAUSED")) {
			out = append(out, p)
		}
		return err
	})
	return out, err
}

func (c *call) listTaskIDs() (any, error) {
	p, err := c.loadParent(c.pathVar("request"))
	if err != nil {
		return nil, err
	}
	return p.Tasks, nil
}
