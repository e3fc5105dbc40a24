package daemon

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/ui"
)

// withUI wraps the API in the web interface, which is also a client of it.
func (p *process) withUI(api http.Handler) (http.Handler, error) {
	api, err := p.withMarathonAPI(p.withSingularityAPI(api))
	if err != nil {
		return nil, err
	}
	var issuer ui.Issuer
	if c := p.Config.Access.OIDC; p.oidc != nil && c.ClientID != "" {
		issuer = p.oidc.Client(c.ClientID, c.ClientSecret)
	}
	p.ui, err = ui.New(ui.Options{
		API: api, Role: func(operation string) access.Role { return p.api.RoleOf(operation) },
		TLS: strings.HasPrefix(p.siteURL(), "https:"), BasePath: p.basePath(),
		Log: p.Log.With("part", "ui"), Now: p.Now, SignOuts: signOuts{p},
		Secret: func() []byte { return p.engine.View().Cluster().GetSecret() },
		Loaded: func(ctx context.Context) error {
			_, err := p.engine.Await(ctx, func(v *engine.View) bool { return v.Loaded })
			return err
		},
		Changes: p.watchChanges, Issuer: issuer, Cluster: p.Config.Cluster, OpenAPI: httpapi.OpenAPI,
		ParseSpec: parseEditedSpec,
	})
	if err != nil {
		return nil, err
	}
	site := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if ui.Owns(r) {
			p.ui.ServeHTTP(w, r)
		} else {
			api.ServeHTTP(w, r)
		}
	})
	return stripBasePath(p.basePath(), p.guardPlainHTTP(site)), nil
}

// siteURL returns the URL for users, as in links.
func (p *process) siteURL() string { return p.Config.API.SiteURL(p.url) }

// signOuts implements ui.SignOuts with components that are created after the web interface.
type signOuts struct{ p *process }

func (s signOuts) SignOut(ctx context.Context, session string, keepFor time.Duration) error {
	return s.p.api.SignOut(ctx, session, keepFor)
}

func (s signOuts) IsSignedOut(session string) bool { return s.p.engine.View().IsSignedOut(session) }

// followRetryDelay is how long watchChanges waits before it retries, after an error because the journal is not loaded
// yet or events were dropped.
const followRetryDelay = time.Second

// watchChanges reports the subject of each event until ctx ends.
func (p *process) watchChanges(ctx context.Context, changed func(ui.Change)) {
	for ctx.Err() == nil {
		follower, err := p.engine.Follow("")
		for err == nil {
			var events []engine.Published
			events, err = follower.Next(ctx)
			for _, e := range events {
				changed(ui.Change{Job: e.Event.Job, Task: e.Event.Task, Agent: e.Event.Agent, Host: e.Event.Host,
					Members: e.Event.About})
			}
		}
		retry.Sleep(ctx, followRetryDelay)
	}
}

// parseEditedSpec reads the text of the web interface's editor, and locates its mistakes by line.
func parseEditedSpec(job, text string) (*api.Spec, error) {
	spec, err := config.SpecOf(job, text)
	invalid, ok := errors.AsType[*config.Error](err)
	if !ok {
		return spec, err
	}
	problem := &api.Problem{Status: http.StatusUnprocessableEntity, Title: "Invalid job spec"}
	for _, p := range invalid.Problems {
		location := p.Path
		if p.Line > 0 {
			location = strings.TrimSuffix(fmt.Sprintf("line %d, %s", p.Line, p.Path), ", ")
		}
		problem.Errors = append(problem.Errors, api.ProblemField{Location: location, Message: p.Message})
	}
	return nil, problem
}
