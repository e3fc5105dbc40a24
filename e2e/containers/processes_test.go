package containers

import (
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// These tests cover what `docker run` has no counterpart for, or does differently.

func pid1AndItsSidecars(w *containerWorld) {
	image := w.tools()
	image.Files["/serve"] = "trap 'echo reloaded as $$; exit 0' HUP; echo $$ >/a/pid; sleep 1000 & wait"
	job := w.deployApp(w.push(api.KindBatch, image, nil) + `
command: [sh, /serve]
user: app
volumes: [{path: /a}, {path: /b, same_as: /a, read_only: true}]
setup: ["sleep 1000 & echo $! >daemon"]
sidecars:
  - name: reloader
    command: |
      trap 'kill -0 $(cat daemon) && test ! -w /b && echo outlived; exit' TERM
      until test -s /b/pid; do sleep 0.02; done
      kill -HUP $(cat /b/pid); sleep 1000 & wait
after: [{name: last, command: [sh, -c, "set /proc/[0-9]*; echo $(PERIGEE_OUTCOME) $#"]}]
`)
	for _, task := range e2e.RunsOfOneContainer(w.World, job) {
		require.Equal(w, "reloaded as 1\n", w.Must("logs", task.ID))
		require.Equal(w, "outlived\n", w.Must("logs", task.ID, "--process", "reloader"))
		require.Equal(w, "finished 2\n", w.Must("logs", task.ID, "--process", "last"))
	}
}

func shellCommandSharesPIDs(w *containerWorld) {
	job := w.deployApp(w.push(api.KindBatch, w.tools(), nil) + `
setup: ["sleep 1000 & echo $! >daemon"]
command: kill $(cat daemon) && echo found >/proc/1/fd/1; kill 1; sleep 1000
`)
	require.Equal(w, "found\n", w.CLI("run", job, "--logs").Stdout)
	require.Contains(w, w.LastTask(job).Message, "killed by SIGTERM")
}

func stopsOfPID1(w *containerWorld) {
	image := w.tools()
	const idle = "; sleep 1000 & : >/up; wait"
	image.Files["/worker"] = "trap 'trap \"\" TERM; sleep 0.1; echo finished; exit' TERM" + idle
	image.Files["/raise"] = "trap 'trap - TERM; kill $$' TERM" + idle + "; echo survived" // like Node.js
	image.Files["/parent"] = "trap 'echo finished; exit $1' USR1; (trap '' TERM; : >/up; sleep 1000) & wait"
	image.Files["/launcher"] = "trap 'exit 0' USR1; sh /worker & wait"
	head := w.push(api.KindService, image, nil) + "health: {command: [cat, /up]}\n"
	const usr1 = "\nstop: {grace: 10m, signal: SIGUSR1}"
	for _, c := range []struct{ name, settings, end, output string }{
		{"orphan", "command: sh /parent 0" + usr1, "exited with status 0", "finished\n"},
		{"orphan-in-shell", "command: sh /parent 3; echo next" + usr1, "killed by SIGTERM", "finished\n"},
		{"graceful-orphan", "command: sh /launcher" + usr1, "exited with status 0", "finished\n"},
		{"unhandled", "command: [sleep, '1000']\nfiles: {/up: x}", "killed by SIGTERM", ""},
		{"raised", "command: [sh, /raise]", "killed by SIGTERM", ""},
		{"compound", "command: sh /worker; echo next", "killed by SIGTERM", "finished\n"},
		{"wrapper", "command: trap 'exit 3' TERM; sh /worker & wait", "exited with status 3", "finished\n"},
		{"init", "command: [sh, /worker]\ninit: true", "exited with status", "finished\n"},
	} {
		job := w.JobName(c.name)
		if !strings.HasSuffix(c.settings, usr1) {
			c.settings += "\nstop: {grace: 10m}"
		}
		w.Must("deploy", w.JobFile(c.name, head+c.settings))
		w.Must("scale", job, "0")
		w.Await(job, "its task has ended", func() bool { return w.AllTasks(job)[0].EndedAt != nil })
		require.Contains(w, w.AllTasks(job)[0].Message, "stopped: "+c.end, c.name)
		require.Equal(w, c.output, w.Must("logs", w.AllTasks(job)[0].ID), c.name)
	}
}

func filesOfEarlierRuns(w *containerWorld) {
	image := w.tools()
	image.Volumes = []string{"/data"}
	file := w.push(api.KindBatch, image, nil) + "command: for f in /seen /data/seen; do echo run >>$f; cat $f; done\n"
	for _, task := range e2e.RunsOfOneContainer(w.World, w.deployApp(file)) {
		require.Equal(w, "run\nrun\n", w.Must("logs", task.ID))
	}
	w.Must("deploy", w.JobFile("shared", file+"isolation: shared"))
	seen := map[string]string{} // by container
	for _, task := range e2e.RunsOfOneContainer(w.World, w.JobName("shared")) {
		seen[e2e.ContainerOf(&task)] += "run\nrun\n"
		require.Equal(w, seen[e2e.ContainerOf(&task)], w.Must("logs", task.ID))
	}
}

func workingDirectories(w *containerWorld) {
	image := w.tools()
	image.Files["/show"], image.Directory = "pwd", ""
	image.Entrypoint, image.Command = []string{"sh"}, []string{"show"}
	head := w.push(api.KindBatch, image, nil)
	w.storeKey()
	const sandbox = "/mnt/mesos/sandbox"
	for settings, want := range map[string]string{
		"command: [sh, /show]":                                       "/",
		"files: {other: x}":                                          "/",
		"files: {show: pwd}":                                         sandbox,
		"args: [/show, show]\nfiles: {other: x}":                     sandbox,
		"command: [sh, /show, show]\nfiles: {other: x}":              sandbox,
		"command: [bin/sh, /show]\nfiles: {other: x}":                "/",
		"args: [/show]\nsecrets: {key: {from: tls#key, file: true}}": sandbox,
		"command: pwd":                                               sandbox,
		"command: pwd\nworkdir: image":                               "/",
		"command: pwd\nworkdir: a/b":                                 sandbox + "/a/b",
	} {
		require.Equal(w, want+"\n", w.Must("run", w.deployApp(head+settings), "--logs"), settings)
	}
}

// dropsRoot returns an image whose entrypoint switches to user 999, as those of Redis and PostgreSQL do.
func dropsRoot(w *containerWorld) registrytest.Image {
	image := w.tools("/usr/bin/setpriv")
	image.Entrypoint = []string{"setpriv", "--reuid=999", "--regid=999", "--clear-groups"}
	return image
}

func filesAfterDroppingRoot(w *containerWorld) {
	w.storeKey()
	job := w.deployApp(w.push(api.KindBatch, dropsRoot(w), nil) + `
workdir: .
secrets:
  own: {from: tls#key, file: true, owner: "999"}
  public: {from: tls#key, file: true, mode: "0444"}
  roots: {from: tls#key, file: true}
files: {conf/app: {content: "+\n", mode: "600", owner: "999"}}
args:
  - sh
  - -c
  - cat secrets/own $PERIGEE_SECRETS/public conf/app && test ! -r secrets/roots && echo a=b >$PERIGEE_VALUES
`)
	require.Equal(w, "correct-horsecorrect-horse+\n", w.Must("run", job, "--logs"))
}

func adviceForFailures(w *containerWorld) {
	w.storeKey()
	head := w.push(api.KindBatch, dropsRoot(w), nil)
	for settings, advice := range map[string]string{
		"args: [cat, secrets/key]\nsecrets: {key: {from: tls#key, file: true}}": "make that the secret's owner",
		"command: test $$ = 1 || ! echo can only run as pid 1 >&2":              "write command as a list",
	} {
		require.Contains(w, w.CLI("run", w.deployApp(head+settings), "--wait").Stderr, advice)
	}
}

func checksWithoutAShell(w *containerWorld) {
	image := program.ImageWithCommands(w, "/bin/cat", "/bin/sleep")
	image.Healthcheck = []string{"CMD", "cat", "/$up"} // Docker does not expand it
	head := w.push(api.KindService, image, nil) + `
command: [sleep, "1000"]
health: {image: true, failures: 1, startup: 3s}
ready: {command: [cat, /ready], after: 0s}
`
	job := w.deployApp(head+"files: {/ready: x}", "--detach")
	w.Await(job, "its check has failed it", func() bool {
		return slices.ContainsFunc(w.AllTasks(job), func(t api.Task) bool {
			return t.State == "failed" && strings.Contains(t.Message, "/$up")
		})
	})
	w.Must("deploy", w.JobFile("healthy", strings.Replace(head, "3s", "3m", 1)+"files: {/ready: x, /$up: x}"))
}

func initIgnoresSettingsForGo(w *containerWorld) {
	job := w.deployApp(w.push(api.KindBatch, w.tools(), nil) +
		"init: true\nenv: {GODEBUG: inittrace=1}\ncommand: [sh, -c, 'echo $GODEBUG']")
	require.Equal(w, "inittrace=1\n", w.Must("run", job, "--logs"))
	require.Empty(w, w.Must("logs", "--stderr", w.LastTask(job).ID))
}

func groupsOfGuests(w *containerWorld) {
	image := w.tools("/usr/bin/id")
	image.User = "77:88"
	guest := w.registry.PushWithLinks("guest:1", image, nil)
	for user, groups := range map[string]string{"0:0": "88\n", "5:6": "88 6\n"} {
		image.User = user
		job := w.deployApp(w.push(api.KindBatch, image, nil) + "command: echo main >file\nworkdir: .\n" +
			"after: [{name: last, image: '" + guest + "', command: 'cat $MESOS_SANDBOX/file; id -G'}]")
		w.Must("run", job, "--wait")
		require.Equal(w, "main\n"+groups, w.Must("logs", w.LastTask(job).ID, "--process", "last"))
	}
}
