package tasks

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// In an image, a command runs as a user that only the image has, and in its files.
func TestExec_InAnImage(t *testing.T) {
	e2e.RequireImages(t)
	withAndWithoutDocker(t, func(w *e2e.World) {
		name, _ := registrytest.Start(w).Push("shop:1", e2e.ImageWithShell(w.T))
		w.Must("deploy", w.JobFile("shop", strings.Replace(e2e.ExecJob, "env:", "image: "+name+"\nuser: app\nenv:", 1)))
		task := w.JobName("shop") + "/0"
		r := w.CLI("exec", task, "--", "sh", "-c", "id -un; cat /etc/group; exit 4")
		require.Equal(w, e2e.Result{Code: 4, Stdout: "app\napp:x:1234:\n"}, r)
	})
}

// A job's author may be root in an image, with fewer capabilities than root has. Commands that others run there get no
// more, and what starts them cannot be replaced.
func TestExec_AsRootInAnImage(t *testing.T) {
	e2e.RequireImages(t)
	withAndWithoutDocker(t, func(w *e2e.World) {
		name, _ := registrytest.Start(w).Push("shop:1", e2e.ImageWithShell(w.T))
		w.Must("deploy",
			w.JobFile("shop", strings.Replace(e2e.ExecJob, "env:", "image: "+name+"\nuser: root\nenv:", 1)))
		task := w.JobName("shop") + "/0"
		const capabilities = `while read name value; do case $name in Cap*) echo $name $value;; esac; done`
		got := w.Must("exec", task, "--", "sh", "-c", "id -u; "+capabilities+" </proc/self/status")
		require.Contains(w, got, "0\nCap")
		own := w.Must("exec", task, "--", "sh", "-c", "read pid <pid; "+capabilities+" </proc/$pid/status")
		require.Equal(w, own, strings.TrimPrefix(got, "0\n"), "those of the task's own process")
		require.Equal(w, "/dev/perigee*\n", w.Must("exec", task, "--", "sh", "-c", "echo /dev/perigee*"))
		r := w.CLI("exec", task, "--", "sh", "-c", ": >/dev/perigee-executor; mv /dev /other")
		require.NotZero(w, r.Code, r.Stdout)
		require.Equal(w, "0\n", w.Must("exec", task, "--", "id", "-u"))
	})
}

func TestExec_InSidecars(t *testing.T) {
	e2e.WithAndWithoutImage(t, e2e.Begin, func(w *e2e.World, imageLine string) {
		guest := e2e.PushGuest(w, func(*registrytest.Image) {})
		w.Must("deploy", w.JobFile("app", imageLine+strings.Replace(e2e.SleeperJob, "32MiB", "64MiB", 1)+`network: none
sidecars:
  - {name: done, command: 'exit 0', on_exit: `+string(api.ExitNext)+`}
  - {name: plain, command: sleep 1000}
  - {name: proxy, image: `+guest+`, command: 'echo $$ >/tmp/pid; exec sleep 1000', health: {command: {command: test -s /tmp/pid}}}
`))
		run := func(process, script string) e2e.Result {
			return w.CLI("exec", w.JobName("app")+"/0", "--process", process, "--", "sh", "-c", script)
		}
		const show = `test -e /motd && echo guest $COLOR; test -e /proc/self/fd/3 && echo leaked
			while read name rest; do case $name in *:) echo $name;; esac; done </proc/self/net/dev`
		require.Equal(w, e2e.Result{Stdout: "guest red\nlo:\n"}, run("proxy", show))
		require.Equal(w, e2e.Result{Stdout: "lo:\n"}, run("plain", show))
		require.Equal(w, e2e.Result{Stdout: "lo:\n"}, run("main", show))

		const identity = `read pid </tmp/pid; while read name value; do
			case $name in Cap*|[UG]id:|Groups:) echo $name $value;; esac; done`
		own := run("proxy", identity+" </proc/$pid/status")
		require.Contains(w, own.Stdout, "CapBnd")
		require.Equal(w, own, run("proxy", identity+" </proc/self/status"))

		require.Contains(w, run("done", "true").Stderr, "sidecar done is not running")
		require.Contains(w, run("other", "true").Stderr, "which has main, done, plain, proxy")
		require.Equal(w, 137, run("proxy", "read pid </tmp/pid; kill $pid; exec sleep 1000").Code)
	})
}

// Such an executor has no cache here, and can mount nothing.
func TestExec_WithoutRoot(t *testing.T) {
	e2e.RequireImages(t)
	t.Parallel()
	require.NoError(t, e2e.Shared.Open())
	s, err := e2e.Shared.StartScheduler(t.Context(), "exec-nobody", "--mesos-user", "nobody")
	require.NoError(t, err)
	w := e2e.NewWorld(t, s.URL)
	t.Cleanup(w.RemoveAll)
	image, _ := registrytest.Start(t).Push("shop:1", e2e.ImageWithShell(t))
	for name, imageLine := range map[string]string{"plain": "", "image": "image: " + image} {
		w.Must("deploy", w.JobFile(name, imageLine+e2e.SleeperJob))
		require.Equal(t, "65534\n", w.Must("exec", w.JobName(name)+"/0", "--", "id", "-u"))
	}
}
