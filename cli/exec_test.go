package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

func TestExec_RejectsInvalidUTF8(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{"GET /v1/volumes/v1": api.PersistentVolume{ID: "v1"}})
	for _, command := range [][]string{{"exec", "t-1"}, {"volume", "exec", "v1"}} {
		code, _, errs := r.run(append(command, "--", "rm", "caf\xe9")...)
		require.Equal(t, exit.Usage, code)
		require.Contains(t, errs, `"caf\xe9" is not valid UTF-8`)
	}
	require.Empty(t, r.lastWrite())
}

func TestExec_WarnsOfTTYWithoutATerminal(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, nil)
	_, _, errs := r.run("exec", "-it", "t-1")
	require.Contains(t, errs, "-t has no effect")
	_, _, errs = r.run("exec", "-i", "t-1")
	require.NotContains(t, errs, "warning")
}

func TestVolumeExec_SaysThatItWaitsInAPipeline(t *testing.T) {
	t.Parallel()
	r, p := newFakeAPI(t, map[string]any{"GET /v1/volumes/v1": api.PersistentVolume{ID: "v1"}}), openPTY(t)
	Run(t.Context(), []string{"volume", "exec", "v1", "--api", r.url},
		Streams{In: strings.NewReader(""), Out: io.Discard, Err: p.slave})
	p.await("Waiting up to 2 minutes")
}

func TestExec_UsesTheReadyTaskDuringADeploy(t *testing.T) {
	t.Parallel()
	const job = "web/devel/shop"
	r := newFakeAPI(t, map[string]any{"GET /v1/jobs/" + job + "/tasks": api.Page[api.Task]{Items: []api.Task{
		{ID: "t-old", Job: job, Instance: new(0), Deploy: 1, State: "running", Ready: true},
		{ID: "t-new", Job: job, Instance: new(0), Deploy: 2, State: "running"},
	}}})
	_, _, errs := r.run("exec", job+"/0", "--", "true")
	require.Contains(t, errs, "using t-old (deploy 1, ready). To use t-new (deploy 2, not ready), pass its ID")
	require.Contains(t, r.requests[len(r.requests)-1], "/tasks/t-old/")
}
