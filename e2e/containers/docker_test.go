package containers

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

func TestDocker_ChoiceOfContainerizer(t *testing.T) {
	e2e.RequireImages(t)
	e2e.RequireDocker(t)
	t.Parallel()
	w, _ := e2e.BeginWithEngine(t, mesostest.AgentOptions{Images: true})
	r, image := registrytest.Start(t), program.ImageWithCommands(t, "/bin/sh")
	image.Entrypoint = []string{""}
	image.Command = []string{"/bin/sh", "-c", "test -e /.dockerenv && echo docker || echo mesos"}
	classic, _ := r.Push("classic:1", image)
	image.OCI = true
	oci, _ := r.Push("oci:1", image)

	require.Equal(t, "mesos\n", w.RunOutput("classic", "image: "+classic))
	require.Equal(t, "docker\n", w.RunOutput("oci", "image: "+oci))
	require.Equal(t, "docker\n", w.RunOutput("named", "containerizer: docker\nimage: "+classic))
	require.Equal(t, api.ContainerizerMesos, w.AllTasks(w.JobName("classic"))[0].Containerizer)
	require.Equal(t, api.ContainerizerDocker, w.AllTasks(w.JobName("oci"))[0].Containerizer)

	rejected := w.CLI("deploy", w.JobFile("neither", "job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 32MiB}\n"+
		"image: "+oci+"\nsidecars: [{name: a, image: '"+classic+"'}]"))
	require.Equal(t, 3, rejected.Code, rejected.Stderr)
	require.Contains(t, rejected.Stderr, "has an OCI manifest (an operator can set images.mirror")
	require.Contains(t, rejected.Stderr, "has no nested containers for sidecars[0].image")

	s, err := w.Cluster.StartScheduler(w.Ctx, "prefers", "--images-containerizers", "docker,mesos")
	require.NoError(t, err)
	require.Equal(t, "docker\n", w.WithScheduler(s.URL).RunOutput("classic", "image: "+classic))
}

func TestDocker_PrivateRegistry(t *testing.T) {
	e2e.RequireDocker(t)
	t.Parallel()
	r, logins := registrytest.Start(t, registrytest.WithLogin), filepath.Join(t.TempDir(), "logins.json")
	require.NoError(t, os.WriteFile(logins, fmt.Appendf(nil, `{"auths": {%q: {"username": %q, "password": %q}}}`,
		r.Address, registrytest.User, registrytest.Password), 0o600))
	cache := filepath.Join(e2e.Built.Dir, program.UniqueName("cache-to-lose"))
	w, engine := e2e.BeginWithEngine(t, mesostest.AgentOptions{}, "--images-logins", logins, "--executor-cache-dir",
		cache)
	image := program.ImageWithCommands(t, "/bin/sh")
	image.User, image.Command = "root", []string{"/bin/sh", "-c", "test -e /mnt/mesos/sandbox/.docker || echo gone"}
	name, _ := r.Push("private:1", image)
	require.Equal(t, "gone\n", w.RunOutput("private", "isolation: fresh\nimage: "+name), "the task sees no login")

	require.NoError(t, os.Rename(cache, cache+".lost")) // the executor may still write to it
	require.Equal(t, "gone\n", w.Must("run", w.JobName("private"), "--logs"), "the agent downloads the executor again")

	image.Env = []string{"WARM=1"}
	name, digest := r.Push("warm:1", image)
	require.Contains(t, w.Must("image", "warm", name), ", in Docker")
	_, err := engine.Docker("image", "inspect", r.Address+"/warm@"+digest)
	require.NoError(t, err)
}

