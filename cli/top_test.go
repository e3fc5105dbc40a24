package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestTop(t *testing.T) {
	t.Parallel()
	number, disk := 3, 5*api.MiB
	at := time.Now().Add(-3 * time.Hour)
	use := api.Usage{Job: "web/prod/shop", Task: "t-1", Instance: &number, Host: "node7", Tasks: 1, At: &at,
		Asked: api.Resources{CPUs: 1.01, Memory: 96 * api.MiB, Disk: 10 * api.MiB},
		Now:   api.Used{CPUs: .254, Memory: 90 * api.MiB, Disk: &disk},
		Peak:  api.Used{CPUs: 2, Memory: 91 * api.MiB, Disk: &disk}}
	r := newFakeAPI(t, map[string]any{
		"GET /v1/usage": api.UsageReport{Items: []api.Usage{use}, Total: use, More: true, Unmeasured: 2},
	})
	code, out, errs := r.run("top", "web/prod/*", "--sort", "memory", "-n", "1")
	require.Zero(t, code, errs)
	require.Equal(t, []string{"GET /v1/usage?job=web%2Fprod%2F%2A&limit=1&sort=memory"}, r.requests)
	require.Contains(t, out,
		"1 task: 0.25 of 1.01 CPUs, 90MiB of 96MiB of memory, 5MiB of 10MiB of disk; 2 more not measured yet\n")
	require.Regexp(t,
		`JOB +INSTANCE +HOST +CPUS +OF +PEAK +MEMORY +OF +PEAK +DISK +OF +MEASURED\nweb/prod/shop +3 +node7 +0.25 +1.01 +2.00 +90MiB +96MiB +91MiB +5MiB +10MiB +3h ago\n`, out)
	require.Contains(t, errs, "note: there are more")

	r.requests = nil
	code, out, errs = r.run("top", "--jobs", "--team", "web")
	require.Zero(t, code, errs)
	require.Equal(t, []string{"GET /v1/usage?by=job&limit=1000&sort=cpus&team=web"}, r.requests)
	require.Regexp(t, `JOB +TASKS +CPUS.*\nweb/prod/shop +1 +0.25`, out)

	use.Asked.Disk = 0
	noDisk := newFakeAPI(t, map[string]any{"GET /v1/usage": api.UsageReport{Items: []api.Usage{use}, Total: use}})
	_, out, _ = noDisk.run("top")
	require.Contains(t, out, "of memory, 5MiB of disk\n")

	emptyMsg := newFakeAPI(t, map[string]any{"GET /v1/usage": api.UsageReport{}})
	code, out, _ = emptyMsg.run("top")
	require.Zero(t, code)
	require.Contains(t, out, "No task that matches has been measured")
}

func TestTop_NamesWhyUsageIsMissing(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{"GET /v1/usage": api.UsageReport{Unmeasured: 1, Unreported: 1}})
	code, out, errs := r.run("top", "web/prod/shop")
	require.Zero(t, code, errs)
	require.Contains(t, out, "report no usage for 1 task.\nclusterd 0.9.0")
}

func TestTop_FailsForAnUnknownJob(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{"GET /v1/usage": api.UsageReport{}})
	code, out, _ := r.run("top", "web/prod/nope")
	require.NotZero(t, code)
	require.Empty(t, out)
	code, _, errs := r.run("top", "web/prod/n*")
	require.Zero(t, code, errs)
}
