package executor_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestStartup_ReportsFetchAndSetup(t *testing.T) {
	t.Parallel()
	script := []byte("#!/bin/sh\nsleep 0.3\n")
	slow := serve(t, func(w http.ResponseWriter, r *http.Request) {
		<-time.After(200 * time.Millisecond)
		content(script)(w, r)
	})
	d := withArtifact("./step", api.Artifact{URI: slow.URL + "/step", SHA256: digest(script)})
	d.Spec.Setup = []string{"./step"}
	r := start(t, d)
	end := r.await("FINISHED").report.Startup
	require.Equal(t, "STARTING/fetch STARTING/prepare RUNNING/run FINISHED/end", r.updates())
	all := r.agent.received()
	require.Equal(t, &api.StartupTimes{Unfinished: api.StartupFetch}, all[0].report.Startup)
	inSetup, running := all[1].report.Startup, all[2].report.Startup
	require.Equal(t, api.StartupSetup, inSetup.Unfinished)
	require.GreaterOrEqual(t, inSetup.Fetch, uint32(200))
	require.Equal(t, &api.StartupTimes{Fetch: inSetup.Fetch, Setup: running.Setup}, running)
	require.GreaterOrEqual(t, running.Setup, uint32(300))
	require.Equal(t, running, end, "the main process does not count")
}

func TestStartup_ExcludesAMainProcessWhoseUpdateWasHeld(t *testing.T) {
	t.Parallel()
	d := coalescing("sleep 0.5")
	r := start(t, d)
	end := r.awaitEnd("task-1").report
	r.shutdown()
	require.Empty(t, end.Startup.Unfinished)
	require.LessOrEqual(t, int64(end.Startup.Fetch+end.Startup.Setup), end.Coalesced.Starting-*end.Coalesced.Running+1)
}

func TestStartup_NamesThePartThatFailed(t *testing.T) {
	t.Parallel()
	d := definition("true")
	d.Spec.Setup = []string{"false"}
	require.Equal(t, api.StartupSetup, start(t, d).await("FAILED").report.Startup.Unfinished)
}
