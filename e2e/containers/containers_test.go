package containers

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
)

type containerTest struct {
	name string
	tier testtier.Tier
	run  func(*containerWorld)
}

// containerTests cover what the executor does in an image. They run with both containerizers.
var containerTests = []containerTest{
	{"FilesAndReadOnlyRoot", testtier.Integration, filesAndReadOnlyRoot},
	{"LinksOutOfTheImage", testtier.All, linksOutOfTheImage},
	{"LinkOfAnEarlierRun", testtier.All, linkOfAnEarlierRun},
	{"VolumesOfTheImage", testtier.Integration, volumesOfTheImage},
	{"MountedArtifacts", testtier.Integration, mountedArtifacts},
	{"RenameInAVolume", testtier.All, renameInAVolume},
	{"PersistentVolumes", testtier.Integration, persistentVolumes},
	{"IsolationOfAllProcesses", testtier.Integration, isolationOfAllProcesses},
	{"PID1AndItsSidecars", testtier.Integration, pid1AndItsSidecars},
	{"ShellCommandSharesPIDs", testtier.All, shellCommandSharesPIDs},
	{"StopsOfPID1", testtier.All, stopsOfPID1},
	{"FilesOfEarlierRuns", testtier.All, filesOfEarlierRuns},
	{"WorkingDirectories", testtier.All, workingDirectories},
	{"EntrypointSwitchesUser", testtier.All, entrypointSwitchesUser},
	{"FilesAfterDroppingRoot", testtier.Integration, filesAfterDroppingRoot},
	{"AdviceForFailures", testtier.All, adviceForFailures},
	{"ChecksWithoutAShell", testtier.All, checksWithoutAShell},
	{"MemoryOfEachRun", testtier.All, memoryOfEachRun},
	{"MemoryOfALargerRun", testtier.All, memoryOfALargerRun},
	{"SecretFiles", testtier.All, secretFilesInSharedMemory},
	{"SecretsInTheImage", testtier.Integration, secretsWrittenToTheImage},
	{"RunOutlivesTheCache", testtier.All, runOutlivesTheCache},
	{"TmpInTheSandbox", testtier.All, tmpInTheSandbox},
	{"ReplacedHostDirectory", testtier.Integration, replacedHostDirectory},
	{"ImageWith32BitPrograms", testtier.All, imageWith32BitPrograms},
	{"JVM", testtier.All, jvmSeesItsLimit},
	{"NumericUserOnPort80", testtier.All, numericUserOnPort80},
	{"ListensOnLoopback", testtier.All, listensOnLoopback},
	{"SocketsOfEarlierRuns", testtier.All, socketsOfEarlierRuns},
	{"InitIgnoresSettingsForGo", testtier.All, initIgnoresSettingsForGo},
	{"Celery", testtier.All, celeryFinishesItsJob},
	{"Cron", testtier.All, cronLogsThroughPID1},
}

// containerWorld is a world with one agent, so that a run gets the container that waits for it.
type containerWorld struct {
	*e2e.World
	agent      mesostest.AgentOptions
	registry   *registrytest.Registry
	hostDir    string // an empty directory of the agent that the test's jobs may mount
	secretsKey string // file for --secrets-key
}

func TestContainers_OfMesos(t *testing.T) {
	e2e.RequireImages(t)
	t.Parallel()
	agent := mesostest.AgentOptions{Images: true}
	if mesostest.Enabled() {
		var err error
		agent.CNI, err = dockertest.ClaimNetwork()
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, agent.CNI.Release()) })
	}
	runContainerTests(t, agent, containerTest{"Guests", testtier.All, guestsShareTheIsolation},
		containerTest{"ArtifactsOfGuests", testtier.All, guestsSeeMountedArtifacts},
		containerTest{"ImageVolumesOfGuests", testtier.All, imageVolumesOfGuests},
		containerTest{"NewCache", testtier.Integration, firstTaskCreatesTheCache},
		containerTest{"GroupsOfGuests", testtier.All, groupsOfGuests},
		containerTest{"VolumesOfGuests", testtier.All, guestsSharePersistentVolumes})
}

func TestContainers_OfDocker(t *testing.T) {
	t.Parallel()
	runContainerTests(t, mesostest.AgentOptions{Docker: dockertest.New(t)},
		containerTest{"VariablesOfTheImage", testtier.All, variablesOfTheImageAreForTheTask},
		containerTest{"Privileged", testtier.All, privilegedTaskMounts})
}

