package e2e

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// UseCommands runs the world's jobs in an image with these programs.
func (w *World) UseCommands(names string) {
	w.Helper()
	var paths []string
	for name := range strings.FieldsSeq(names) {
		paths = append(paths, "/bin/"+name)
	}
	name, _ := registrytest.Start(w).Push("tools:1", program.ImageWithCommands(w, paths...))
	w.Kind = InImage{Name: name, Docker: true}
}

// ImageWithShell returns an image with a shell and few programs, with the libraries of this machine.
func ImageWithShell(t *testing.T) registrytest.Image {
	t.Helper()
	image := registrytest.Image{Programs: map[string]string{}, Files: map[string]string{
		"etc/passwd": "root:x:0:0::/root:/bin/sh\napp:x:1234:1234::/home/app:/bin/sh\n", "etc/group": "app:x:1234:\n"}}
	for _, name := range []string{"sh", "cat", "sleep", "id", "tr", "touch", "test", "mv"} {
		path, err := exec.LookPath(name)
		require.NoError(t, err)
		image.Programs["bin/"+name] = path
		libraries, err := BoundedCommand(t, "ldd", path).Output()
		require.NoError(t, err)
		for _, word := range strings.Fields(string(libraries)) {
			if strings.HasPrefix(word, "/") {
				image.Programs[word[1:]] = word
			}
		}
	}
	return image
}

// PushGuest pushes an image for sidecars and hooks to a new registry, and returns its name. change edits it first.
func PushGuest(w *World, change func(*registrytest.Image)) string {
	if err := CheckImages(); err != nil {
		w.Skipf("no tests of container images: %v", err)
	}
	image := program.ImageWithCommands(w, "/bin/sh", "/bin/sleep", "/usr/bin/id")
	image.Files["/motd"] = "guest\n"
	image.Env = []string{"COLOR=red"}
	image.Entrypoint = []string{
		"/bin/sh", "-c", `read name < /motd; echo "$name, $COLOR, on $1"; echo "$name" > up; exec sleep 1000`, "sh",
	}
	change(&image)
	name, _ := registrytest.Start(w).Push("guest:1", image)
	return name
}

// PushTools returns the name of an image without a USER, which has a shell and dd.
func PushTools(w *World) string {
	image := program.ImageWithCommands(w, "/bin/sh", "/bin/sleep", "/bin/cat", "/bin/dd", "/bin/ls", "/bin/rm",
		"/usr/bin/tty")
	image.User = "" // so that tasks run as root
	name, _ := registrytest.Start(w).Push("tools:1", image)
	return name
}

// WithAndWithoutImage runs a test twice. It gets a line for its job file.
func WithAndWithoutImage(t *testing.T, begin func(*testing.T) *World, test func(w *World, imageLine string)) {
	t.Parallel()
	t.Run("OnTheAgent", func(t *testing.T) { test(begin(t), "") })
	t.Run("InAnImage", func(t *testing.T) {
		RequireImages(t)
		w := begin(t)
		test(w, "image: "+PushTools(w)+"\n")
	})
}

// OnOneAgent returns the beginning of a service's job file that pins it to one agent.
func (w *World) OnOneAgent(image registrytest.Image) string {
	w.Helper()
	name, _ := registrytest.Start(w).Push("library/server:1", image)
	var agents []api.Agent
	require.Eventually(w, func() bool {
		agents, _ = w.Agents(w.Ctx)
		return len(agents) > 0 && agents[0].NoImages == ""
	}, Timeout, 50*time.Millisecond)
	return fmt.Sprintf("job: JOB\nkind: service\nimage: %s\nconstraints: ['host = %s']\n", name, agents[0].Host)
}
