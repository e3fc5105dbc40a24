package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// counterService logs how many tasks have started on its volume.
const counterService = `job: JOB
kind: service
command: echo >>data/starts; echo "start $(wc -l <data/starts)."; exec sleep 1000
volumes: [{name: data, path: data, size: 8MiB}]
resources: {cpus: 0.1, memory: 32MiB}
ready: {after: 0s}
restart: {min: 1s, max: 1s}
`

const smallBatch = "job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 64MiB}\n"

func TestVolumes_Example(t *testing.T) {
	t.Parallel()
	w := beginVolumes(t, clusterOf(t, agents(2)...))
	const job = "web/devel/counter"
	w.must("deploy", filepath.Join(built.examples, "volume.yaml"))
	w.awaitReserved(2, 16*api.MiB, 0.11)
	task := w.tasks(job)[0].ID
	for _, path := range []string{"data/starts", "./" + api.VolumeDataDir("data") + "/starts"} {
		_, err := w.ReadFile(w.ctx, task, path, 0, -1)
		require.ErrorContains(t, err, "is in a persistent volume")
		_, err = w.FollowFile(w.ctx, task, path, 0)
		require.ErrorContains(t, err, "is in a persistent volume")
	}
	w.must("scale", job, "0")
	w.awaitReserved(2, 16*api.MiB, 0)
	w.must("scale", job, "2")
	w.awaitOutput("start 2 of instance 0", "logs", job+"/0")
	w.awaitOutput("start 2 of instance 1", "logs", job+"/1")
	w.removeWithVolumes(job)
}

func TestVolumes_NamesInDNS(t *testing.T) {
	t.Parallel()
	w := beginVolumes(t, clusterOf(t, agents(2)...))
	w.must("deploy", "--detach", w.file("slow", "job: JOB\nkind: service\nsetup: [sleep 1000]\ncommand: 'true'\n"+
		"resources: {cpus: 0.1, memory: 32MiB}"))
	w.await(w.job("slow"), "it resolves during its setup", func() bool { return w.resolve("slow", 0) != "" })
	require.Equal(t, w.tasks(w.job("slow"))[0].Host, w.resolve("slow", 0))

	job := w.job("db")
	w.must("deploy", w.file("db", counterService))
	w.must("pause", job)
	w.await(job, "its task has ended", func() bool { return w.tasks(job)[0].EndedAt != nil })
	require.Equal(t, w.onlyVolume().Host, w.resolve("db", 0))
	w.must("volume", "abandon", "--yes", w.onlyVolume().ID)
	require.Empty(t, w.resolve("db", 0))
}

func TestVolumes_Cron(t *testing.T) {
	testtier.Require(t, testtier.All)
	t.Parallel()
	w := beginVolumes(t, clusterOf(t, agents(2)...))
	job := w.job("tick")
	w.must("deploy", w.file("tick", `job: JOB
kind: cron
schedule: {cron: "@every 1s"}
command: echo >>data/runs; test $(wc -l <data/runs) != 3
volumes: [{name: data, path: data, size: 8MiB}]
resources: {cpus: 0.1, memory: 32MiB}
`))
	require.Equal(t, w.awaitFailure(job).ID, w.tasks(job)[2].ID)
	w.must("pause", job)
	w.awaitReserved(1, 8*api.MiB, 0)
	w.removeWithVolumes(job)
}

// persistentVolumes nests all kinds of volumes at an image's VOLUME, and changes the user.
func persistentVolumes(w *containerWorld) {
	image := w.tools()
	image.Volumes, image.Files["/db/seed"] = []string{"/db", "/db/sub"}, ""
	require.NoError(w, os.WriteFile(filepath.Join(w.hostDir, "shared"), nil, 0o644))
	text := w.push(api.KindBatch, image, nil) + `
read_only_root: true
volumes:
  - {name: wal, path: /db/tmp/wal, size: 1MiB}
  - {path: /db/tmp}
  - {name: data, path: /db, size: 1MiB}
  - {path: /db/host, host: HOSTDIR}
command: |
  for dir in $PERIGEE_VOLUME_DATA /db/tmp $PERIGEE_VOLUME_WAL; do printf x >>$dir/n; echo $(cat $dir/n); done
  echo /db/s* /db/host/* .perigee-volume-data/*
`
	const files = "/db/s* /db/host/shared .perigee-volume-data/*\n"
	require.Equal(w, "x\nx\nx\n"+files, w.must("run", w.deployApp(text), "--logs"))
	require.Equal(w, "xx\nx\nxx\n"+files, w.must("run", w.deployApp(text+"user: app"), "--logs"))
}

