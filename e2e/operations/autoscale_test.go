package operations

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
)

// The example script adds machines while runs wait, and removes one that is idle.
func TestAutoscale(t *testing.T) {
	w := e2e.StartRacks(t)
	step := func(cloud string) string {
		cmd := exec.CommandContext(w.Ctx, "../../examples/autoscale/autoscale", "once")
		cmd.Env = append(os.Environ(), "CLOUD="+cloud, "PERIGEE_API="+w.URL,
			"PATH="+filepath.Dir(e2e.Built.Perigee)+":"+os.Getenv("PATH"))
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	job := w.JobName("large")
	w.Must("deploy", w.JobFile("large", `
job: JOB
kind: batch
command: sleep 1000
resources: {cpus: 3, memory: 64MiB}
`))
	w.Must("run", job, "--count", "8", "--group", "build-1")
	w.Await(job, "four runs have a place", func() bool {
		q, err := w.Client.Queue(w.Ctx, client.QueueFilter{})
		return err == nil && q.Tasks == 4
	})
	require.Regexp(t, `(?s)^4 tasks are waiting, .* 4 more machines with 4\.00 cpus.*`+job+`.* helps.*build-1`,
		w.Must("queue"))
	require.Regexp(t, `^would add [2-6] machines\n$`, step(""))
	require.Contains(t, w.Must("agent", "idle"), "No agent can be spared.")

	page, err := w.Runs(w.Ctx, job, client.RunFilter{})
	require.NoError(t, err)
	for _, r := range page.Items {
		w.Must("kill", job+"/"+r.ID)
	}
	w.Await(job, "nothing runs", func() bool {
		idle, err := w.Client.IdleAgents(w.Ctx, 10)
		return err == nil && len(idle.Items) > 0 && idle.Items[0].Tasks == 0
	})
	require.Regexp(t, `^would remove \S+\n$`, step(""))
	require.NotContains(t, w.Must("agent", "list", "--held"), "autoscale", "a dry run changes nothing")

	readme, err := os.ReadFile("../../examples/autoscale/README.md")
	require.NoError(t, err)
	functions := regexp.MustCompile("(?s)```sh\n(.*?)```").FindSubmatch(readme)[1]
	cloud := filepath.Join(t.TempDir(), "cloud.sh")
	require.NoError(t, os.WriteFile(cloud, bytes.ReplaceAll(functions, []byte("my-cloud"), []byte("echo")), 0o600))
	// A drain ends with Mesos's next list of agents, so the step after it may be the one that removes the machine.
	out := step(cloud)
	w.Await(job, "the machine is drained", func() bool {
		return strings.Contains(w.Must("agent", "list", "--held", "-o", "json"), `"drained_at"`)
	})
	if !strings.Contains(out, "\nstop ") {
		out = "\n" + step(cloud)
	}
	require.Regexp(t, `\nstop \S+\n`, out)
	require.Contains(t, w.Must("agent", "list", "--held"), "autoscale")

	chosen := regexp.MustCompile(`\nstop (\S+)`).FindStringSubmatch(out)[1]
	w.Must("agent", "freeze", chosen, "--reason", "forensics")
	require.NotContains(t, step(cloud), "stop "+chosen+"\n")
}
