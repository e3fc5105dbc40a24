package security

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// publicPrograms returns shell commands with which any user can run a JVM and initdb.
func publicPrograms(w *e2e.World) (java, initdb string) {
	dir := filepath.Join(e2e.Built.Dir, w.Team+"-programs")
	require.NoError(w, os.Mkdir(dir, 0o755))
	initdb = testenv.File(w, "/usr/lib/postgresql/*/bin/initdb")
	postgres := strings.TrimSuffix(initdb, "/bin/initdb")
	require.NoError(w, testenv.Expose(dir, []string{initdb, postgres + "/bin/postgres"}, postgres+"/lib",
		strings.Replace(postgres, "/usr/lib/", "/usr/share/", 1)))

	jvm := strings.TrimSuffix(testenv.File(w, "/usr/lib/jvm/*/lib/server/libjvm.so"), "lib/server/libjvm.so")
	require.NoError(w, e2e.BoundedCommand(w, "cp", "-a", jvm+".", dir+"/java").Run())
	config := dir + "/java/lib/jvm.cfg" // a link to /etc
	require.NoError(w, os.Remove(config))
	require.NoError(w, os.WriteFile(config, []byte("-server KNOWN\n"), 0o644))
	return dir + "/java/bin/java", testenv.Exposed(dir, testenv.LibraryPath()+" "+initdb)
}

func TestStageUsers_OrdinaryProgramsWork(t *testing.T) {
	testenv.RequireMounts(t)
	w := e2e.Begin(t)
	java, initdb := publicPrograms(w)
	job := w.JobName("programs")
	w.Must("deploy", w.JobFile("programs", `
job: JOB
kind: batch
resources: {cpus: 0.5, memory: 512MiB}
command: |
  set -e
  unset USER LOGNAME
  whoami
  /usr/bin/python3 -c 'import getpass; print(getpass.getuser())'
  ssh -G localhost 2>/dev/null | sed -n 's/^user //p'
  git init -q repository && cd repository && EMAIL=a@example.com git commit -q --allow-empty -m first
  git log --format=%an
  `+java+` -XshowSettings:properties -version 2>&1 | sed -n "s|^ *user.name = ||p; s|^ *user.home = $HOME$|home|p"
  `+initdb+` --no-sync -A trust -D ../db | sed -n 's/.*owned by user "\(.*\)".*/\1/p'
`))
	out := w.Must("run", job, "--logs")
	name := w.StageUser(job).Name
	require.Contains(t, out, strings.Join([]string{name, name, name, name, "home", name, name}, "\n")+"\n")
}

func TestStageUsers_ChecksExecAndImagesOfSidecarsHaveTheAccount(t *testing.T) {
	testenv.RequireMounts(t)
	w := e2e.Begin(t)
	guest := e2e.PushGuest(w, func(image *registrytest.Image) { image.Files["/etc/passwd"] = "root:x:0:0::/:/bin/sh\n" })
	job := w.JobName("app")
	w.Must("deploy", w.JobFile("app", e2e.SleeperJob+"health: {command: whoami}\n"+
		"sidecars: [{name: guest, image: "+guest+"}]\n"))
	name := w.StageUser(job).Name
	require.Equal(t, name+"\n", w.Must("exec", job, "--", "whoami"))
	require.Equal(t, name+"\n", w.Must("exec", job, "--process", "guest", "--", "/usr/bin/id", "-un"))
}

// keepsSecrets leaves the word "confidential" wherever a task keeps something, and says where that is.
const keepsSecrets = `
job: JOB
kind: service
resources: {cpus: 0.05, memory: 32MiB}
secrets: {PASSWORD: "db#password", KEY: {from: "db#password", file: true}}
volumes: [{name: data, path: DATA, size: 1MiB}]
ready: {command: test -e $MESOS_SANDBOX/done}
command: |
  for dir in $MESOS_SANDBOX $PERIGEE_VOLUME_DATA $PEX_ROOT ${TMPDIR:-/tmp}; do echo $PASSWORD > $dir/note; done
  echo $PEX_ROOT/note $PERIGEE_SECRETS/KEY; : > $MESOS_SANDBOX/done
  exec sleep 1000
`

// snoops looks for that word and for tasks' keys in directories of the agent and of a process, and signals that.
const snoops = `
job: JOB
kind: batch
resources: {cpus: 0.5, memory: 64MiB}
command: |
  grep -rlsa -D skip -e 'confidentia[l]' -e '"exec_ke[y]":"' DIRS /proc/PID/environ /proc/PID/cwd/ /proc/PID/root/tmp/note
  kill -9 PID 2>/dev/null && echo killed
  echo looked
`

