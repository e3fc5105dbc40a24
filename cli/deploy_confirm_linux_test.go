package cli

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

func TestDeploy_SendsTheRevisionsThatItShowed(t *testing.T) {
	t.Parallel()
	const job = "job: web/prod/%s\nkind: batch\ncommand: ./run\nresources: {cpus: 1, memory: 64MiB}\n"
	superseded := &api.Problem{Status: http.StatusPreconditionFailed, Type: api.ProblemSuperseded, Detail: "by ann"}
	for want, text := range map[string]string{
		`"based_on":7`: fmt.Sprintf(job, "a"),
		`"based_on":{"web/prod/a":7,"web/prod/b":0}`: fmt.Sprintf(job+"---\n"+job, "a", "b"),
	} {
		r := newFakeAPI(t, map[string]any{
			"POST /v1/jobs/web/prod/a/plan":    api.Plan{Job: "web/prod/a", IntentRevision: 7},
			"POST /v1/jobs/web/prod/b/plan":    api.Plan{Job: "web/prod/b"},
			"POST /v1/jobs/web/prod/a/deploys": superseded,
			"POST /v1/deploy-groups":           superseded,
		})
		p := openPTY(t)
		code := p.run(r, "deploy", file(t, text))
		p.await("[y/N]")
		fmt.Fprintln(p.master, "y")
		require.Equal(t, exit.Superseded, <-code)
		require.Contains(t, r.lastWrite(), want)
		r.run("deploy", file(t, text), "--yes")
		require.NotContains(t, r.lastWrite(), "based_on")
	}
}
