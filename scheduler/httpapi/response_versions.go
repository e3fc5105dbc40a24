package httpapi

import (
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humamux"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

// withVersions returns the problem with the versions of both sides, if it is about an unknown route or field and comes
// from the command line, whose User-Agent has its version. The original stays unchanged, since requests may share it.
func (p *problem) withVersions(r *http.Request) *problem {
	client, isCommandLine := strings.CutPrefix(r.UserAgent(), "perigee/")
	if !isCommandLine || !p.IsAboutUnknownName() {
		return p
	}
	named := *p
	scheduler := writerOf(r.Context()).Header().Get(api.HeaderVersion)
	named.NameVersions(api.Versions{Client: strict.Shorten(client), Scheduler: scheduler})
	return &named
}

// addVersions applies withVersions to the errors of handlers.
func addVersions(ctx huma.Context, _ string, body any) (any, error) {
	p, isProblem := body.(*problem)
	if !isProblem {
		return body, nil
	}
	r, _ := humamux.Unwrap(ctx)
	return p.withVersions(r), nil
}
