package cli_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

const rolledBackJob = "shop/test/app"

// deployVersions deploys a job once for each value of its variable V.
func (w *world) deployVersions(text string, versions ...string) {
	for _, v := range versions {
		w.must("deploy", w.jobFile("app", text+"env: {V: "+v+"}\n"))
	}
}

func (w *world) requireVersion(version string, deploys uint32) {
	w.Helper()
	j := w.job(rolledBackJob)
	require.Equal(w, version, j.Spec.Env["V"])
	require.Equal(w, deploys, j.LatestDeploy.Number)
}

func TestRollback_RepeatedChangesNothing(t *testing.T) {
	for kind, text := range map[string]string{"service": fleetWorker, "batch": fleetBatch} {
		bubble.RunSubtest(t, kind, func(t *testing.T) {
			w := begin(t)
			w.deployVersions(text, "old", "good", "bad")
			w.must("rollback", "--yes", rolledBackJob)
			before := w.job(rolledBackJob)
			require.Zero(t, before.RollbackTo)
			requireRepetitions := func(code int) {
				for _, flag := range []string{"--yes", "--yes=false", "--plan"} {
					w.expect(code, "deploy 4 has already rolled shop/test/app back to deploy 2: to go further back, "+
						"run `perigee rollback shop/test/app --to 1`", "rollback", rolledBackJob, flag)
				}
				w.requireVersion("good", 4)
				require.Equal(t, before.IntentRevision, w.job(rolledBackJob).IntentRevision)
			}
			requireRepetitions(0)
			bubble.Advance(time.Hour)
			requireRepetitions(5)
			w.must("rollback", "--yes", rolledBackJob, "--to", "3")
			w.requireVersion("bad", 5)
		})
	}
}

func TestRollback_AfterAnAutomaticOneKeepsTheHealthyVersion(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.deployVersions(fleetWorker, "old", "good")
		w.expect(11, "rolled back", "deploy", w.jobFile("app", oversized(fleetWorker)))
		w.expect(0, "deploy 3 was rolled back, so shop/test/app is already on deploy 2",
			"rollback", "-y", rolledBackJob)
		w.requireVersion("good", 3)
		require.Equal(t, api.HealthFailedChange, w.job(rolledBackJob).Health)
		w.must("bounce", rolledBackJob)
		w.expect(0, "Nothing to change", "rollback", "-y", rolledBackJob)
		w.requireVersion("good", 4)
	})
}

func TestRollback_WaitsForTheOneInProgress(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.deployVersions(fleetWorker, "good", "bad")
		w.must("rollback", "--yes", "--detach", rolledBackJob)
		w.expect(0, "deploy 3 is already rolling shop/test/app back to deploy 1", "rollback", "--yes", rolledBackJob)
		require.Equal(t, api.DeploySucceeded, w.deploy(rolledBackJob, 3).State)
		w.requireVersion("good", 3)
	})
}

func TestRollback_ByAPersonNeedsNoAttention(t *testing.T) {
	for _, undo := range [][]string{{"rollback", "--yes"}, {"cancel"}} {
		bubble.RunSubtest(t, undo[0], func(t *testing.T) {
			w := begin(t)
			w.deployVersions(fleetWorker, "old", "good")
			pausing := oversized(service) + "update: {deadline: 10s, on_failure: pause}\n"
			w.expect(14, "paused", "deploy", w.jobFile("app", pausing))
			require.Equal(t, api.HealthFailedChange, w.job(rolledBackJob).Health)
			w.must(append(undo, rolledBackJob)...)
			require.Empty(t, w.job(rolledBackJob).Attention)
			w.expect(0, "Nothing to change", "rollback", "--yes", rolledBackJob)
			w.requireVersion("good", 3)
		})
	}
}
