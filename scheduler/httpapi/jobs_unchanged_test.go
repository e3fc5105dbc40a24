package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

const drainingJob = "web/test/shop"

// drainingSpec returns a service whose surplus tasks take an hour to stop.
func drainingSpec(job string, instances int) string {
	return fmt.Sprintf(`{"job": %q, "kind": "service", "instances": %d, "command": "./serve", "ready": {"after": 0},
		"stop": {"drain": "1h"}, "resources": {"cpus": 0.1, "memory": "64MiB"}}`, job, instances)
}

// repeatRequests asks in each way for the instances that drainingJob already has. It returns the output, by request.
func (w *world) repeatRequests(instances int) map[string]string {
	spec := drainingSpec(drainingJob, instances)
	run := func(input string, args ...string) string {
		code, out, errs := w.runCLI(input, args...)
		require.Zero(w, code, "perigee %v: %s%s", args, out, errs)
		return out + errs
	}
	return map[string]string{
		"put":           strings.Join(w.put(drainingJob, spec).Warnings, "\n"),
		"plan":          run(spec, "plan", "-"),
		"deploy":        run(spec, "deploy", "-"),
		"independent":   run(spec, "deploy", "-", "--independent"),
		"scale":         run("", "scale", drainingJob, fmt.Sprint(instances), "--yes"),
		"changed group": run(spec+"\n---\n"+drainingSpec("web/test/other", 0), "deploy", "-"),
		"same group":    run(spec+"\n---\n"+drainingSpec("web/test/other", 0), "deploy", "-"),
	}
}

func TestUnchanged_WarnsOfSurplusTasks(t *testing.T) {
	bubble.Run(t, testUnchanged_WarnsOfSurplusTasks)
}
func testUnchanged_WarnsOfSurplusTasks(t *testing.T) {
	w := begin(t)
	w.put(drainingJob, drainingSpec(drainingJob, 2))
	tasks := w.awaitRunning(drainingJob, 2)
	require.Empty(t, w.put(drainingJob, drainingSpec(drainingJob, 0)).Warnings, "the change itself is followed until they stop")
	for request, output := range w.repeatRequests(0) {
		require.Equal(t, 1, strings.Count(output, "2 surplus tasks have not stopped yet"), "%s: %s", request, output)
	}
	for _, task := range tasks {
		w.end(task.ID, 0)
	}
	for request, output := range w.repeatRequests(0) {
		require.NotContains(t, output, "surplus", request)
	}
}

func TestUnchanged_WarnsOfUnconfirmedTasks(t *testing.T) {
	bubble.Run(t, testUnchanged_WarnsOfUnconfirmedTasks)
}
func testUnchanged_WarnsOfUnconfirmedTasks(t *testing.T) {
	w := begin(t)
	w.put(drainingJob, drainingSpec(drainingJob, 1))
	task := w.awaitRunning(drainingJob, 1)[0]
	for _, c := range []struct {
		name     string
		agents   core.Agents
		warnings int
	}{
		{"disconnected", core.Agents{Agents: []placement.Agent{{ID: task.Agent, Host: task.Host}}}, 1},
		{"master failover", core.Agents{Recovered: []string{task.Agent}}, 1},
		{"back", core.Agents{Agents: []placement.Agent{{ID: task.Agent, Host: task.Host, Active: true}}}, 0},
	} {
		w.deliver(c.agents)
		bubble.Advance(time.Second)
		for request, output := range w.repeatRequests(1) {
			require.Equal(t, c.warnings, strings.Count(output, "1 task is unconfirmed, and may be dead"),
				"%s, %s: %s", c.name, request, output)
		}
	}
}

func TestUnchanged_IgnoresRuns(t *testing.T) { bubble.Run(t, testUnchanged_IgnoresRuns) }
func testUnchanged_IgnoresRuns(t *testing.T) {
	const job, spec = "web/test/report", `{"kind": "batch", ` + work + `}`
	w := begin(t)
	w.put(job, spec)
	w.mustCLI("", "run", job)
	task := w.awaitRunning(job, 1)[0]
	w.deliver(core.Agents{Recovered: []string{task.Agent}})
	bubble.Advance(time.Second)
	require.Empty(t, w.put(job, spec).Warnings)
}

// blueGreenSpec returns a drainingSpec that keeps its previous set of tasks for hours.
func blueGreenSpec(version string, instances int) string {
	fields := fmt.Sprintf(`"./serve %s", "update": {"strategy": "blue-green", "keep": "3h"}`, version)
	return strings.Replace(drainingSpec(drainingJob, instances), `"./serve"`, fields, 1)
}

func TestUnchanged_WarnsWhileASetIsKept(t *testing.T) {
	bubble.Run(t, testUnchanged_WarnsWhileASetIsKept)
}
func testUnchanged_WarnsWhileASetIsKept(t *testing.T) {
	w := begin(t)
	w.put(drainingJob, blueGreenSpec("v1", 2))
	w.awaitRunning(drainingJob, 2)
	w.put(drainingJob, blueGreenSpec("v2", 2))
	w.awaitRunning(drainingJob, 4)
	bubble.Advance(time.Second)
	require.Empty(t, w.put(drainingJob, blueGreenSpec("v2", 2)).Warnings, "the kept set is not surplus")

	w.put(drainingJob, blueGreenSpec("v2", 1))
	require.Contains(t, w.put(drainingJob, blueGreenSpec("v2", 1)).Warnings,
		"2 surplus tasks have not stopped yet: `perigee explain web/test/shop` shows the current state")
}

func TestUnchanged_WarnsDuringADeploy(t *testing.T) { bubble.Run(t, testUnchanged_WarnsDuringADeploy) }
func testUnchanged_WarnsDuringADeploy(t *testing.T) {
	w := begin(t)
	w.put(drainingJob, drainingSpec(drainingJob, 1))
	task := w.awaitRunning(drainingJob, 1)[0]
	slowSurge := strings.Replace(drainingSpec(drainingJob, 1), `{"after": 0}`,
		`{"after": "1m"}, "update": {"surge": 1}`, 1)
	w.put(drainingJob, slowSurge)
	w.awaitRunning(drainingJob, 2)
	require.Empty(t, w.put(drainingJob, slowSurge).Warnings, "a surge task is not surplus")

	w.deliver(core.Agents{Recovered: []string{task.Agent}})
	bubble.Advance(time.Second)
	code, _, errs := w.runCLI("", "scale", drainingJob, "1")
	require.Zero(t, code, errs)
	require.Contains(t, errs, "2 tasks are unconfirmed")
}