// An image must not get its own code run with the executor's capabilities.
func TestDocker_HealthcheckAndVolumesOfTheImage(t *testing.T) {
	e2e.RequireDocker(t)
	w := e2e.SharedDocker.Begin(t)
	image := program.ImageWithCommands(t, "/bin/sh")
	image.Healthcheck, image.Volumes = []string{"CMD", "/bin/sh", "-c", "true"}, []string{"/data"}
	image.Files["/data/seed"] = "from the image\n"
	name, digest := registrytest.Start(t).Push("declares:1", image)
	require.Equal(t, "from the image\n", w.RunOutput("declares", "command: read l </data/seed; echo $l\nimage: "+name))
	id, err := w.Cluster.Engine.Docker("ps", "-aq", "--filter", "ancestor="+strings.TrimSuffix(name, ":1")+"@"+digest)
	require.NoError(t, err)
	settings, err := w.Cluster.Engine.Docker("inspect", "--format",
		"{{.Config.Healthcheck.Test}}{{range .Mounts}} {{.Type}}{{end}}", id)
	require.NoError(t, err)
	require.Regexp(t, `^\[NONE\]( bind| tmpfs)+$`, settings)
}

func TestDocker_EngineHangsAndRestarts(t *testing.T) {
	testtier.Require(t, testtier.All)
	e2e.RequireDocker(t)
	t.Parallel()
	w, engine := e2e.BeginWithEngine(t,
		mesostest.AgentOptions{Flags: []string{"--executor_registration_timeout=15secs"}})
	job := w.JobName("web")
	w.Must("deploy", w.JobFile("web", w.OnOneAgent(program.NginxImage(t))+`ports: {http: 80}
health: {http: {port: http, path: /}, interval: 500ms}
resources: {cpus: 0.05, memory: 64MiB}
`))
	requireServing := func(instances int) {
		t.Helper()
		w.AwaitReady(job, instances)
		for _, address := range w.AddressesOf(job, "http") {
			_, err := e2e.RequestVersion(http.DefaultClient, http.MethodGet, "http://"+address)
			require.NoError(t, err)
		}
	}

	require.NoError(t, engine.Pause())
	resume := sync.OnceFunc(func() { require.NoError(t, engine.Resume()) })
	defer resume()
	w.Must("scale", job, "2")
	require.Contains(t, w.AwaitFailure(job).Message, "check that the Docker engine responds")
	require.True(t, w.AllTasks(job)[0].Ready, "running tasks do not need the engine")
	resume()
	requireServing(2)

	before := len(w.AllTasks(job))
	require.NoError(t, engine.Restart())
	w.Await(job, "both instances are replaced", func() bool {
		return !slices.ContainsFunc(w.AllTasks(job)[:before], func(t api.Task) bool { return t.EndedAt == nil })
	})
	requireServing(2)
	require.Contains(t, w.AllTasks(job)[0].Message, "stopped by the Docker engine")
	for _, task := range w.AllTasks(job) {
		require.NotEqual(t, "failed", task.State, "the job is not to blame: %s", task.Message)
	}
}

func TestDocker_TasksSurviveRestartsOfTheirAgent(t *testing.T) {
	testtier.Require(t, testtier.All)
	e2e.RequireDocker(t)
	if !mesostest.Enabled() {
		t.Skip("recovery from Mesos's checkpoints needs real Mesos")
	}
	t.Parallel()
	w, engine := e2e.BeginWithEngine(t, mesostest.AgentOptions{})
	job, image := w.JobName("web"), program.ImageWithCommands(t, "/bin/sh", "/bin/sleep")
	image.User = "root"
	w.Must("deploy", w.JobFile("web", w.OnOneAgent(image)+`network: bridge
command: test ! -e .perigee-checkpoint && sleep 1000
ready: {after: 2s}
resources: {cpus: 0.05, memory: 32MiB}
`))
	container, err := engine.Docker("ps", "--quiet")
	require.NoError(t, err)
	agent := w.Cluster.Real.Agents[0]
	for range 2 {
		require.NoError(t, errors.Join(agent.Kill(), agent.Start()))
		require.Equal(t, "back\n", w.RunOutput("probe", "command: echo back"))
		running, err := engine.Docker("ps", "--quiet")
		require.NoError(t, err)
		require.Equal(t, container, running)
	}
	require.Len(t, w.AllTasks(job), 1)
	require.True(t, w.AllTasks(job)[0].Ready)
	_, err = engine.Docker("kill", container)
	require.NoError(t, err)
	require.Equal(t, "EXECUTOR_TERMINATED", w.AwaitFailure(job).Reason, "the agent watches the container again")
}
