package executor_test

import (
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// withGuest returns a service with a sidecar a that has an image of its own.
func withGuest(command string, a api.Sidecar) *api.Definition {
	a.Image = "registry.example.com/guest:1@sha256:1"
	d := withSidecars(command, a)
	d.Image = &api.ImageConfig{
		Processes: map[string]*api.ImageConfig{
			"a": {Entrypoint: []string{"cat"}, Env: map[string]string{"COLOR": "red"}}, "x": {},
		},
	}
	d.Pulls = map[string]api.Pull{a.Image: {Name: "registry.example.com/guest@sha256:1"}}
	return d
}

func TestGuests_RunInTheirImagesAndShareTheSandbox(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	inside := &api.Health{
		Command:  &api.CommandCheck{Command: "test -s /image && test -s found"},
		Interval: api.Duration(10 * time.Millisecond),
	}
	d := withGuest("cat found; ! test -e /image",
		api.Sidecar{Command: `cat /image; echo "$COLOR"; id -u > found; exec sleep 1000`, Health: inside})
	d.Spec.User = "nobody"
	d = withHooks(d, api.Hook{
		Command: `cat /image logs/a/stdout; echo "$PERIGEE_OUTCOME"`, Image: d.Spec.Sidecars[0].Image,
	})
	r := start(t, d)
	require.Equal(t, 0, r.exit())
	const image = "registry.example.com/guest@sha256:1\n"
	require.Equal(t, "65534\n", r.file("logs/stdout"))
	require.Equal(t, image+"red\n", r.file("logs/a/stdout"))
	require.Equal(t, image+image+"red\nfinished\n", r.file("logs/x/stdout"))
	require.Equal(t, "a stopped, x finished", r.states())
	require.Zero(t, r.agent.containerCount())
}

func TestGuests_RunTheCommandOfTheirImage(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	r := start(t, withGuest("true", api.Sidecar{Args: []string{"/image"}, OnExit: api.ExitNext}))
	require.Equal(t, 0, r.exit())
	require.Equal(t, "registry.example.com/guest@sha256:1\n", r.file("logs/a/stdout"))
}

// The task fails immediately if the image cannot run the job's command.
func TestGuests_ImageWithoutTheProgram(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	d := withGuest("touch ran", api.Sidecar{})
	d.Image.Processes["a"].Entrypoint = []string{"proxy"}
	r := start(t, d)
	require.Equal(t, 0, r.exit())
	require.Contains(t, r.await("FAILED").Message, "sidecar a: the image has no program proxy in its PATH")
	require.NoFileExists(t, r.sandbox+"/ran")
}

// An agent may reject nested containers. The message explains the fix.
func TestGuests_AgentRejectsContainer(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	for code, wantText := range map[int]string{
		http.StatusUnauthorized: "--authenticate_http_executors and --jwt_secret_key",
		http.StatusForbidden:    "allow launch_nested_containers_as_user",
		http.StatusBadRequest:   "the agent responded: as the test wants",
	} {
		t.Run(http.StatusText(code), func(t *testing.T) {
			t.Parallel()
			r := start(t, withGuest("touch ran", api.Sidecar{Command: "true"}), option{agent: func(a *fakeAgent) {
				a.respond = func(call string, _ int) int {
					if call == "LAUNCH_NESTED_CONTAINER" {
						return code
					}
					return 0
				}
			}})
			require.Equal(t, 0, r.exit())
			failed := r.await("FAILED").Message
			require.Contains(t, failed, "sidecar a: no container with its image: ")
			require.Equal(t, 1, strings.Count(failed, wantText), failed)
			require.NoFileExists(t, r.sandbox+"/ran")
		})
	}
}

// A sidecar restarts if the agent has destroyed its container.
func TestGuests_ContainerEnds(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	r := start(t, withGuest("while ! grep -q xx starts; do sleep 0.01; done; true",
		api.Sidecar{Command: "printf x >> starts; echo $$ > pid; exec sleep 1000"}))
	pid := r.pid("pid")
	r.agent.mu.Lock()
	for _, c := range r.agent.containers {
		require.NoError(t, c.cmd.Process.Kill())
	}
	r.agent.mu.Unlock()
	r.awaitDead(pid)
	require.Equal(t, 0, r.exit())
	require.Zero(t, r.agent.containerCount())
}

// A guest never outlives its executor, however the executor exits.
func TestGuests_ExecutorIsKilled(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	r := start(t, withGuest("exec sleep 1000", api.Sidecar{Command: "echo $$ > pid; exec sleep 1000"}))
	pid := r.pid("pid")
	require.NoError(t, r.cmd.Process.Signal(syscall.SIGKILL))
	r.awaitDead(pid)
}

// A task that is stopped does not wait for its agent to pull an image.
func TestGuests_StoppedWhileTheAgentPullsTheImage(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	pulls, over := make(chan struct{}), make(chan struct{})
	t.Cleanup(func() { close(over) })
	r := start(t, withGuest("touch ran", api.Sidecar{Command: "true"}),
		option{agent: func(a *fakeAgent) { a.pulls, a.pulled = pulls, over }})
	<-pulls
	stopped := time.Now()
	r.agent.kill("task-1", -1)
	require.Equal(t, 0, r.exit())
	require.Less(t, time.Since(stopped), 10*time.Second)
	require.Contains(t, r.await("KILLED").Message, "stopped before the main process was started")
}

func TestGuests_WithCgroupsV2(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	d := withGuest("true", api.Sidecar{Args: []string{"/image"}, OnExit: api.ExitNext})
	d = withHooks(d, api.Hook{Command: "test -s /image", Image: d.Spec.Sidecars[0].Image})
	r := start(t, d, option{agent: func(a *fakeAgent) { a.cgroups2 = true }})
	require.Equal(t, 0, r.exit())
	require.Equal(t, "a finished, x finished", r.states())
	require.Zero(t, r.agent.containerCount())

	r = start(t, d, option{agent: func(a *fakeAgent) {
		a.cgroups2 = true
		a.respond = func(call string, _ int) int {
			return map[string]int{"LAUNCH_CONTAINER": http.StatusBadRequest}[call]
		}
	}})
	require.Equal(t, 0, r.exit())
	require.Regexp(t, "v2, Mesos has a bug .* as the test wants; put the program", r.await("FAILED").Message)
}

// A starting agent responds with an empty 404 until its routes exist, and then with 503 until it has recovered.
func TestGuests_WaitForAStartingAgent(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	d := withGuest("true", api.Sidecar{Args: []string{"/image"}, OnExit: api.ExitNext})
	d = withHooks(d, api.Hook{Command: "test -s /image", Image: d.Spec.Sidecars[0].Image})
	r := start(t, d, option{agent: func(a *fakeAgent) {
		a.respond = func(call string, n int) int {
			if !strings.HasSuffix(call, "_CONTAINER") {
				return 0
			}
			return []int{0, http.StatusNotFound, http.StatusServiceUnavailable}[n%3]
		}
	}})
	require.Equal(t, 0, r.exit())
	require.Equal(t, "a finished, x finished", r.states())
	require.Zero(t, r.agent.containerCount())
}

// A restarted agent destroys a container whose image it was pulling. Until that is done, it responds to another launch
// with the same ID with 202 Accepted, and starts nothing.
func TestGuests_AgentRestartsWhileItPullsTheImage(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	d := withGuest("true", api.Sidecar{Args: []string{"/image"}, OnExit: api.ExitNext})
	r := start(t, d, option{agent: func(a *fakeAgent) { a.breaksFirstLaunch = true }})
	require.Equal(t, 0, r.exit())
	require.Equal(t, "a finished", r.states())
	require.Zero(t, r.agent.containerCount())
}
