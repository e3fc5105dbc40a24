package httpapi_test

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// These tests of the command line need tasks that fail and leave logs, which the simulated agent of package cli lacks.

// runCLI executes a command line, and returns its exit status and output.
func (w *world) runCLI(input string, args ...string) (code int, stdout, stderr string) {
	bounded, cancel := context.WithTimeout(w.Context(), timeout)
	defer cancel()
	var out, errs bytes.Buffer
	code = cli.Run(bounded, args, cli.Streams{
		In: strings.NewReader(input), Out: &out, Err: &errs, Environ: []string{"PERIGEE_API=" + w.url},
	})
	bubble.Wait()
	return code, out.String(), errs.String()
}

// mustCLI runs a command that must succeed, and returns its output.
func (w *world) mustCLI(input string, args ...string) string {
	w.Helper()
	code, out, errs := w.runCLI(input, args...)
	require.Zero(w, code, "perigee %v: %s%s", args, out, errs)
	return out
}

// crash makes a task fail with a last line on stderr, which the executor quotes.
func (w *world) crash(task, line string) {
	w.Helper()
	w.mesos.write(task, "logs/stderr", line+"\n")
	end := w.mesos.update(task, core.MesosFailed, &api.Report{Phase: api.PhaseEnd, Exited: true, ExitCode: 3})
	end.Message = "exited with status 3; its last line on stderr: " + line
	w.deliver(end)
}

// A file that differs only in its number of instances starts no deploy, but the command still reports the outcome.
func TestCommandLine_WaitsIfOnlyInstancesDiffer(t *testing.T) {
	bubble.Run(t, testCommandLine_WaitsIfOnlyInstancesDiffer)
}
func testCommandLine_WaitsIfOnlyInstancesDiffer(t *testing.T) {
	w := begin(t)
	file := func(name string, instances int) string {
		return fmt.Sprintf("---\njob: web/test/%s\nkind: service\ninstances: %d\ncommand: ./serve\n"+
			"resources: {cpus: 0.05, memory: 32MiB}\n", name, instances)
	}
	deploy := func(text string) string { return w.mustCLI(text, "deploy", "-") }
	deploy(file("a", 1) + file("b", 1))
	require.Contains(t, deploy(file("a", 2)), "without a deploy; 2 of 2 ready.")
	deploy(file("a", 2) + file("b", 2))
	require.Equal(t, 2, read[api.Job](w, "/v1/jobs/web/test/b").Tasks.Ready)

	var code int
	ended := make(chan string, 1)
	go func() {
		var errs string
		code, _, errs = w.runCLI(file("a", 3), "deploy", "-")
		ended <- errs
	}()
	w.eventually("the command gives up on instance 2", func() bool {
		page, err := w.Tasks(ctx, client.TaskFilter{Job: "web/test/a", State: "running"})
		require.NoError(t, err)
		for _, task := range page.Items {
			if *task.Instance == 2 {
				w.crash(task.ID, "no such shard")
			}
		}
		return len(ended) == 1
	})
	errs := <-ended
	require.Equal(t, 10, code, errs)
	require.Contains(t, errs, "1 of 3 instances keep failing")
	require.Contains(t, errs, "no such shard")
	for _, retry := range []string{file("a", 3), file("a", 3) + file("b", 2)} {
		code, _, errs = w.runCLI(retry, "deploy", "-")
		require.Equal(t, 10, code, errs)
		require.Contains(t, errs, "1 of 3 instances keep failing")
	}
	require.Contains(t, deploy(file("a", 2)), "2 of 2 ready.")
}

// A workflow has no tasks in Mesos, but users query it, and not its task jobs.
func TestCommandLine_ExplainsABlockedWorkflow(t *testing.T) {
	bubble.Run(t, testCommandLine_ExplainsABlockedWorkflow)
}
func testCommandLine_ExplainsABlockedWorkflow(t *testing.T) {
	const job = "data/test/stuck"
	w := begin(t)
	w.put(job, `{"kind": "workflow", "tasks": {
		"nowhere": {"constraints": ["rack = r9"], `+work+`},
		"flaky": {"retries": 5, "restart": {"min": "1h"}, `+work+`},
		"last": {"needs": ["nowhere", "flaky"], `+work+`}}}`)
	require.Equal(t, "idle", read[api.Job](w, "/v1/jobs/"+job).State)
	w.mustCLI("", "run", job)
	w.crash(w.awaitRunning(job+"--flaky", 1)[0].ID, "no database")
	bubble.Advance(time.Minute)

	output := w.mustCLI("", "explain", job)
	require.Contains(t, output, job+" is running.\n")
	require.Contains(t, output, "flaky running: attempt 2 starts at")
	require.Contains(t, output, "nowhere running: waits for an agent: does not fit on the only agent")
	require.Contains(t, output, "--nowhere is waiting.\n1 task of deploy 1 is pending: does not fit on the only agent")
	require.Regexp(t, `--flaky/\S+ failed: retrying in 5\dm.*, as attempt 2.\n.*no database`, output)
	require.Regexp(t, `stuck +workflow +running +1 run active`, w.mustCLI("", "job", "list", job))
	w.mustCLI("", "cancel", job+"/"+regexp.MustCompile(`Run (\S+) is active`).FindStringSubmatch(output)[1])
	require.Equal(t, "idle", read[api.Job](w, "/v1/jobs/"+job).State)
}