func runContainerTests(t *testing.T, agent mesostest.AgentOptions, more ...containerTest) {
	tests, dir := slices.Concat(containerTests, more), t.TempDir()
	key := filepath.Join(dir, "key")
	require.NoError(t, os.WriteFile(key, []byte(secrets.NewKey()), 0o600))
	var volumes, privileges []string
	for _, test := range tests {
		team := strings.ToLower(test.name)
		require.NoError(t, os.Mkdir(filepath.Join(dir, team), 0o755))
		volumes = append(volumes, filepath.Join(dir, team))
		privileges = append(privileges, team+"=NET_RAW", team+"=privileged")
	}
	c := e2e.StartCluster(t, "containers", mesostest.Options{Agents: []mesostest.AgentOptions{agent}})
	c.SchedulerIP = agent.ListenIP(1) // for `perigee exec` on a bridge
	s, err := c.StartScheduler(t.Context(), "containers", "--secrets-key", key,
		"--images-cni-network", mesostest.CNINetwork,
		"--images-volumes", strings.Join(volumes, ","), "--images-privileges", strings.Join(privileges, ","))
	require.NoError(t, err)
	for i, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			testtier.Require(t, test.tier)
			t.Parallel()
			w := &containerWorld{e2e.NewWorld(t, s.URL), agent, registrytest.Start(t), volumes[i], key}
			w.Team, w.Cluster = strings.ToLower(test.name), c
			t.Cleanup(w.RemoveAll)
			test.run(w)
		})
	}
}

// tools returns an image that runs as root, with a shell, cat, sleep and more programs of this machine.
func (w *containerWorld) tools(more ...string) registrytest.Image {
	image := program.ImageWithCommands(w, append(more, "/bin/sh", "/bin/cat", "/bin/sleep")...)
	image.User = ""
	return image
}

// push pushes an image with symbolic links, and returns the beginning of a file for a job of this kind.
func (w *containerWorld) push(kind api.Kind, image registrytest.Image, links map[string]string) string {
	name := w.registry.PushWithLinks(program.UniqueName("app")+":1", image, links)
	return fmt.Sprintf("job: JOB\nkind: %s\nimage: %s\nresources: {cpus: 0.05, memory: 64MiB}\n", kind, name)
}

// deployApp deploys the job app, and returns its name. HOSTDIR in text stands for hostDir.
func (w *containerWorld) deployApp(text string, flags ...string) string {
	w.Helper()
	w.Must(append([]string{"deploy", w.JobFile("app", strings.ReplaceAll(text, "HOSTDIR", w.hostDir))}, flags...)...)
	return w.JobName("app")
}

// stopApp stops the first task of the service app, and returns it.
func (w *containerWorld) stopApp() api.Task {
	w.Helper()
	job := w.JobName("app")
	w.Must("scale", job, "0")
	w.Await(job, "its task has ended", func() bool { return w.AllTasks(job)[0].EndedAt != nil })
	return w.AllTasks(job)[0]
}

func isolationOfAllProcesses(w *containerWorld) {
	job := w.deployApp(w.push(api.KindService, w.tools("/bin/grep", "/bin/readlink"), nil) + `
network: none
capabilities: [NET_RAW]
ulimits: {nofile: 77}
files:
  /show: |
    grep ^Cap /proc/self/status; ulimit -Hn; readlink /proc/self/ns/net
    for path in /dev/perigee /dev/perigee-executor; do test ! -w $path || echo $path is writable; done
    ! grep -q . /proc/interrupts || echo /proc/interrupts is readable
command: sh /show; exec sleep 1000
after: [{name: last, command: sh /show}]
ready: {after: 0s}
`)
	shown := w.Must("exec", job+"/0", "--", "sh", "/show")
	require.Regexp(w, `^CapInh:\t0+\n(Cap...:\t0+a00425fb\n){3}CapAmb:\t0+\n77\nnet:\S+\n$`, shown)
	agents, err := os.Readlink("/proc/self/ns/net")
	require.NoError(w, err)
	require.NotContains(w, shown, agents)
	w.Await(job, "the main process shows the same", func() bool { return w.Must("logs", job+"/0") == shown })
	require.Equal(w, shown, w.Must("logs", w.stopApp().ID, "--process", "last"))
}

func entrypointSwitchesUser(w *containerWorld) {
	image := w.tools("/usr/bin/setpriv")
	image.Entrypoint = []string{"setpriv", "--reuid=999", "--regid=999", "--clear-groups", "sh", "/serve"}
	image.Files["/serve"] = "trap 'exit 0' 37; echo a >/log/out; echo b >/log/err; : >/tmp/up; sleep 1000 & wait"
	image.StopSignal = "RTMIN+3"
	links := map[string]string{"/log/out": "/dev/stdout", "/log/err": "/dev/stderr"}
	w.deployApp(w.push(api.KindService, image, links) + "health: {command: {command: test -e /tmp/up}}")
	task := w.stopApp()
	require.Regexp(w, `^stopped: exited with status 0 \S+ after SIGRTMIN\+3$`, task.Message)
	require.Equal(w, "a\nb\n", w.Must("logs", task.ID)+w.Must("logs", "--stderr", task.ID))
}

