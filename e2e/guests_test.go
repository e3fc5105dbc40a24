package e2e

import (
	"path/filepath"
	"regexp"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// pushGuest returns the name of an image that no main process has.
func pushGuest(w *world, change func(*registrytest.Image)) string {
	if err := checkImages(); err != nil {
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

// requireNoNestedContainers checks that an agent has removed all containers inside of an executor's.
func requireNoNestedContainers(w *world, sandbox string) {
	left, err := filepath.Glob(filepath.Join(sandbox, "containers", "*"))
	require.NoError(w, err)
	require.Empty(w, left)
}

// sidecarsInOtherImages share files, ports and logs with processes in different images.
func sidecarsInOtherImages(w *world) {
	job, image := w.job("shop"), pushGuest(w, func(*registrytest.Image) {})
	other := pushGuest(w, func(i *registrytest.Image) { i.User, i.Files["/motd"] = "1234", "other\n" })
	user := "1234"
	if _, pex := w.kind.(pexFile); pex {
		user = "65534" // what runs on the agent itself shares its user with the others
	}
	w.must("deploy", w.file("shop", strings.NewReplacer("GUEST", image, "OTHER", other).Replace(`
job: JOB
kind: service
command: |
  read upstream < up && echo "main found $upstream"
  exec python3 -c 'import os, sys, time
  while not os.path.exists("stop"): time.sleep(0.05)
  sys.exit(3)'
resources: {cpus: 0.05, memory: 32MiB}
ports: [proxy]
restart: {min: 1h}
sidecars:
  - {name: proxy, image: GUEST, args: [$(PORT_PROXY)], health: {command: {command: test -s up && test -s /motd}}}
after:
  - {name: collect, image: OTHER, command: 'read name < /motd; read line < logs/stdout; echo "$name: $line, $PERIGEE_OUTCOME"; : > /tmp/seen && id -u'}
  - {name: upload, image: GUEST, command: 'echo no bucket >&2; exit 4'}
`)))
	w.awaitReady(job, 1)
	task := w.tasks(job)[0]
	require.Regexp(w, `^guest, red, on \d+\n$`, w.must("logs", job+"/0", "--process", "proxy"))
	w.await(job, "the usage of the sidecar is known", func() bool {
		return regexp.MustCompile(`proxy +running +- +0\.\d+ +[0-9.]+\wiB`).MatchString(w.must("task", task.ID))
	})
	w.createStopFile(job + "/0")
	failed := w.awaitFailure(job)
	require.Regexp(w,
		`^exited with status 3 after \S+; hook upload: exited with status 4 after \S+; its last line on stderr: no bucket$`, failed.Message)
	require.Equal(w, "other: main found guest, failed\n"+user+"\n", w.must("logs", task.ID, "--process", "collect"))
	require.Regexp(w, `(?s)proxy +stopped.*collect +finished.*upload +failed .*exited with status 4 .*no bucket`,
		w.must("task", task.ID))
	whole, err := w.Task(w.ctx, task.ID)
	require.NoError(w, err)
	requireNoNestedContainers(w, whole.Sandbox)
}

// runsWithSidecarsInOtherImages use the container of an earlier run, but find nothing of its guests.
func runsWithSidecarsInOtherImages(w *world) {
	job := w.job("crunch")
	text := `
job: JOB
kind: batch
command: read line < data; echo "$line"
resources: {cpus: 0.05, memory: 16MiB}
sidecars: [{name: feed, image: GUEST, command: 'test ! -e /tmp/left && : > /tmp/left && read name < /motd && echo "$name $PERIGEE_RUN" > data', on_exit: next}]
after: [{name: check, image: OTHER, command: 'read line < data && echo "$line"'}]
`
	text = strings.NewReplacer("GUEST", pushGuest(w, func(*registrytest.Image) {}), "OTHER",
		pushGuest(w, func(i *registrytest.Image) { i.User = "1234" })).Replace(text)
	w.must("deploy", w.file("crunch", text))
	for _, t := range runsOfOneContainer(w, job) {
		require.Equal(w, "guest "+t.Run+"\n", w.must("logs", t.ID))
		require.Equal(w, "guest "+t.Run+"\n", w.must("logs", t.ID, "--process", "check"),
			"another user can read the sandbox")
		requireNoNestedContainers(w, containerOf(&t))
	}
}
