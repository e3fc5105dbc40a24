package httpapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

const drainingJob = "web/test/shop"

// drainingSpec returns a service whose surplus tasks take an hour to stop.
func drainingSpec(job string, instances int) string {
	return fmt.Sprintf(`{"job": %q, "kind": "service", "instances": %d, "command": "./serve", "ready": {"after": 0},
		"stop": {"drain": "1h"}, "update": {"deadline": "30s"}, "resources": {"cpus": 0.1, "memory": "64MiB"}}`,
		job, instances)
}

func (w *world) awaitOutcome(o api.Outcome) api.Outcome {
	o, err := w.Await(ctx, o, nil)
	require.NoError(w, err)
	return o
}

func (w *world) scaleTo(instances int) api.Outcome {
	written, err := w.ScaleJob(ctx, drainingJob, instances, client.WriteOptions{})
	require.NoError(w, err)
	return written.Outcome
}

func disconnected(task api.Task, isDisconnected bool) core.Agents {
	return core.Agents{Agents: []placement.Agent{{ID: task.Agent, Host: task.Host, Active: !isDisconnected}}}
}

func TestOutcome_IgnoresStoppingAndStandbyTasks(t *testing.T) {
	bubble.Run(t, testOutcome_IgnoresStoppingAndStandbyTasks)
}
func testOutcome_IgnoresStoppingAndStandbyTasks(t *testing.T) {
	w := begin(t)
	put := func(version string, instances int) api.Outcome {
		return w.put(drainingJob, strings.NewReplacer("./serve", version, `"deadline"`,
			`"strategy": "blue-green", "deadline"`).Replace(drainingSpec(drainingJob, instances))).Outcome
	}
	scale := func() api.ScaleStatus { return *read[api.Job](w, "/v1/jobs/"+drainingJob).Scale }
	put("v1", 2)
	w.awaitRunning(drainingJob, 2)
	deploy := put("v2", 2)
	w.awaitRunning(drainingJob, 4)
	require.Equal(t, api.OutcomeSucceeded, w.awaitOutcome(deploy).State)
	require.Equal(t, api.ScaleStatus{State: api.DeploySucceeded, Ready: 2}, scale(), "the old set is no surplus")
	lower := put("v2", 1)
	require.Equal(t, api.OutcomeSucceeded, lower.State)
	require.Equal(t, 2, *lower.ScaledFrom)
	require.Equal(t, api.ScaleStatus{State: api.DeploySucceeded, Ready: 1, Surplus: 2}, scale())
}

func TestOutcome_RestsOnConfirmedTasks(t *testing.T) {
	put := func(instances int, from, to string) func(*world) api.Outcome {
		return func(w *world) api.Outcome {
			return w.put(drainingJob, strings.Replace(drainingSpec(drainingJob, instances), from, to, 1)).Outcome
		}
	}
	for name, c := range map[string]struct {
		change func(*world) api.Outcome
		want   api.OutcomeState
		reason string
	}{
		"same spec":  {put(1, "", ""), api.OutcomeFailed, "instance 0 is unconfirmed"},
		"same scale": {func(w *world) api.Outcome { return w.scaleTo(1) }, api.OutcomeFailed, "instance 0 is unconfirmed"},
		"in place":   {put(1, `"kind"`, `"owners": ["ann"], "kind"`), api.OutcomeRolledBack, "instance 0 is unconfirmed"},
		"zero":       {put(0, "", ""), api.OutcomeFailed, "surplus instance 0 may still run"},
		"new version with zero": {put(0, `"update": {`, `"env": {"V": "2"}, "update": {"on_failure": "pause", `),
			api.OutcomePaused, "surplus instance 0 may still run"},
	} {
		for _, returns := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", returns), func(t *testing.T) {
				bubble.Run(t, func(t *testing.T) {
					w := begin(t)
					w.put(drainingJob, drainingSpec(drainingJob, 1))
					task := w.awaitRunning(drainingJob, 1)[0]
					w.deliver(disconnected(task, true))
					bubble.Advance(time.Second)
					outcome := c.change(w)
					require.Equal(t, api.OutcomeInProgress, outcome.State)
					if returns {
						w.deliver(disconnected(task, false))
						require.Equal(t, api.OutcomeSucceeded, w.awaitOutcome(outcome).State)
						return
					}
					outcome = w.awaitOutcome(outcome)
					require.Equal(t, c.want, outcome.State, outcome.Reason)
					require.Contains(t, outcome.Reason, c.reason)
				})
			})
		}
	}
}

func TestOutcome_OutlastsLaterChanges(t *testing.T) { bubble.Run(t, testOutcome_OutlastsLaterChanges) }
func testOutcome_OutlastsLaterChanges(t *testing.T) {
	w := begin(t)
	spec := func(instances int) string {
		return strings.Replace(drainingSpec(drainingJob, instances), `"kind"`, `"limits": {"host": 1}, "kind"`, 1)
	}
	w.put(drainingJob, spec(0))
	reached := w.scaleTo(1)
	w.awaitRunning(drainingJob, 1)
	bySpec := w.put(drainingJob, spec(40)).Outcome
	byHand := w.scaleTo(30)
	require.Equal(t, byHand.URL, w.scaleTo(30).URL, "a repetition has the same outcome")
	w.scaleTo(1)
	require.Equal(t, api.OutcomeSucceeded, w.awaitOutcome(reached).State)
	require.Equal(t, "it was scaled to 30 in the meantime", w.awaitOutcome(bySpec).Reason)
	require.Equal(t, api.OutcomeSuperseded, w.awaitOutcome(byHand).State)
	for name, want := range map[string]int{
		"scaling-99": http.StatusNotFound, "deploy-99": http.StatusNotFound, "1": http.StatusUnprocessableEntity,
	} {
		require.Equal(t, want, w.do("GET", "/v1/jobs/"+drainingJob+"/outcomes/"+name, "").status, name)
	}
}
