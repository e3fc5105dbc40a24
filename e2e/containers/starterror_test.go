package containers

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// Mesos's launch helper fails on an image whose /proc is a file. The agent's copy of the executor is not to blame.
func TestStartError_QuotesMesos(t *testing.T) {
	e2e.RequireRealMesos(t)
	t.Parallel()
	s, err := e2e.ClusterOf(t, mesostest.AgentOptions{Images: true}).StartScheduler(t.Context(), "start-error")
	require.NoError(t, err)
	w := e2e.NewWorld(t, s.URL)
	w.RunOutput("caches", "command: echo")
	image := program.ImageWithCommands(t, "/bin/sh", "/bin/sleep")
	image.Files["/proc"] = "a file"
	name, _ := registrytest.Start(t).Push("broken:1", image)
	job := w.JobName("app")
	w.Must("deploy", "--detach", w.JobFile("app", "image: "+name+e2e.SleeperJob))
	w.Await(job, "it is tried again", func() bool { return len(w.AllTasks(job)) > 1 })
	var messages []string
	for _, task := range w.AllTasks(job) {
		messages = append(messages, task.Message)
	}
	all := strings.Join(messages, "\n")
	require.Regexp(t, "could not start on .*: Mesos cannot start the container: Failed to .*/proc", all)
	require.NotContains(t, all, "downloads the executor again")
}

func TestStartError_OfAWorkdirThatIsAFile(t *testing.T) {
	e2e.RequireRealMesos(t)
	w := e2e.Begin(t)
	image := program.ImageWithCommands(t, "/bin/sh")
	image.Directory = "/etc/passwd"
	name, _ := registrytest.Start(t).Push("workdir:1", image)
	for job, field := range map[string]string{
		"main":    "image: " + name,
		"sidecar": "sidecars: [{name: s, command: 'true', retries: 0, on_exit: next, image: '" + name + "'}]",
	} {
		w.Must("deploy", w.JobFile(job, field+`
job: JOB
kind: batch
command: echo
resources: {cpus: 0.05, memory: 64MiB}
`))
		require.NotZero(t, w.CLI("run", w.JobName(job), "--wait").Code)
		require.Len(t, w.AllTasks(w.JobName(job)), 1)
		require.Contains(t, w.LastTask(w.JobName(job)).Message, "'/etc/passwd': Not a directory")
	}
}