func memoryOfEachRun(w *containerWorld) {
	e2e.RequireMemoryLimits(w.T)
	job := w.deployApp(w.push(api.KindBatch, w.tools("/bin/dd"), nil) + `
parameters: {mib: {type: int}}
command: |
  ` + printLimit + `; test -w memory -o -w memory.max && echo writable
  ` + allocate("${PARAM_MIB}M") + ` || sleep 1000
after: [{name: last, command: echo survived}]
`)
	requireLimitOf64MiB(w.World, w.Must("run", job, "-p", "mib=40", "--logs"))
	require.GreaterOrEqual(w, w.LastTask(job).Used.Memory, 35*api.MiB)
	require.NotZero(w, w.CLI("run", job, "-p", "mib=600", "--wait").Code)
	require.Contains(w, w.LastTask(job).Message, "ran out of memory: it may use 64MiB")
	if requireOOM(w.World, w.LastTask(job)) {
		require.Equal(w, "survived\n", w.Must("logs", w.LastTask(job).ID, "--process", "last"))
	}
}

// A Docker container cannot grow, so the larger run needs a new one there.
func memoryOfALargerRun(w *containerWorld) {
	e2e.RequireMemoryLimits(w.T)
	file := strings.Replace(w.push(api.KindBatch, w.tools("/bin/dd"), nil), "64MiB", "256MiB", 1) + `
parameters: {mib: {type: int}}
command: ` + allocate("${PARAM_MIB}M") + `
auto_memory: {by: mib, min: 64MiB}
`
	job := w.deployApp(file)
	w.Must("run", job, "-p", "mib=1", "--wait")
	w.deployApp(file + "env: {NEW: container}")
	w.Must("run", job, "-p", "mib=1", "--wait")
	small := w.LastTask(job)
	require.Equal(w, 64*api.MiB, small.Asked.Memory)
	w.Must("run", job, "-p", "mib=150", "--wait")
	require.Len(w, w.AllTasks(job), 3, "no attempt was repeated")
	if w.agent.Docker != nil {
		require.NotContains(w, w.LastTask(job).Sandbox, small.ID)
	}
}

func privilegedTaskMounts(w *containerWorld) {
	if !process.CanGrant(unix.CAP_SYS_RESOURCE) {
		w.Skip("a privileged container needs all capabilities, and this machine lacks CAP_SYS_RESOURCE")
	}
	job := w.deployApp(w.push(api.KindBatch, w.tools("/bin/mount"), nil) +
		"privileged: true\ncommand: mount -t tmpfs none /etc && echo /etc/*")
	require.Equal(w, "/etc/*\n", w.Must("run", job, "--logs"))
}

func guestsShareTheIsolation(w *containerWorld) {
	image := w.tools("/bin/grep", "/bin/readlink")
	image.Files["/show"] = "ulimit -n; readlink /proc/self/ns/net; grep db.test /etc/hosts"
	text := w.push(api.KindBatch, image, nil)
	image.StopSignal = "SIGUSR1"
	job := w.deployApp(text + `
network: none
ulimits: {nofile: 77}
extra_hosts: {db.test: 127.0.0.5}
read_only_root: true
command: sh /show
sidecars:
  - name: db
    command: "trap 'sh /show' USR1; sleep 1000 & : >/up; wait"
    health: {command: {command: test -e /up}}
    image: ` + w.registry.PushWithLinks("guest:1", image, nil))
	shown := w.Must("run", job, "--logs")
	require.Regexp(w, `^77\nnet:\S+\n127.0.0.5\tdb.test\n$`, shown)
	require.Equal(w, shown, w.Must("logs", w.LastTask(job).ID, "--process", "db"))
}

func variablesOfTheImageAreForTheTask(w *containerWorld) {
	artifacts := httptest.NewUnstartedServer(http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(rw, w.Name()) // in no cache yet
	}))
	l, err := net.Listen("tcp", w.agent.Docker.IP()+":0") // Go uses no proxy for loopback
	require.NoError(w, errors.Join(err, artifacts.Listener.Close()))
	artifacts.Listener = l
	artifacts.Start()
	defer artifacts.Close()
	proxy := httptest.NewServer(http.NotFoundHandler())
	defer proxy.Close()
	image := w.tools()
	image.Env = []string{"http_proxy=" + proxy.URL, "SSL_ENABLED=true", "GODEBUG=fips140=only"}
	job := w.deployApp(w.push(api.KindBatch, image, nil) + "command: echo $http_proxy $SSL_ENABLED $GODEBUG\n" +
		fmt.Sprintf("artifacts: [{uri: %s/name, sha256: %x}]", artifacts.URL, sha256.Sum256([]byte(w.Name()))))
	require.Equal(w, proxy.URL+" true fips140=only\n", w.Must("run", job, "--logs"))
	artifacts.Close()
	w.Must("run", job, "--wait") // from the agent's cache
}
