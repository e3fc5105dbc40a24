package e2e

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// imageWithShell returns an image with a shell and few programs, with the libraries of this machine.
func imageWithShell(t *testing.T) registrytest.Image {
	t.Helper()
	image := registrytest.Image{Programs: map[string]string{}, Files: map[string]string{
		"etc/passwd": "root:x:0:0::/root:/bin/sh\napp:x:1234:1234::/home/app:/bin/sh\n", "etc/group": "app:x:1234:\n"}}
	for _, name := range []string{"sh", "cat", "sleep", "id", "tr", "touch", "test", "mv"} {
		path, err := exec.LookPath(name)
		require.NoError(t, err)
		image.Programs["bin/"+name] = path
		libraries, err := boundedCommand(t, "ldd", path).Output()
		require.NoError(t, err)
		for _, word := range strings.Fields(string(libraries)) {
			if strings.HasPrefix(word, "/") {
				image.Programs[word[1:]] = word
			}
		}
	}
	return image
}

// In an image, a command runs as a user that only the image has, and in its files.
func TestExec_InAnImage(t *testing.T) {
	requireImages(t)
	withAndWithoutDocker(t, func(w *world) {
		name, _ := registrytest.Start(w).Push("shop:1", imageWithShell(w.T))
		w.must("deploy", w.file("shop", strings.Replace(execJob, "env:", "image: "+name+"\nuser: app\nenv:", 1)))
		task := w.job("shop") + "/0"
		r := w.cli("exec", task, "--", "sh", "-c", "id -un; cat /etc/group; exit 4")
		require.Equal(w, result{4, "app\napp:x:1234:\n", ""}, r)
	})
}

// A job's author may be root in an image, with fewer capabilities than root has. Commands that others run there get no
// more, and what starts them cannot be replaced.
func TestExec_AsRootInAnImage(t *testing.T) {
	requireImages(t)
	withAndWithoutDocker(t, func(w *world) {
		name, _ := registrytest.Start(w).Push("shop:1", imageWithShell(w.T))
		w.must("deploy", w.file("shop", strings.Replace(execJob, "env:", "image: "+name+"\nuser: root\nenv:", 1)))
		task := w.job("shop") + "/0"
		const capabilities = `while read name value; do case $name in Cap*) echo $name $value;; esac; done`
		got := w.must("exec", task, "--", "sh", "-c", "id -u; "+capabilities+" </proc/self/status")
		require.Contains(w, got, "0\nCap")
		own := w.must("exec", task, "--", "sh", "-c", "read pid <pid; "+capabilities+" </proc/$pid/status")
		require.Equal(w, own, strings.TrimPrefix(got, "0\n"), "those of the task's own process")
		require.Equal(w, "/dev/perigee*\n", w.must("exec", task, "--", "sh", "-c", "echo /dev/perigee*"))
		r := w.cli("exec", task, "--", "sh", "-c", ": >/dev/perigee-executor; mv /dev /other")
		require.NotZero(w, r.code, r.out)
		require.Equal(w, "0\n", w.must("exec", task, "--", "id", "-u"))
	})
}

func TestExec_InSidecars(t *testing.T) {
	withAndWithoutImage(t, begin, func(w *world, imageLine string) {
		guest := pushGuest(w, func(*registrytest.Image) {})
		w.must("deploy", w.file("app", imageLine+strings.Replace(sleeperJob, "32MiB", "64MiB", 1)+`network: none
sidecars:
  - {name: done, command: 'exit 0', on_exit: `+string(api.ExitNext)+`}
  - {name: plain, command: sleep 1000}
  - {name: proxy, image: `+guest+`, command: 'echo $$ >/tmp/pid; exec sleep 1000', health: {command: {command: test -s /tmp/pid}}}
`))
		run := func(process, script string) result {
			return w.cli("exec", w.job("app")+"/0", "--process", process, "--", "sh", "-c", script)
		}
		const show = `test -e /motd && echo guest $COLOR; test -e /proc/self/fd/3 && echo leaked
			while read name rest; do case $name in *:) echo $name;; esac; done </proc/self/net/dev`
		require.Equal(w, result{0, "guest red\nlo:\n", ""}, run("proxy", show))
		require.Equal(w, result{0, "lo:\n", ""}, run("plain", show))
		require.Equal(w, result{0, "lo:\n", ""}, run("main", show))

		const identity = `read pid </tmp/pid; while read name value; do
			case $name in Cap*|[UG]id:|Groups:) echo $name $value;; esac; done`
		own := run("proxy", identity+" </proc/$pid/status")
		require.Contains(w, own.out, "CapBnd")
		require.Equal(w, own, run("proxy", identity+" </proc/self/status"))

		require.Contains(w, run("done", "true").errors, "sidecar done is not running")
		require.Contains(w, run("other", "true").errors, "which has main, done, plain, proxy")
		require.Equal(w, 137, run("proxy", "read pid </tmp/pid; kill $pid; exec sleep 1000").code)
	})
}

// Such an executor has no cache here, and can mount nothing.
func TestExec_WithoutRoot(t *testing.T) {
	requireImages(t)
	t.Parallel()
	require.NoError(t, shared.open())
	s, err := shared.startScheduler(t.Context(), "exec-nobody", "--mesos-user", "nobody")
	require.NoError(t, err)
	w := newWorld(t, s.url)
	t.Cleanup(w.removeAll)
	image, _ := registrytest.Start(t).Push("shop:1", imageWithShell(t))
	for name, imageLine := range map[string]string{"plain": "", "image": "image: " + image} {
		w.must("deploy", w.file(name, imageLine+sleeperJob))
		require.Equal(t, "65534\n", w.must("exec", w.job(name)+"/0", "--", "id", "-u"))
	}
}
