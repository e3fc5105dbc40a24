package tasks

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// requireNoNestedContainers checks that an agent has removed all containers inside of an executor's.
func requireNoNestedContainers(w *e2e.World, sandbox string) {
	left, err := filepath.Glob(filepath.Join(sandbox, "containers", "*"))
	require.NoError(w, err)
	require.Empty(w, left)
}

// sidecarsInOtherImages share files, ports and logs with processes in different images.
func sidecarsInOtherImages(w *e2e.World) {
	job, image := w.JobName("shop"), e2e.PushGuest(w, func(*registrytest.Image) {})
	other := e2e.PushGuest(w, func(i *registrytest.Image) { i.User, i.Files["/motd"] = "1234", "other\n" })
	w.Must("deploy", w.JobFile("shop", strings.NewReplacer("GUEST", image, "OTHER", other).Replace(`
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
	w.AwaitReady(job, 1)
	user := "1234"
	if _, pex := w.Kind.(e2e.PEXFile); pex { // what runs on the agent itself shares its user with the others
		user = fmt.Sprint(w.StageUser(job).ID)
	}
	task := w.AllTasks(job)[0]
	require.Regexp(w, `^guest, red, on \d+\n$`, w.Must("logs", job+"/0", "--process", "proxy"))
	w.Await(job, "the usage of the sidecar is known", func() bool {
		return regexp.MustCompile(`proxy +running +- +0\.\d+ +[0-9.]+\wiB`).MatchString(w.Must("task", "show", task.ID))
	})
	w.CreateStopFile(job + "/0")
	failed := w.AwaitFailure(job)
	require.Regexp(w,
		`^exited with status 3 after \S+; hook upload: exited with status 4 after \S+; its last line on stderr: no bucket$`, failed.Message)
	require.Equal(w, "other: main found guest, failed\n"+user+"\n", w.Must("logs", task.ID, "--process", "collect"))
	require.Regexp(w, `(?s)proxy +stopped.*collect +finished.*upload +failed .*exited with status 4 .*no bucket`,
		w.Must("task", "show", task.ID))
	whole, err := w.Task(w.Ctx, task.ID)
	require.NoError(w, err)
	requireNoNestedContainers(w, whole.Sandbox)
}

// runsWithSidecarsInOtherImages use the container of an earlier run, but find nothing of its guests.
func runsWithSidecarsInOtherImages(w *e2e.World) {
	job := w.JobName("crunch")
	text := `
job: JOB
kind: batch
command: read line < data; echo "$line"
resources: {cpus: 0.05, memory: 16MiB}
sidecars: [{name: feed, image: GUEST, command: 'test ! -e /tmp/left && : > /tmp/left && read name < /motd && echo "$name $PERIGEE_RUN" > data', on_exit: next}]
after: [{name: check, image: OTHER, command: 'read line < data && echo "$line"'}]
`
	text = strings.NewReplacer("GUEST", e2e.PushGuest(w, func(*registrytest.Image) {}), "OTHER",
		e2e.PushGuest(w, func(i *registrytest.Image) { i.User = "1234" })).Replace(text)
	w.Must("deploy", w.JobFile("crunch", text))
	for _, t := range e2e.RunsOfOneContainer(w, job) {
		require.Equal(w, "guest "+t.Run+"\n", w.Must("logs", t.ID))
		require.Equal(w, "guest "+t.Run+"\n", w.Must("logs", t.ID, "--process", "check"),
			"another user can read the sandbox")
		requireNoNestedContainers(w, e2e.ContainerOf(&t))
	}
}
