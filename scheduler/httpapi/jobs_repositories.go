package httpapi

import (
	"context"
	"net/http"

	"github.com/gorilla/mux"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// repositoryHandlers handles operations on Git repositories.
type repositoryHandlers struct{ *handlerDeps }

// RepositoryPath names a Git repository.
type RepositoryPath struct {
	Repository string `path:"repository" maxLength:"63" doc:"Name of the repository in the schedulers' configuration"`
}

func (p RepositoryPath) notFound() *problem {
	return newProblem(http.StatusNotFound,
		"no repository %q is followed: operators add them to the file in repositories.file",
		p.Repository).withKind("not-found")
}

// asReader returns the principal whose grants limit c's view of repositories, or nil if c sees everything.
func (c *caller) asReader() *access.Principal {
	if c.seesAll() {
		return nil
	}
	return &c.Principal
}

// seesRepository reports whether c may know of a repository.
func (s *handlerDeps) seesRepository(c *caller, v *engine.View, name string) bool {
	_, ok := s.Repositories.Get(v, name, c.asReader())
	return ok
}

type listRepositoriesInput struct {
	ReadParams
	Job string `query:"job" maxLength:"255" doc:"Only the repositories that deploy this job, given as team/stage/name. Each then lists only that job"`
}

func (s repositoryHandlers) list(
	ctx context.Context, v *engine.View, in *listRepositoriesInput,
) (*opResponse[api.Page[api.Repository]], error) {
	if s.Repositories == nil {
		return singlePage([]api.Repository{}), nil
	}
	reader := callerOf(ctx).asReader()
	if in.Job == "" {
		return singlePage(s.Repositories.List(v, reader)), nil
	}
	if _, _, _, err := api.ParseJobKey(in.Job); err != nil {
		return nil, invalidInput("query.job", in.Job, "is not a job: write it as team/stage/name")
	}
	return singlePage(s.Repositories.Sources(v, in.Job, reader)), nil
}

type repositoryInput struct {
	RepositoryPath
	ReadParams
}

func (s repositoryHandlers) get(
	ctx context.Context, v *engine.View, in *repositoryInput,
) (*opResponse[api.Repository], error) {
	r, err := s.find(callerOf(ctx), v, in.RepositoryPath)
	if err != nil {
		return nil, err
	}
	if callerOf(ctx).mayCheck(r) {
		r.Actions = api.Actions{"check-repository"}
	}
	return reply(r), nil
}

func (c *caller) mayCheck(r api.Repository) bool {
	return c.unrestricted || c.MayAny(access.Deployer, r.Teams, r.Stages)
}

func (s repositoryHandlers) find(c *caller, v *engine.View, path RepositoryPath) (api.Repository, error) {
	if s.Repositories != nil {
		if r, ok := s.Repositories.Get(v, path.Repository, c.asReader()); ok {
			return r, nil
		}
	}
	return api.Repository{}, path.notFound()
}

func (s repositoryHandlers) check(ctx context.Context, in *RepositoryPath) (*opResponse[api.Repository], error) {
	c := callerOf(ctx)
	r, err := s.find(c, s.Scheduler.View(), *in)
	if err != nil {
		return nil, err
	}
	if !c.mayCheck(r) {
		return nil, c.forbidden("this requires the role of deployer in a team and stage of the repository")
	}
	if err := s.Repositories.Check(ctx, in.Repository); err != nil {
		return nil, newProblem(http.StatusServiceUnavailable, "%v: try again", err).withKind("unavailable").
			retryAfter(1)
	}
	r, err = s.find(c, s.Scheduler.View(), *in)
	if err != nil {
		return nil, err
	}
	return reply(r), nil
}

// maxPushBytes is the maximum size of a push notification. It equals GitHub's limit.
const maxPushBytes = 25 << 20

func (s repositoryHandlers) push(w http.ResponseWriter, r *http.Request) {
	name := mux.Vars(r)["repository"]
	if s.Repositories == nil {
		RepositoryPath{name}.notFound().write(w)
		return
	}
	if err := s.Repositories.Push(name, r.Header, http.MaxBytesReader(w, r.Body, maxPushBytes)); err != nil {
		newProblem(http.StatusUnauthorized, "%v", err).withKind("unauthorized").write(w)
		return
	}
	w.WriteHeader(http.StatusAccepted)
}
