package containers

import (
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
)

func filesAndReadOnlyRoot(w *containerWorld) {
	image := w.tools("/bin/grep", "/usr/bin/stat")
	maps.Copy(image.Files, map[string]string{"/available/default": "original\n", "/run/": "", "/data/seed": "seed\n"})
	image.Volumes = []string{"/data", "/absent"}
	links := map[string]string{"/enabled/default": "/available/default", "/var/run": "../run"}
	text := w.push(api.KindBatch, image, links) + `
read_only_root: true
shm_size: 3MiB
extra_hosts: {db.test: 127.0.0.5}
files:
  /enabled/default: {content: "$(PERIGEE_RUN)\n", template: true}
  /var/run/app/conf: "linked\n"
  /scratch/conf: "scratch\n"
  /data/conf: "volume\n"
  /etc/resolv.conf: "# mine\n"
  conf: "sandbox\n"
command: |
  cat /enabled/default /available/default /run/app/conf /scratch/conf /data/conf /data/seed /etc/resolv.conf conf
  grep db.test /etc/hosts
  echo $(($(stat -f -c %b*%S /dev/shm) >> 20))
  for path in / /enabled/default /etc/hosts /etc/hostname; do test ! -w $path || echo $path is writable; done
  for dir in . /tmp /dev/shm /scratch /data /data/host /absent; do echo changed >$dir/conf || exit; done
`
	tasks := e2e.RunsOfOneContainer(w.World, w.deployApp(text+"volumes: [{path: /scratch}, {path: /data/host}]"))
	job := w.deployApp(text + "volumes: [{path: /scratch}, {host: HOSTDIR, path: /data/host}]")
	w.Must("run", job, "--wait")
	for _, task := range append(tasks, *w.LastTask(job)) {
		require.Equal(w, task.Run+"\noriginal\nlinked\nscratch\nvolume\nseed\n# mine\nsandbox\n127.0.0.5\tdb.test\n3\n",
			w.Must("logs", task.ID))
	}
	require.FileExists(w, filepath.Join(w.hostDir, "conf"))
	for _, name := range []string{"/etc/hosts", "/etc/resolv.conf"} {
		agents, _ := os.ReadFile(name) // a machine need not have it
		require.NotRegexp(w, "db.test|# mine", string(agents))
	}
}

func linksOutOfTheImage(w *containerWorld) {
	links := map[string]string{"/a": "/host", "/b": "/proc/self/cwd", "/c": "/mnt/mesos/sandbox", "/d": "/dev"}
	text := w.push(api.KindBatch, w.tools(), links) + "command: 'true'\n"
	for setting, message := range map[string]string{
		"files: {/a/x/y: z}\nvolumes: [{host: HOSTDIR, path: /host}]": "which is in a directory of the agent",

		"files: {/b/x: z}":      "file /b/x: /b leads to /proc, which is not part of the image",
		"files: {/c/x: z}":      "file /c/x: it leads to /mnt/mesos/sandbox/x",
		"files: {/etc: z}":      "/etc is a directory",
		"volumes: [{path: /d}]": "/d leads to /dev",
	} {
		require.Contains(w, w.CLI("run", w.deployApp(text+setting), "--wait").Stderr, message)
	}
	require.NoDirExists(w, filepath.Join(w.hostDir, "x"))
}

func linkOfAnEarlierRun(w *containerWorld) {
	job := w.deployApp(w.push(api.KindBatch, w.tools("/bin/rm", "/bin/ln", "/usr/bin/stat"), nil) + `
user: app
volumes: [{host: HOSTDIR, path: /host}]
files: {/app/conf/file: {content: text, mode: "600"}}
command: stat -c '%u %a' /app/conf/file && rm -r /app/conf && ln -s /host /app/conf
`)
	for range 2 {
		require.Equal(w, "4321 600\n", w.Must("run", job, "--logs"))
	}
	require.NoFileExists(w, filepath.Join(w.hostDir, "file"))
}

// A VOLUME shows the image's files, whatever is mounted above and below it.
func volumesOfTheImage(w *containerWorld) {
	require.NoError(w, os.Mkdir(filepath.Join(w.hostDir, "sub"), 0o755))
	require.NoError(w, os.WriteFile(filepath.Join(w.hostDir, "sub/f"), []byte("host "), 0o644))
	image := w.tools()
	maps.Copy(image.Files, map[string]string{
		"/my data/f": "1 ", "/my data/inner/f": "2 ", "/real/f": "3 ", "/tmp/f": "4 ", "/etc/f": "5 ", "/shared/": "",
	})
	image.Volumes = []string{
		"/my data", "/my data/inner", "/link", "/real", "/etc", "/shared/sub", "/to/shared", "/tmp",
	}
	job := w.deployApp(w.push(api.KindBatch, image, map[string]string{"/link": "real", "/to/shared": "/shared"}) + `
volumes: [{host: HOSTDIR, path: /my data/inner/host, read_only: true}, {host: HOSTDIR, path: /shared}]
command: |
  cd '/my data' && cat f inner/f /link/f /tmp/f /etc/f inner/host/sub/f /shared/sub/f && echo &&
  test ! -w inner/host && test -s /etc/hosts && test ! -e /mnt/mesos/sandbox/.perigee-cache
`)
	require.Equal(w, "1 2 3 4 5 host host \n", w.Must("run", job, "--logs"))
}

// A service has no overlay of its own, and neither has a run with isolation: fresh.
func renameInAVolume(w *containerWorld) {
	image := w.tools("/bin/mv", "/usr/bin/stat")
	image.Files["/data/sub/inner/f"], image.Volumes = "kept\n", []string{"/data"}
	text := w.push(api.KindBatch, image, nil) + `
command: |
  cd /data; : >sub/new; inode=$(stat -c %i sub/new); mv sub moved
  test $inode = $(stat -c %i moved/new) && cat moved/inner/f
`
	for _, file := range []string{text, text + "isolation: fresh", withDiskLimit(text)} {
		require.Equal(w, "kept\n", w.Must("run", w.deployApp(file), "--logs"), file)
	}
}

func withDiskLimit(file string) string {
	return strings.Replace(file, "memory:", "disk: 100MiB, memory:", 1)
}

func tmpInTheSandbox(w *containerWorld) {
	text := w.push(api.KindBatch, w.tools(), nil) + "command: echo written >/tmp/f; cat tmp/f\n"
	for _, file := range []string{text + "files: {tmp/conf: x}", text + "isolation: shared", withDiskLimit(text)} {
		require.Equal(w, "written\n", w.Must("run", w.deployApp(file), "--logs"), file)
	}
}

func imageVolumesOfGuests(w *containerWorld) {
	image := w.tools("/bin/mv", "/usr/bin/stat")
	image.Files["/data/sub/f"] = "kept\n"
	image.Volumes = []string{"/data", "/etc", "/mnt"}
	job := w.deployApp(w.push(api.KindBatch, image, nil) + `
command: echo main >file
after:
  - name: last
    command: |
      cat file; cd /data; inode=$(stat -c %i sub/f); mv sub moved
      test $inode = $(stat -c %i moved/f) && test -s /etc/hosts && cat moved/f && echo .p* /mnt/perigee/*
    image: ` + w.registry.PushWithLinks("guest:1", image, nil))
	w.Must("run", job, "--wait")
	require.Equal(w, "main\nkept\n.p* /mnt/perigee/*\n", w.Must("logs", w.LastTask(job).ID, "--process", "last"))
}
