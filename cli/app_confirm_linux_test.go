package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

func TestTerminal_ChangesOnlyWhatWasConfirmed(t *testing.T) {
	t.Parallel()
	job := func(name string, intent uint64) api.Job {
		return api.Job{Job: "web/prod/" + name, Kind: api.KindService, IntentRevision: intent, Production: true}
	}
	for command, wantWrite := range map[string]string{
		"pause web/prod/*": "POST /v1/jobs/web/prod/b/pause",
		"pause web/prod/a": "", "job remove web/prod/a": "", "scale web/prod/a 0": "", "restart web/prod/a": "",
	} {
		p := openPTY(t)
		r := newFakeAPI(t, map[string]any{
			"GET /v1/jobs":            api.Page[api.Job]{Items: []api.Job{job("a", 1), job("b", 1)}},
			"GET /v1/jobs/web/prod/a": job("a", 1), "GET /v1/jobs/web/prod/b": job("b", 1),
			"POST /v1/jobs/web/prod/b/pause": api.Written{Changed: true},
		})
		code := p.run(r, strings.Fields(command)...)
		p.await("[y/N]")
		r.mu.Lock()
		r.responses["GET /v1/jobs"] = api.Page[api.Job]{Items: []api.Job{job("c", 1)}}
		r.responses["GET /v1/jobs/web/prod/a"] = job("a", 2)
		r.mu.Unlock()
		fmt.Fprintln(p.master, "y")
		require.Equal(t, exit.Superseded, <-code, command)
		require.Equal(t, wantWrite, r.lastWrite(), command)
	}
}