func guestsSharePersistentVolumes(w *containerWorld) {
	image := w.registry.PushWithLinks("guest:1", w.tools(), nil)
	for name, head := range map[string]string{"data": smallBatch, "/db": smallBatch + "image: " + image} {
		job := strings.TrimPrefix(name, "/")
		w.must("deploy", w.file(job, head+fmt.Sprintf(`
volumes: [{name: data, path: %[1]s, size: 1MiB}]
command: echo main >>%[1]s/log; cat %[1]s/log
sidecars:
  - name: side
    image: %[2]s
    command: "echo side >>%[1]s/log && : >/tmp/up && exec sleep 1000"
    health: {command: {command: test -e /tmp/up}}
after: [{name: last, image: '%[2]s', command: echo hook >>$PERIGEE_VOLUME_DATA/log}]
`, name, image)))
		w.must("run", w.job(job), "--wait")
		require.Equal(w, "side\nmain\nhook\nside\nmain\n", w.must("run", w.job(job), "--logs"))
	}
}

func TestVolumes_ExecutorsWithoutRoot(t *testing.T) {
	requireRealMesos(t)
	t.Parallel()
	w := beginVolumes(t, clusterOf(t, mesostest.AgentOptions{Images: true}), "--mesos-user", "nobody")
	image, _ := registrytest.Start(t).Push("shell:1", program.ImageWithCommands(t, "/bin/sh", "/bin/cat"))
	for path, head := range map[string]string{"data": "", "/db": "image: " + image} {
		name := strings.TrimPrefix(path, "/")
		w.runOutput(name, head+"\ncommand: cd "+path+" && echo x >>n && cat n\n"+
			"volumes: [{name: data, path: "+path+", size: 1MiB}]")
		require.Equal(t, "x\nx\n", w.must("run", w.job(name), "--logs"))
	}
}

func TestVolumes_ForbiddenByACLs(t *testing.T) {
	requireRealMesos(t)
	t.Parallel()
	for acl, reserved := range map[string]bool{"reserve_resources": false, "create_volumes": true} {
		t.Run(acl, func(t *testing.T) {
			t.Parallel()
			w := beginVolumes(t, startCluster(t, "acls", mesostest.Options{Agents: agents(1), MasterFlags: []string{
				`--acls={"` + acl + `": [{"principals": {"type": "ANY"}, "roles": {"type": "NONE"}}]}`}}))
			w.must("deploy", "--detach", w.file("db", counterService))
			w.awaitOutput("ACLs", "status", w.job("db"))
			require.Equal(t, reserved, len(w.reservedInMesos()) > 0)
			w.must("remove", "--yes", w.job("db"))
			w.awaitReserved(0, 0, 0)
		})
	}
}

func TestVolumes_WithTheDocumentedACLs(t *testing.T) {
	t.Parallel()
	c, flags := startHardened(t)
	w := beginVolumes(t, c, flags...)
	job := w.job("db")
	w.must("deploy", w.file("db", counterService))
	w.must("deploy", w.file("db", strings.Replace(counterService, "8MiB", "16MiB", 1)))
	w.awaitOutput("start 2.", "logs", job+"/0")
	w.removeWithVolumes(job)
}

func TestVolumes_SurviveAnOlderBackup(t *testing.T) {
	testtier.Require(t, testtier.All)
	t.Parallel()
	w := beginVolumes(t, clusterOf(t, agents(2)...))
	job, file, backup := w.job("db"), w.file("db", counterService), filepath.Join(t.TempDir(), "backup")
	w.must("state", "backup", backup)
	w.must("deploy", file)
	id := w.onlyVolume().ID
	require.NoError(t, w.scheduler.End(w.ctx, syscall.SIGKILL))
	w.must("state", "restore", backup, "--config", os.DevNull, "--mesos-master", w.cluster.master, "--replace", "--yes",
		"--journal", "file://"+filepath.Join(built.dir, "journal-"+w.scheduler.name))
	require.NoError(t, w.scheduler.start(w.ctx, strings.TrimPrefix(w.url, "http://")))
	w.must("deploy", file)
	w.awaitOutput("start 2.", "logs", job+"/0")
	require.Equal(t, id, w.onlyVolume().ID)
	w.awaitReserved(1, 8*api.MiB, 0.11)
}
