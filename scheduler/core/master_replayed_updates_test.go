package core

import (
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// outageCommands end the subscription for 20 seconds.
var outageCommands = map[string][]string{
	"scheduler": {"sleep 20s", "fail over"},
	"master":    {"disconnect", "wait 20s", "connect"},
}

// transcript runs commands, and returns what they print.
func (w *world) transcript(commands ...string) string {
	w.out.Reset()
	for _, command := range commands {
		w.do(command)
	}
	return w.out.String()
}

// acrossOutages runs a test after each outage, which must not print premature.
func acrossOutages(t *testing.T, setup []string, premature string, test func(*testing.T, *world)) {
	t.Helper()
	for name, outage := range outageCommands {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.transcript(setup...)
			require.NotContains(t, w.transcript(outage...), premature)
			test(t, w)
		})
	}
}

// secondDeploy lets abcd-000002 start to replace abcd-000001.
func secondDeploy(fields string) []string {
	return []string{"lead", `put {"job":"web/prod/site","kind":"service","instances":1}`,
		"offer a1 cpus=4 mem=4096", "update abcd-000001 RUNNING", "wait 6s",
		`put {"job":"web/prod/site","kind":"service","instances":1,"env":{"V":"2"}` + fields + `}`,
		"offer a1 cpus=4 mem=4096", "update abcd-000002 RUNNING"}
}

const reconciled = " by=master silent reason=RECONCILIATION"

func TestOutage_TaskThatFailedMeanwhileIsNeverReady(t *testing.T) {
	t.Parallel()
	for name, first := range map[string][]string{
		"at once":                {},
		"from a late agent":      {"wait 1m"},
		"behind an older update": {"wait 1m", "update abcd-000002 RUNNING", "wait 1s"},
		"after reconciliation":   {"update abcd-000002 FAILED" + reconciled, "wait 30s"},
	} {
		t.Run(name, func(t *testing.T) {
			acrossOutages(t, secondDeploy(""), "task.ready", func(t *testing.T, w *world) {
				out := w.transcript(append(first, "update abcd-000002 FAILED exit=1", "wait 10s")...)
				require.Contains(t, out, "task.failed abcd-000002")
				require.NotContains(t, out, "deploy.succeeded")
				require.NotContains(t, out, "KILL Task:abcd-000001")
			})
		})
	}
}

func TestOutage_TaskThatStillRunsBecomesReady(t *testing.T) {
	t.Parallel()
	for _, isDuplicate := range []bool{false, true} {
		acrossOutages(t, secondDeploy(""), "task.ready", func(t *testing.T, w *world) {
			u := Update{Task: "abcd-000002", Agent: "a1", State: MesosRunning, Source: SourceMaster}
			if isDuplicate {
				u.Source, u.UUID = SourceExecutor, w.core.taskByID[u.Task].rec.UpdateUuid
			}
			w.step(u)
			require.Contains(t, w.transcript("wait 5s"), "deploy.succeeded")
		})
	}
}

func TestOutage_BakeWaitsForALateAgent(t *testing.T) {
	t.Parallel()
	setup := append(secondDeploy(`,"update":{"strategy":"canary","steps":[{"instances":1,"bake":"10s"}]}`), "wait 6s")
	acrossOutages(t, setup, "deploy.succeeded", func(t *testing.T, w *world) {
		require.NotContains(t, w.transcript("wait 1m", "update abcd-000002 RUNNING", "wait 4s"), "deploy.succeeded")
		require.Contains(t, w.transcript("wait 1s"), "deploy.succeeded")
	})
}

func TestOutage_OfAnAgentDelaysADeploy(t *testing.T) {
	t.Parallel()
	for _, fields := range []string{"",
		`,"ready":{"after":"0s"},"update":{"strategy":"canary","steps":[{"instances":1,"bake":"5s"}]}`} {
		for _, crashes := range []bool{false, true} {
			w := newWorld(t)
			out := w.transcript(append(secondDeploy(fields), "listing", "agents a1", "wait 6s",
				"listing", "agents a2", "wait 15s", "listing", "agents a1", "wait 4s")...)
			require.NotContains(t, out, "deploy.succeeded web/prod/site deploy 2")
			if crashes {
				require.NotContains(t, w.transcript("update abcd-000002 FAILED", "wait 3s"), "deploy.succeeded")
			} else {
				require.Contains(t, w.transcript("wait 3s"), "deploy.succeeded")
			}
		}
	}
}

func TestOutage_DeployWaitsFiveMinutesForAListOfAgents(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.transcript(secondDeploy(`,"update":{"deadline":"1h"}`)...)
	require.NotContains(t, w.transcript("listing", "agents a1", "wait 5m"), "deploy.succeeded")
	require.Contains(t, w.transcript("wait 5s"), "deploy.succeeded")
}

// busyCron has a run in progress 15 seconds before its next instant.
var busyCron = []string{"lead",
	`put {"job":"ops/prod/tick","kind":"cron","schedule":{"cron":"* * * * *","deadline":"6s"}}`,
	"wait 1m", "offer a1 cpus=4 mem=4096", "update abcd-000001 RUNNING", "wait 45s"}

func TestOutage_CronRunsIfItsLastRunEndedMeanwhile(t *testing.T) {
	t.Parallel()
	acrossOutages(t, busyCron, "run.skipped", func(t *testing.T, w *world) {
		require.Contains(t, w.transcript("wait 3s", "update abcd-000001 FINISHED", "wait 1s"),
			"run.active ops/prod/tick run 20261121T013200Z")
	})
}