func TestStageUsers_NoTeamReachesAnothersTask(t *testing.T) {
	testenv.RequireMounts(t)
	e2e.WithAndWithoutImage(t, beginWithSecrets, func(w *e2e.World, imageLine string) {
		owner := w.JobName("db")
		value := filepath.Join(w.TempDir(), "value")
		require.NoError(w, os.WriteFile(value, []byte("confidential"), 0o600))
		w.Must("secret", "set", w.Team+"/db", "password=@"+value)
		data, artifact := "data", "artifacts: [{uri: 'file:///bin/true'}]\n" // without one, there is no PEX_ROOT
		if imageLine != "" {
			data, artifact = "/data", ""
		}
		w.Must("deploy", w.JobFile("db", strings.Replace(keepsSecrets, "path: DATA", "path: "+data, 1)+imageLine+artifact))
		task := w.AllTasks(owner)[0]
		pid := w.Processes(owner)[task.ID]
		require.NotZero(w, pid)
		workDir, _, ok := strings.Cut(task.Sandbox, "/slaves/")
		require.True(w, ok, task.Sandbox)
		volume := filepath.Join(workDir, "volumes/roles/*/*/data/note")
		dirs := strings.Join([]string{workDir, volume, strings.TrimSpace(w.Must("logs", task.ID))}, " ")
		text := strings.NewReplacer("DIRS", dirs, "PID", fmt.Sprint(pid)).Replace(snoops)
		look := func(job, more string) string {
			w.Must("deploy", fileOf(w, job, text+more+"constraints: ['host = "+task.Host+"']\n"))
			w.Must("run", job, "--wait")
			return w.Must("logs", w.LastTask(job).ID)
		}

		require.Equal(w, "looked\n", look("guest/devel/snoop", ""))
		require.Equal(w, "looked\n", look(w.Team+"/devel/snoop", ""), "another stage of the same team")
		if imageLine != "" {
			image, _ := registrytest.Start(w).Push("snoop:1", program.ImageWithCommands(w, "/bin/sh", "/bin/grep"))
			require.Equal(w, "looked\n", look("guest/devel/image", "image: "+image+"\nuser: root\n"))
			return
		}
		found := look(w.JobName("snoop"), "")
		for _, place := range []string{"/environ", "/data/note", "/pex/", "/tmp/note", "/KEY", "killed"} {
			require.Contains(w, found, place, "the same stage finds what the others did not")
		}
	})
}

func beginWithSecrets(t *testing.T) *e2e.World {
	key := filepath.Join(t.TempDir(), "secrets.key")
	require.NoError(t, e2e.BoundedCommand(t, e2e.Built.Perigee, "secret", "key", key).Run())
	w, _ := e2e.BeginAlone(t, "stage-users", "--secrets-key", key)
	return w
}

func TestStageUsers_SwitchKeepsTheDataOfAService(t *testing.T) {
	testenv.RequireMounts(t)
	w, s := e2e.BeginOwn(t, "switch", "--defaults-user", "nobody")
	job := w.JobName("db")
	version := func(n int) string {
		return w.JobFile("db", fmt.Sprintf(`
job: JOB
kind: service
resources: {cpus: 0.05, memory: 32MiB}
volumes: [{name: data, path: data, size: 1MiB}]
ready: {command: test -e done}
command: echo %d $(whoami) >> data/starts && touch done && exec sleep 1000
`, n))
	}
	w.Must("deploy", version(1))
	s.Args = s.Args[:len(s.Args)-2]
	require.NoError(t, s.Restart(w.Ctx))
	w.Must("deploy", version(2))
	before, _ := w.LiveTasks(job)

	w.Must("user", "switch", w.Team, "--yes")
	w.Await(job, "its task is replaced", func() bool {
		now, _ := w.LiveTasks(job)
		return len(now) == 1 && now[0] != before[0]
	})
	w.AwaitReady(job, 1)
	w.Must("rollback", job, "--to", "1", "--yes")
	name := w.StageUser(job).Name
	require.Equal(t, "1 nobody\n2 nobody\n2 "+name+"\n1 "+name+"\n", w.Must("exec", job, "--", "cat", "data/starts"))
	require.Contains(t, w.Must("user", "switch", "--all"), "Nothing to change")
}

func TestStageUsers_IdleVolumeIsSharedUntilACommandOpensIt(t *testing.T) {
	testenv.RequireMounts(t)
	w, s := e2e.BeginOwn(t, "idle-volume", "--defaults-user", "nobody")
	job := w.JobName("db")
	w.Must("deploy", fileOf(w, "guest/devel/reader", readsEnvironment))
	w.Must("deploy", w.JobFile("db", `
job: JOB
kind: service
resources: {cpus: 0.05, memory: 32MiB}
volumes: [{name: data, path: data, size: 1MiB}]
ready: {command: test -e data/rows}
command: umask 077; echo rows > data/rows; exec sleep 1000
`))
	w.Must("scale", job, "0", "--yes", "--wait")
	s.Args = s.Args[:len(s.Args)-2]
	require.NoError(t, s.Restart(w.Ctx))
	shared := func() (users []string) {
		all, err := w.UnixUsers(w.Ctx)
		require.NoError(t, err)
		for _, stage := range all {
			users = append(users, stage.Shared...)
		}
		return users
	}

	w.Must("user", "switch", w.Team, "--yes")
	require.Equal(t, []string{"nobody"}, shared())
	require.Equal(t, "rows\n", w.Must("volume", "exec", w.AllVolumes()[0].ID, "--", "cat", "rows"))
	w.Await(job, "its volume is no longer shared", func() bool { return len(shared()) == 0 })
}
