package cli

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// TestNextRun checks that the next run of a cron job is shown in its time zone, or why there is none.
func TestNextRun(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 11, 21, 22, 30, 0, 0, time.UTC)
	o := &output{now: func() time.Time { return now }}
	cron := func(zone string, in time.Duration) api.Job {
		next := now.Add(in)
		return api.Job{State: "idle", Spec: &api.Spec{Schedule: &api.Schedule{Zone: zone}}, NextRun: &next}
	}
	paused, removing, never := cron("UTC", 0), cron("UTC", 0), cron("UTC", 0)
	paused.Paused, paused.NextRun = true, nil
	removing.State, removing.NextRun = "removing", nil
	never.NextRun = nil
	for _, c := range []struct {
		job      api.Job
		wantText string
	}{
		{cron("UTC", time.Hour), "next run at 23:30 UTC, in 1h"},
		{cron("Europe/Berlin", 20*time.Minute), "next run at 23:50 Europe/Berlin, in 20m"},
		{cron("Europe/Berlin", time.Hour), "next run at 2026-11-22 00:30 Europe/Berlin, in 1h"},
		{cron("Asia/Tokyo", time.Hour), "next run at 08:30 Asia/Tokyo, in 1h"}, // the next day in Tokyo
		{cron("UTC", 90*time.Second), "next run at 22:31:30 UTC, in 1m"},
		{cron("Mars/Olympus_Mons", time.Hour), "next run at 23:30 UTC, in 1h"},
		{cron("UTC", -time.Second), "a run is due"},
		{paused, "no runs while it is paused"},
		{removing, "no more runs: it is being removed"},
		{never, "no more runs: no future time matches it"},
	} {
		require.Equal(t, c.wantText, describeNextRun(o, &c.job))
	}
}

// TestPause_DescribesEffect checks the description for services, which stop, and for runs, which continue.
func TestPause_DescribesEffect(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		kind     api.Kind
		tasks    api.Counts
		wantText string
	}{
		{api.KindService, api.Counts{Running: 2}, "is paused: its tasks are being stopped."},
		{api.KindService, api.Counts{}, "is paused: its tasks are stopped."},
		{api.KindBatch, api.Counts{}, "is paused: no runs start."},
		{api.KindBatch, api.Counts{Running: 1, Pending: 1},
			"is paused: no runs start; 1 run waits until it is resumed; 1 active run continues."},
		{api.KindCron, api.Counts{Running: 2, Starting: 1},
			"is paused: no runs start, and runs that are due are skipped; 3 active runs continue."},
	} {
		job := api.Job{Job: "web/devel/hello", Kind: c.kind, State: "idle", Tasks: c.tasks}
		responses := map[string]any{"GET " + helloPath: job, "POST " + helloPath + "/pause": api.Written{Changed: true}}
		code, out, errs := newFakeAPI(t, responses).run("pause", "web/devel/hello")
		require.Zero(t, code, errs)
		require.Contains(t, out, c.wantText)
	}
}

// TestCron_InWords checks that users can read when a cron job runs, next to what they wrote.
func TestCron_InWords(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "backup.yaml")
	require.NoError(t, os.WriteFile(path, []byte(`job: ops/prod/backup
kind: cron
command: ./backup
schedule: {cron: "30 3 L * *", zone: Europe/Berlin}
resources: {cpus: 0.1, memory: 16MiB}
`), 0o600))
	code, out, errs := newFakeAPI(t, nil).run("validate", path)
	require.Zero(t, code, errs)
	require.Equal(t, path+" is valid: ops/prod/backup, a cron that runs on the last day of the month at 03:30 (30 3 "+
		"L * *, Europe/Berlin)\n", out)

	for expr, wantText := range map[string]string{
		"30 3 L * *": "schedule 30 3 L * * (Europe/Berlin): on the last day of the month at 03:30; " +
			"no runs while it is paused\n",
		"@fortnight": "schedule @fortnight (Europe/Berlin); no runs while it is paused\n", // of a newer scheduler
	} {
		const job = "/v1/jobs/ops/prod/backup"
		code, out, errs = newFakeAPI(t, map[string]any{
			"GET " + job: api.Job{Job: "ops/prod/backup", Kind: api.KindCron, State: "idle", Paused: true,
				Spec: &api.Spec{Schedule: &api.Schedule{Cron: expr, Zone: "Europe/Berlin"}}},
			"GET /v1/tasks": api.Page[api.Task]{}, "GET " + job + "/tasks": api.Page[api.Task]{},
			"GET " + job + "/runs": api.Page[api.Run]{},
		}).run("status", "ops/prod/backup")
		require.Zero(t, code, errs)
		require.Contains(t, out, wantText)
	}
}
