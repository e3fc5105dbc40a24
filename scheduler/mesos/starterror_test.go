package mesos

import (
	"strings"
	"testing"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core"
)

func TestWithStartError(t *testing.T) {
	t.Parallel()
	const (
		progress = "I0102 03:04:05.6 7 fetcher.cpp:1] Fetched 'http://s/x?key=k'\nMarked '/' as rslave\n"
		same     = "EXECUTOR_TERMINATED Executor terminated"
		quoted   = same + "; its stderr ends with: "
		missing  = "Failed to execute '/cache/perigee-executor': No such file or directory"
	)
	for _, c := range []struct{ stderr, want string }{
		{"", same},
		{"Failed to prepare mounts: No such device\n",
			"CONTAINER_LAUNCH_FAILED Mesos cannot start the container: Failed to prepare mounts: No such device"},
		{"Failed to enter chroot '/r': Failed to mount the temporary tmpfs at /tmp in new root: " +
			"No such file or directory",
			"TASK_INVALID Mesos's own containerizer cannot start an image whose /tmp is an absolute symbolic link: " +
				"set containerizer: docker, or make /tmp a directory"},
		{missing, quoted + missing},
		{"docker: Error response from daemon: port is in use.\nSee 'docker run --help'.\n",
			"EXECUTOR_TERMINATED Docker cannot start the container: port is in use."},
		{"docker: Error response from daemon: error mounting \"/c\" at \"/s/.perigee-cache\"\n",
			`EXECUTOR_TERMINATED Docker cannot start the container: error mounting "/c" at "/s/.perigee-cache"` +
				"; correct executor.cache_dir, or that path on the agent"},
		{"1\n2\r\n\n3\n4\x1b\n", quoted + "2; 3; 4"},
		{"get 'http://s/x?ticket=t' with PASSWORD=hunter2", quoted + "get 'http://s/x' with PASSWORD=***"},
		{"start" + strings.Repeat("x", maxQuote), quoted + "…" + strings.Repeat("x", maxQuote)},
		{"03:04:05 TASK_STARTING \nthe job's output\n", same},
	} {
		u := withStartError(core.Update{Reason: executorTerminated, Message: "Executor terminated"}, progress+c.stderr)
		require.Equal(t, c.want, u.Reason+" "+u.Message)
	}
}

// The messages are those of Docker::Image::create in Mesos 1.11.0, clusterd 0.8.0 and clusterd 0.9.0.
func TestUpdate_NamesIncompatibleVersionsOfDocker(t *testing.T) {
	t.Parallel()
	for field, want := range map[string]string{
		"ContainerConfig.Entrypoint":             "Docker 26 or later",
		"ContainerConfig- and Config.Entrypoint": "add an ENTRYPOINT",
		"ContainerConfig/Config.Env":             "add an ENV",
	} {
		message := "Failed to launch container: Unable to create image: Unable to find '" + field + "'"
		status := mesos.TaskStatus{
			State: mesos.TASK_FAILED.Enum(), Source: mesos.SOURCE_AGENT.Enum(), Message: &message,
		}
		u := NewTranslator(Options{}).Event(&scheduler.Event{
			Type: scheduler.Event_UPDATE, Update: &scheduler.Event_Update{Status: status},
		}).(core.Update)
		require.Regexp(t, "^"+message+"; .*"+want, u.Message)
	}
}