func TestOutage_CronSkipsIfItsLastRunContinues(t *testing.T) {
	t.Parallel()
	const skipped = "run.skipped ops/prod/tick run 20261121T013200Z"
	acrossOutages(t, busyCron, skipped, func(t *testing.T, w *world) {
		require.Contains(t, w.transcript("wait 5s"), skipped)
	})
	w := newWorld(t)
	require.NotContains(t, w.transcript(append(busyCron, "disconnect", "wait 10m")...), "run.skipped")
	require.Contains(t, w.transcript("connect", "wait 5s"), "no scheduler started these 10 runs in time")
}

func TestOutage_PostponedCronSurvivesACorrectionOfTheClock(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.transcript(append(busyCron, "sleep 1h", "fail over")...) // to a leader whose clock is an hour ahead
	w.setBack(time.Hour)
	require.NotContains(t, w.transcript("update abcd-000001 FINISHED", "wait 14s"), "20261121T013200Z")
	require.Contains(t, w.transcript("wait 1s"), "run.active ops/prod/tick run 20261121T013200Z")
}

// The preview of a restore shows the decisions of the first step.
func TestOutage_RestorePostponesNoCron(t *testing.T) {
	t.Parallel()
	out := newWorld(t).transcript(append(busyCron, "back up", "sleep 20s", "restore efgh")...)
	require.Contains(t, out, "run.missed ops/prod/tick run 20261121T013200Z")
}

func TestOutage_PostponedIntervalGetsOneRun(t *testing.T) {
	t.Parallel()
	const (
		firstEnds = "update abcd-000002 FINISHED"
		covered   = "run 20261121T013200Z: a manual run or a backfill covers this interval\n"
	)
	setup := []string{"lead",
		`put {"job":"a/prod/flow","kind":"workflow","schedule":{"cron":"* * * * *","overlap":"forbid"},` +
			`"tasks":{"one":{"command":"one"}}}`,
		"wait 1m", "offer a1 cpus=4 mem=4096", "update abcd-000002 RUNNING", "wait 45s"}
	acrossOutages(t, setup, "run.skipped", func(t *testing.T, w *world) {
		require.Regexp(t, "run.active .*20261121T013200Z", w.transcript(firstEnds, "wait 1s"))
	})
	acrossOutages(t, setup, "run.skipped", func(t *testing.T, w *world) {
		require.Contains(t, w.transcript("run a/prod/flow", firstEnds, "wait 5s"), covered)
	})
	acrossOutages(t, setup, "run.skipped", func(t *testing.T, w *world) {
		out := w.transcript("run a/prod/flow", firstEnds, "offer a1 cpus=4 mem=4096")
		manual := regexp.MustCompile(`LAUNCH (\S+)`).FindStringSubmatch(out)
		require.NotNil(t, manual, out)
		require.Contains(t, w.transcript("update "+manual[1]+" FINISHED", "wait 5s"), covered)
	})
}

// timedWorkflow has a run whose first task is running, and which times out in 10 seconds.
func timedWorkflow(moreTasks string) []string {
	return []string{"lead",
		`put {"job":"a/prod/flow","kind":"workflow","timeout":"10s","tasks":{"one":{"command":"one"}` + moreTasks + `}}`,
		"run a/prod/flow", "offer a1 cpus=4 mem=4096", "update abcd-000003 RUNNING"}
}

func TestOutage_WorkflowThatEndedMeanwhileSucceeds(t *testing.T) {
	t.Parallel()
	setup := timedWorkflow(`,"alert":{"needs":["one"],"when":"failed","command":"alert"}`)
	acrossOutages(t, setup, "run.failed", func(t *testing.T, w *world) {
		require.Contains(t, w.transcript("update abcd-000003 FINISHED ago=11s"), "run.succeeded 20261121T013000Z-000001")
	})
}

func TestOutage_LateUpdateRevokesATimeoutOnlyIfAllSucceededInTime(t *testing.T) {
	t.Parallel()
	const succeeded, timedOut = "run.succeeded 20261121T013000Z-000001", "run.failed .*000001: timed out"
	for _, c := range []struct{ moreTasks, update, want string }{
		{"", "FINISHED ago=11s", succeeded},
		{`,"alert":{"needs":["one"],"when":"failed","command":"alert"}`, "FINISHED ago=11s", succeeded},
		{`,"two":{"needs":["one"],"command":"two"}`, "FINISHED ago=11s", timedOut},
		{"", "FINISHED ago=9s", timedOut},
		{"", "KILLED ago=11s", timedOut},
	} {
		w := newWorld(t)
		require.Contains(t, w.transcript(append(timedWorkflow(c.moreTasks), "wait 20s")...), "timed out")
		require.Regexp(t, c.want, w.transcript("update abcd-000003 "+c.update), "%+v", c)
	}
}

func TestOutage_WorkflowThatEndedLateTimesOut(t *testing.T) {
	t.Parallel()
	acrossOutages(t, timedWorkflow(""), "run.failed", func(t *testing.T, w *world) {
		require.Regexp(t, "run.failed .*timed out after 10s", w.transcript("update abcd-000003 FINISHED ago=9s"))
	})
}

func TestOutage_DoesNotDelayAWorkflowsTimeout(t *testing.T) {
	t.Parallel()
	for name, outage := range outageCommands {
		w := newWorld(t)
		w.transcript(timedWorkflow(`,"alert":{"needs":["one"],"when":"failed","command":"alert"}`)...)
		require.Contains(t, w.transcript(outage...), "KILL Task:abcd-000003", name)
		require.Regexp(t, "LAUNCH .*alert", w.transcript("update abcd-000003 KILLED", "offer a1 cpus=4 mem=4096"), name)
	}
}
