package executor_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func (r *run) awaitOutcome() api.Report {
	return r.awaitMatch("an outcome", func(s status) bool { return s.report.Outcome != nil }).report
}

func TestOutcome_SurvivesAnExecutorThatDiesInAHook(t *testing.T) {
	t.Parallel()
	r := start(t, withHooks(runDefinition(`echo rows=42 > "$PERIGEE_VALUES"`),
		api.Hook{Command: "echo yes > started; while kill -0 $PPID; do sleep 0.1; done"}))
	r.eventually("the hook", func() bool { return r.file("started") != "" })
	require.NoError(t, r.cmd.Process.Kill())
	report := r.awaitOutcome()
	require.True(t, report.Outcome.Succeeded)
	require.True(t, report.Exited)
	require.JSONEq(t, `{"rows":"42"}`, report.Values)
}

func TestOutcome_IsRepeatedAndOutlastsAStop(t *testing.T) {
	t.Parallel()
	r := start(t, withHooks(runDefinition("exit 3"), api.Hook{Command: "exec sleep 1000"}))
	outcome := r.awaitOutcome().Outcome
	require.False(t, outcome.Succeeded)
	r.agent.kill("task-1", 50*time.Millisecond)
	require.Equal(t, outcome, r.await("KILLING").report.Outcome)
	require.Equal(t, 3, r.await("FAILED").report.ExitCode)
}

func TestOutcome_IsReportedWhileProcessesStop(t *testing.T) {
	t.Parallel()
	const ignoreSignal = "trap '' TERM; touch ready; exec sleep 1000"
	timesOut := runDefinition(ignoreSignal)
	timesOut.Spec.Timeout = api.Duration(2 * time.Second)
	hasSidecar := runDefinition("until [ -e ready ]; do sleep 0.01; done")
	hasSidecar.Spec.Sidecars = []api.Sidecar{{Name: "proxy", Command: ignoreSignal}}
	for message, d := range map[string]*api.Definition{"timed out": timesOut, "exited with status 0": hasSidecar} {
		t.Run(message, func(t *testing.T) {
			t.Parallel()
			d.Spec.Stop = &api.Stop{Grace: new(api.Duration(time.Minute))}
			r := start(t, d)
			require.Contains(t, r.awaitOutcome().Outcome.Message, message)
			r.agent.kill("task-1", 50*time.Millisecond)
			require.Equal(t, 0, r.exit())
		})
	}
}
