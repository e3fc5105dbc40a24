package volumes

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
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

func TestVolumes_Example(t *testing.T) {
	t.Parallel()
	w := beginVolumes(t, e2e.ClusterOf(t, e2e.Agents(2)...))
	const job = "web/devel/counter"
	w.Must("deploy", filepath.Join(e2e.Built.Examples, "volume.yaml"))
	w.awaitReserved(2, 16*api.MiB, 0.11)
	task := w.AllTasks(job)[0].ID
	for _, path := range []string{"data/starts", "./" + api.VolumeDataDir("data") + "/starts"} {
		_, err := w.ReadFile(w.Ctx, task, path, 0, -1)
		require.ErrorContains(t, err, "is in a persistent volume")
		_, err = w.FollowFile(w.Ctx, task, path, 0)
		require.ErrorContains(t, err, "is in a persistent volume")
	}
	w.Must("scale", job, "0")
	w.awaitReserved(2, 16*api.MiB, 0)
	w.Must("scale", job, "2")
	awaitOutput(w.World, "start 2 of instance 0", "logs", job+"/0")
	awaitOutput(w.World, "start 2 of instance 1", "logs", job+"/1")
	w.removeWithVolumes(job)
}

func TestVolumes_NamesInDNS(t *testing.T) {
	t.Parallel()
	w := beginVolumes(t, e2e.ClusterOf(t, e2e.Agents(2)...))
	w.Must("deploy", "--detach", w.JobFile("slow", "job: JOB\nkind: service\nsetup: [sleep 1000]\ncommand: 'true'\n"+
		"resources: {cpus: 0.1, memory: 32MiB}"))
	w.Await(w.JobName("slow"), "it resolves during its setup", func() bool { return w.resolve("slow", 0) != "" })
	require.Equal(t, w.AllTasks(w.JobName("slow"))[0].Host, w.resolve("slow", 0))

	job := w.JobName("db")
	w.Must("deploy", w.JobFile("db", counterService))
	w.Must("pause", job)
	w.Await(job, "its task has ended", func() bool { return w.AllTasks(job)[0].EndedAt != nil })
	require.Equal(t, w.onlyVolume().Host, w.resolve("db", 0))
	w.Must("volume", "abandon", "--yes", w.onlyVolume().ID)
	require.Empty(t, w.resolve("db", 0))
}

func TestVolumes_Cron(t *testing.T) {
	testtier.Require(t, testtier.All)
	t.Parallel()
	w := beginVolumes(t, e2e.ClusterOf(t, e2e.Agents(2)...))
	job := w.JobName("tick")
	w.Must("deploy", w.JobFile("tick", `job: JOB
kind: cron
schedule: {cron: "@every 1s"}
command: echo >>data/runs; test $(wc -l <data/runs) != 3
volumes: [{name: data, path: data, size: 8MiB}]
resources: {cpus: 0.1, memory: 32MiB}
`))
	require.Equal(t, w.AwaitFailure(job).ID, w.AllTasks(job)[2].ID)
	w.Must("pause", job)
	w.awaitReserved(1, 8*api.MiB, 0)
	w.removeWithVolumes(job)
}

func TestVolumes_ExecutorsWithoutRoot(t *testing.T) {
	e2e.RequireRealMesos(t)
	t.Parallel()
	w := beginVolumes(t, e2e.ClusterOf(t, mesostest.AgentOptions{Images: true}), "--mesos-user", "nobody")
	image, _ := registrytest.Start(t).Push("shell:1", program.ImageWithCommands(t, "/bin/sh", "/bin/cat"))
	for path, head := range map[string]string{"data": "", "/db": "image: " + image} {
		name := strings.TrimPrefix(path, "/")
		w.RunOutput(name, head+"\ncommand: cd "+path+" && echo x >>n && cat n\n"+
			"volumes: [{name: data, path: "+path+", size: 1MiB}]")
		require.Equal(t, "x\nx\n", w.Must("run", w.JobName(name), "--logs"))
	}
}

func TestVolumes_ForbiddenByACLs(t *testing.T) {
	e2e.RequireRealMesos(t)
	t.Parallel()
	for acl, reserved := range map[string]bool{"reserve_resources": false, "create_volumes": true} {
		t.Run(acl, func(t *testing.T) {
			t.Parallel()
			w := beginVolumes(t,
				e2e.StartCluster(t, "acls", mesostest.Options{Agents: e2e.Agents(1), MasterFlags: []string{
					`--acls={"` + acl + `": [{"principals": {"type": "ANY"}, "roles": {"type": "NONE"}}]}`}}))
			w.Must("deploy", "--detach", w.JobFile("db", counterService))
			awaitOutput(w.World, "ACLs", "status", w.JobName("db"))
			require.Equal(t, reserved, len(w.reservedInMesos()) > 0)
			w.Must("job", "remove", "--yes", w.JobName("db"))
			w.awaitReserved(0, 0, 0)
		})
	}
}

func TestVolumes_WithTheDocumentedACLs(t *testing.T) {
	t.Parallel()
	c, flags := e2e.StartHardened(t)
	w := beginVolumes(t, c, flags...)
	job := w.JobName("db")
	w.Must("deploy", w.JobFile("db", counterService))
	w.Must("deploy", w.JobFile("db", strings.Replace(counterService, "8MiB", "16MiB", 1)))
	awaitOutput(w.World, "start 2.", "logs", job+"/0")
	w.removeWithVolumes(job)
}

func TestVolumes_SurviveAnOlderBackup(t *testing.T) {
	testtier.Require(t, testtier.All)
	t.Parallel()
	w := beginVolumes(t, e2e.ClusterOf(t, e2e.Agents(2)...))
	job, file, backup := w.JobName("db"), w.JobFile("db", counterService), filepath.Join(t.TempDir(), "backup")
	w.Must("state", "backup", backup)
	w.Must("deploy", file)
	id := w.onlyVolume().ID
	require.NoError(t, w.scheduler.End(w.Ctx, syscall.SIGKILL))
	w.Must("state", "restore", backup, "--config", os.DevNull, "--mesos-master", w.Cluster.Master, "--replace", "--yes",
		"--journal", "file://"+filepath.Join(e2e.Built.Dir, "journal-"+w.scheduler.Name))
	require.NoError(t, w.scheduler.Start(w.Ctx, strings.TrimPrefix(w.URL, "http://")))
	w.Must("deploy", file)
	awaitOutput(w.World, "start 2.", "logs", job+"/0")
	require.Equal(t, id, w.onlyVolume().ID)
	w.awaitReserved(1, 8*api.MiB, 0.11)
}
