package operations

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// Every feature that calls Mesos works with only the permissions that the docs list.
func TestHardenedCluster(t *testing.T) {
	t.Parallel()
	c, flags := e2e.StartHardened(t)
	s, err := c.StartScheduler(t.Context(), "hardened", append(flags, "--mesos-usage-interval", "1s")...)
	require.NoError(t, err)
	const service = "job: JOB\nkind: service\ncommand: echo hello; echo kept >file; exec sleep 1000\n" +
		"resources: {cpus: 0.05, memory: 32MiB}\nready: {after: 0s}\n"
	const batch = "job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 32MiB}\n"
	image, _ := registrytest.Start(t).Push("shell:1", program.ImageWithCommands(t, "/bin/sh", "/bin/sleep", "/bin/cat"))
	serves := func(w *e2e.World, more string) string {
		job := w.JobName("web")
		w.Must("deploy", w.JobFile("web", service+more))
		w.Await(job, "its log can be read", func() bool { return w.Must("logs", job+"/0") == "hello\n" })
		return job
	}
	commands := func(w *e2e.World, more string) {
		job := serves(w, more)
		require.Equal(w, e2e.Result{Code: 3, Stdout: "kept\n"},
			w.CLI("exec", job+"/0", "--", "sh", "-c", "cat file; exit 3"))
		cat := e2e.BoundedCommand(w, e2e.Built.Perigee, "exec", job+"/0", "cat")
		cat.Env, cat.Stdin = program.Environment(w.URL), strings.NewReader("piped")
		output, err := cat.CombinedOutput()
		require.NoError(w, err, "%s", output)
		require.Equal(w, "piped", string(output))
	}
	for _, test := range []e2e.Scenario{
		// First, since an agent forgets the user of a framework that has left it.
		{Name: "LogsOfAnIdleAgent", Test: func(w *e2e.World) {
			w.Must("deploy", w.JobFile("once", batch+"command: echo done\nisolation: fresh\n"))
			w.Must("run", w.JobName("once"), "--wait")
			require.Eventually(w, func() bool {
				return strings.Contains(c.Real.LogTails(), "Cleaning up framework")
			}, e2e.Timeout, 50*time.Millisecond)
			require.Equal(w, "done\n", w.Must("logs", w.JobName("once")))
		}},
		{Name: "Doctor", Test: func(w *e2e.World) {
			r := w.CLI(append([]string{"doctor", "--config", os.DevNull, "--mesos-master", c.Master,
				"--api-listen", "127.0.0.1:0",
				"--journal-url", "file://" + w.TempDir(), "--history-url", "none"}, flags...)...)
			require.Zero(w, r.Code, r.Stdout+r.Stderr)
			require.Contains(w, r.Stdout, "2 of 2 agents can run tasks")
			require.Contains(w, r.Stdout, "2 of 2 agents run container images")
			require.NotRegexp(w, `(?m)^warning +(calls +the master|exec|agents)`, r.Stdout)
		}},
		{Name: "FilesAndUsage", Test: func(w *e2e.World) {
			job := serves(w, "")
			files, err := http.Get(w.URL + "/v1/tasks/" + w.AllTasks(job)[0].ID + "/files")
			require.NoError(w, err)
			files.Body.Close()
			require.Equal(w, http.StatusOK, files.StatusCode)
			w.Await(job, "its usage is known", func() bool {
				return strings.Contains(w.Must("top", job, "--once"), job)
			})
		}},
		{Name: "Exec", Test: func(w *e2e.World) { commands(w, "") }},
		{Name: "WarmImage", Test: func(w *e2e.World) {
			require.Equal(w, 2, strings.Count(w.Must("image", "warm", image), "  ready after "))
		}},
		{Name: "ExecInAnImage", Test: func(w *e2e.World) { commands(w, "image: "+image+"\n") }},
		{Name: "SidecarInAnImage", Test: func(w *e2e.World) {
			if !mesostest.HasSSL() {
				w.Skip("needs executor authentication, which Mesos has only if it was built with SSL")
			}
			w.Must("deploy",
				w.JobFile("fed", batch+"command: cat data\nsidecars: [{name: feed, image: '"+image+
					"', command: echo fed >data, on_exit: next}]\n"))
			require.Equal(w, "fed\n", w.Must("run", w.JobName("fed"), "--logs"))
		}},
		{Name: "DrainAndMaintenance", Test: func(w *e2e.World) {
			job := serves(w, "")
			first := w.AllTasks(job)[0]
			w.Must("agent", "drain", first.Host, "--reason", "new kernel")
			w.Must("agent", "activate", first.Host)
			o := &operators{w, c}
			second := o.tasksOn("", job)[0]
			require.NotEqual(w, first.Host, second.Host)
			o.scheduleMaintenance(o.machine(second.Agent))
			w.Await(job, "it has left the machine", func() bool { return len(o.tasksOn(second.Agent, job)) == 0 })
			w.AwaitReady(job, 1)
		}},
	} {
		t.Run(test.Name, func(t *testing.T) {
			w := e2e.NewWorld(t, s.URL)
			t.Cleanup(w.RemoveAll)
			test.Test(w)
		})
	}
	t.Run("Restore", func(t *testing.T) {
		w := e2e.NewWorld(t, s.URL)
		serves(w, "")
		backup := filepath.Join(t.TempDir(), "backup")
		w.Must("state", "backup", backup)
		require.NoError(t, s.End(w.Ctx, syscall.SIGTERM))
		var plan outlook
		require.NoError(t,
			json.Unmarshal(
				[]byte(
					w.Must(
						append([]string{"state", "restore", backup, "--config", os.DevNull, "--mesos-master", c.Master,
							"--journal", "file://" + t.TempDir(), "--plan", "-o", "json"}, flags...)...)), &plan))
		require.Positive(t, plan.Outlook.Kept, "tasks that Mesos shows")
	})
	require.NotContains(t, s.Stderr.String(), "rejects")
}
