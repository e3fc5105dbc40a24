package httpapi

import (
	"net/http"

	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	jobSegments = "/{team}/{stage}/{name}"
	jobPath     = "/v1/jobs" + jobSegments
	deployPath  = jobPath + "/deploys/{number}"
	taskPath    = "/v1/tasks/{task}"
)

// JobPath names a job.
type JobPath struct {
	Team  string `path:"team" maxLength:"63" doc:"Team that owns the job"`
	Stage string `path:"stage" maxLength:"63" doc:"Stage of the job"`
	Name  string `path:"name" maxLength:"63" doc:"Name of the job"`
}

func (p JobPath) key() string { return p.Team + "/" + p.Stage + "/" + p.Name }

// lookup returns the job's record, or a 404 error.
func (p JobPath) lookup(v *engine.View) (*record.Job, error) {
	if r := v.Job(p.key()); r != nil {
		return r, nil
	}
	return nil, newProblem(http.StatusNotFound, "there is no job %s", p.key()).withKind("not-found")
}

// TaskPath names a task.
type TaskPath struct {
	Task string `path:"task" maxLength:"255" doc:"ID of the task"`
}

// lookup returns the task's record, or a 404 error.
func (p TaskPath) lookup(v *engine.View) (*record.Task, error) {
	if t := v.Task(p.Task); t != nil {
		return t, nil
	}
	return nil, p.notFound()
}

func (p TaskPath) notFound() *problem {
	return newProblem(http.StatusNotFound, "there is no task %s, or it is no longer kept", p.Task).withKind("not-found")
}

// GroupPath names a deploy group.
type GroupPath struct {
	Group string `path:"group" maxLength:"255" doc:"ID of the deploy group"`
}

// lookup returns the group's record, or a 404 error.
func (p GroupPath) lookup(v *engine.View) (*record.Group, error) {
	if g := v.Group(p.Group); g != nil {
		return g, nil
	}
	return nil, p.notFound()
}

func (p GroupPath) notFound() *problem {
	return newProblem(http.StatusNotFound, "there is no deploy group %s, or it is no longer kept",
		p.Group).withKind("not-found")
}

// WebhookPath names a webhook.
type WebhookPath struct {
	Webhook string `path:"webhook" maxLength:"255" doc:"ID of the webhook"`
}

// lookup returns the webhook's record, or a 404 error.
func (p WebhookPath) lookup(v *engine.View) (*record.Webhook, error) {
	if w := v.Webhook(p.Webhook); w != nil {
		return w, nil
	}
	return nil, p.notFound()
}

func (p WebhookPath) notFound() *problem {
	return newProblem(http.StatusNotFound, "there is no webhook %s", p.Webhook).withKind("not-found")
}

// TokenPath names a token.
type TokenPath struct {
	Token string `path:"token" maxLength:"255" doc:"ID of the token"`
}

// lookup returns the token's record, or a 404 error.
func (p TokenPath) lookup(v *engine.View) (*record.Token, error) {
	if t := v.Token(p.Token); t != nil {
		return t, nil
	}
	return nil, p.notFound()
}

func (p TokenPath) notFound() *problem {
	return newProblem(http.StatusNotFound, "there is no token %s", p.Token).withKind("not-found")
}

// SecretPath names a stored secret.
type SecretPath struct {
	Team  string `path:"team" maxLength:"63" doc:"Team that owns the secret"`
	Name  string `path:"name" maxLength:"63" doc:"Name of the secret"`
	Stage string `query:"stage" maxLength:"63" doc:"Stage whose jobs use this secret instead of the one of the whole team"`
}

func (p SecretPath) key() string {
	if p.Stage == "" {
		return p.Team + "/" + p.Name
	}
	return p.Team + "/" + p.Stage + "/" + p.Name
}

// grant returns a role for all jobs that can use the secret.
func (p SecretPath) grant(role access.Role) access.Grant {
	g := access.Grant{Role: role, Team: p.Team}
	if p.Stage != "" {
		g.Stages = []string{p.Stage}
	}
	return g
}

func (p SecretPath) notFound() *problem {
	return newProblem(http.StatusNotFound, "there is no secret %s", p.key()).withKind("not-found")
}
