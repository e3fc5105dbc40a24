package containers

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// The scheduler reads images from private registries, and gives agents the logins to pull them.
func TestPrivateRegistries(t *testing.T) {
	e2e.RequireImages(t)
	w := e2e.Begin(t)
	basic, tokens := registrytest.Start(t, registrytest.WithLogin), registrytest.Start(t, registrytest.WithTokens)
	login := fmt.Sprintf(`{"username": %q, "password": %q}`, registrytest.User, registrytest.Password)
	logins := filepath.Join(t.TempDir(), "logins.json")
	require.NoError(t,
		os.WriteFile(logins,
			fmt.Appendf(nil, `{"auths": {%q: %s, %q: %s}}`, basic.Address, login, tokens.Address, login), 0o600))
	s := e2e.Shared.OwnScheduler(t, "private", "--images-logins", logins)
	private := w.WithScheduler(s.URL)

	image := program.ImageWithCommands(w, "/bin/sh")
	image.Command = []string{"/bin/sh", "-c", "echo opened"}
	for name, r := range map[string]*registrytest.Registry{"basic": basic, "tokens": tokens} {
		image.Env = []string{"REGISTRY=" + name}
		at, _ := r.Push(name+":1", image)
		require.Equal(t, "opened\n", private.RunOutput(name, "image: "+at))
		rejected := w.CLI("deploy",
			w.JobFile(name, "job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 32MiB}\nimage: "+at))
		require.Equal(t, 3, rejected.Code, rejected.Stderr)
		require.Contains(t, rejected.Stderr, "wants a login")

		image.Env = []string{"SIDECAR=" + name}
		at, _ = r.Push(name+"-sidecar:1", image)
		require.Equal(t, "opened\n",
			private.RunOutput("beside-"+name, `command: read line < up; echo "$line"`+"\nsidecars: [{name: a, image: '"+
				at+"', command: echo opened > up, on_exit: next}]"))
	}
}
