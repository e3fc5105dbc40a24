package restore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// newTeardownWorld returns a world with a workflow that has a teardown, and with active runs of it.
func newTeardownWorld(t *testing.T, runs ...string) *world {
	const job = "data/prod/export"
	w := newWorld(t)
	w.put(record.JobKey(job), &record.Job{Key: job, Deploy: 1, LastDeploy: 1})
	w.put(record.DeployKey(job, 1), &record.Deploy{Job: job, Number: 1, Spec: []byte(`{"job":"` + job + `",
		"kind":"workflow","tasks":{"create":{"run":"data/prod/a"},"drop":{"undoes":["create"],"run":"data/prod/b"}}}`)})
	for _, id := range runs {
		w.put(record.RunKey(job, id), &record.Run{Job: job, Id: id, Deploy: 1, StartedAt: 1,
			State: record.RunState_RUN_STATE_ACTIVE, Progress: &record.Progress{}})
	}
	return w
}

func TestRun_NamesTheRunsWithUnfinishedTeardowns(t *testing.T) {
	t.Parallel()
	backup := newTeardownWorld(t, "r1")
	warnings := backup.previewWarnings(newTeardownWorld(t, "r1", "r2"))
	require.Contains(t, warnings, "may already have removed their results: data/prod/export/r1.")
	require.Contains(t, warnings, "their teardowns will not run: data/prod/export/r2.")
	require.Contains(t, backup.previewWarnings(nil), "their teardowns will not run: data/prod/export.")
}
