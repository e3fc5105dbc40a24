// Package dockerrun uses `docker run` as the oracle for tasks in images. It generates images and jobs from seeds,
// translates the jobs to Docker's flags, and compares what the program in ./probe observes. TestDockerRun in package
// e2e runs the containers.
package dockerrun

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/perigee-sched/perigee/api"
)

// The stored secret that jobs refer to.
const SecretName, SecretField, SecretValue = "db", "key", "correct-horse"

// Privileges are those that operators must allow the jobs.
var Privileges = []string{"NET_RAW", "MKNOD", "SYS_PTRACE", "SYS_NICE", "SYS_ADMIN", "CHOWN"}

// waitingShell is a line with which the shell stays the probe's parent.
const waitingShell = "/bin/probe 'in a shell'; exit"

// Scenario is an image, and a job that runs it.
type Scenario struct {
	Config v1.Config
	Spec   api.Spec // without a name, an image and a containerizer

	random *rand.Rand
	files  []file
}

// Generate returns the scenario of a seed. The job may mount hostDir.
func Generate(seed uint64, hostDir string) *Scenario {
	s := &Scenario{random: rand.New(rand.NewPCG(seed, 0))}
	s.Spec = api.Spec{Kind: api.KindBatch, Resources: api.Resources{CPUs: 0.05, Memory: 64 * api.MiB}}
	s.Spec.Parameters = map[string]api.Parameter{"exit": {}}
	if s.rarely() {
		s.Spec.Isolation = maybe(s, api.IsolationFresh) // it has no overlay, like a service
	}
	s.chooseImageFiles(seed)
	s.chooseEnvironment()
	s.chooseUsers()
	s.chooseCommand()
	s.chooseStop()
	s.chooseNetwork()
	s.chooseVolumes(hostDir)
	s.chooseLimits()
	s.chooseLeftovers()
	return s
}

func oneOf[T any](s *Scenario, values ...T) T { return values[s.random.IntN(len(values))] }

// maybe returns the zero value half of the time.
func maybe[T any](s *Scenario, values ...T) (zero T) { return oneOf(s, zero, oneOf(s, values...)) }

func someOf[T any](s *Scenario, values ...T) []T {
	return slices.DeleteFunc(slices.Clone(values), func(T) bool { return !s.rarely() })
}

func (s *Scenario) rarely() bool { return s.random.IntN(4) == 0 }

func (s *Scenario) chooseEnvironment() {
	s.Config.Env = someOf(s, "PATH=/opt:/bin", "HOME=/opt", "COLOR=red", "EMPTY=", "LANG=de_DE.UTF-8", "PORT=3000",
		"node.roles=a=b c", "MESOS_NATIVE_JAVA_LIBRARY=/lib/libmesos.so", "HOSTNAME=0.0.0.0", "TMPDIR=/opt")
	s.Config.Env = append(s.Config.Env, "GOGC=200") // an init must pass it on
	s.Spec.Env = map[string]string{"HANDLER": fmt.Sprint(!s.rarely())}
	for _, variable := range someOf(s, "COLOR=blue", "HOME=/srv", "discovery.type=one", "log-level=$ü", "LANG=") {
		name, value, _ := strings.Cut(variable, "=")
		s.Spec.Env[name] = value
	}
}

// chooseUsers also chooses the files and secrets, which users own.
func (s *Scenario) chooseUsers() {
	users := []string{"0", "1000", "77", "77:88", "1000:0"}
	owners := []string{"0:0", "77:88"}
	if s.has("/etc/passwd") {
		users = append(users, "root", "app", "app", "app:staff", "app:88", "db")
		owners = append(owners, "app", "db", "app:staff")
	}
	s.Config.User, s.Spec.User = maybe(s, users...), maybe(s, maybe(s, users...))
	s.Spec.Files, s.Spec.Secrets = map[string]api.ConfigFile{}, map[string]api.Secret{}
	for _, path := range someOf(s, "/etc/app.conf", "/etc/new/app.conf", "relative.conf") {
		s.Spec.Files[path] = api.ConfigFile{Content: "new", Mode: maybe(s, "600", "755"), Owner: maybe(s, owners...)}
	}
	const from = SecretName + "#" + SecretField
	if s.rarely() {
		s.Spec.Secrets["PASSWORD"] = api.Secret{From: from}
	}
	if s.rarely() {
		s.Spec.Secrets["key"] = api.Secret{
			From: from, File: true, Mode: maybe(s, "0440", "0444"), Owner: maybe(s, owners...),
		}
	}
}

func (s *Scenario) chooseCommand() {
	s.Config.WorkingDir = maybe(s, "/", "/srv", "/missing/in/image")
	s.Spec.Workdir = maybe(s, "", "image", "/opt", "/missing/in/job")
	s.Spec.Init = s.rarely()
	s.Config.Entrypoint = maybe(s, []string{"probe"}, []string{"/bin/probe", "-v"}, []string{"/entrypoint.sh"})
	s.Config.Cmd = oneOf(s, []string{"probe", "two words", ""}, []string{"/bin/probe", "$(HOME)"},
		[]string{"/bin/sh", "-c", "exec probe $COLOR"}, []string{"/bin/sh", "-c", waitingShell})
	if s.rarely() {
		s.Spec.Command = oneOf(s, `/bin/probe "$COLOR"`, waitingShell)
		return
	}
	s.Spec.Entrypoint = maybe(s, nil, []string{"probe"}, []string{"/entrypoint.sh", "probe", "*"})
	s.Spec.Args = maybe(s, nil, []string{"probe", "of the job"})
}

func (s *Scenario) chooseStop() {
	signals, ofImages := []string{"SIGTERM", "SIGUSR1"}, []string{"10", "USR1"}
	if s.hasHandler() && !s.hasWaitingShell() {
		signals = append(signals, "SIGINT", "SIGQUIT", "SIGWINCH")
		ofImages = append(ofImages, "SIGRTMIN+3")
	}
	s.Config.StopSignal = maybe(s, append(ofImages, signals...)...)
	s.Spec.Stop = &api.Stop{Signal: maybe(s, maybe(s, signals...)), Grace: new(api.Duration(time.Minute))}
}

func (s *Scenario) chooseNetwork() {
	s.Spec.Network = maybe(s, api.NetworkHost, api.NetworkBridge, api.NetworkNone)
	if s.Spec.Network == "" { // in a bridge network, a container with ports is never reused
		s.Spec.Ports = someOf(s, "http")
	}
	s.Spec.Hostname = maybe(s, "", "shop", "shop.example.test")
	s.Spec.ExtraHosts = maybe(s, nil, map[string]string{"db.test": "127.0.0.5", "cache": "::1"})
	if s.rarely() {
		s.Spec.DNS = oneOf(s, &api.DNS{Servers: []string{"127.0.0.6", "127.0.0.7"}},
			&api.DNS{Search: []string{"a.test", "b.test"}})
		s.Spec.DNS.Options = someOf(s, "ndots:2", "rotate")
	}
}

func (s *Scenario) chooseVolumes(hostDir string) {
	s.Config.Volumes = map[string]struct{}{}
	for _, path := range someOf(s, "/data", "/declared") {
		s.Config.Volumes[path] = struct{}{}
	}
	for _, path := range someOf(s, "/data", "/scratch", oneOf(s, "/tmp", "/scratch/inner")) {
		s.Spec.Volumes = append(s.Spec.Volumes, api.Volume{Path: path})
		if path == "/data" && maybe(s, true) {
			s.Spec.Volumes = append(s.Spec.Volumes, api.Volume{Path: "/same", SameAs: path})
		}
	}
	if s.rarely() {
		s.Spec.Volumes = append(s.Spec.Volumes, api.Volume{Path: "/host", Host: hostDir, ReadOnly: maybe(s, true)})
	}
	s.Spec.ReadOnlyRoot = s.rarely()
}

func (s *Scenario) chooseLimits() {
	s.Spec.Capabilities = slices.DeleteFunc(maybe(s, someOf(s, Privileges...)), func(name string) bool {
		return s.Spec.Network == api.NetworkNone && (name == "SYS_ADMIN" || name == "SYS_PTRACE") // they are rejected
	})
	s.Spec.DropCapabilities = maybe(s, []string{"ALL"},
		someOf(s, "SETUID", "DAC_OVERRIDE", "SYS_CHROOT", "SETPCAP", "KILL"))
	s.Spec.ShmSize = maybe(s, api.MiB, 32*api.MiB)
	s.Spec.Ulimits = map[string]api.Ulimit{}
	for _, name := range someOf(s, "nofile", "core", "memlock") {
		s.Spec.Ulimits[name] = api.Ulimit{Soft: new(oneOf(s, 300, 1000)), Hard: new(1000)}
	}
}

// chooseLeftovers chooses what the probe does that the next run must not notice.
func (s *Scenario) chooseLeftovers() {
	s.Spec.Env["LISTEN"] = fmt.Sprint(maybe(s, true))
	if !s.rarely() {
		s.Config.Volumes["/filled"] = struct{}{}
		s.files = append(s.files, file{"/filled/", 0o777, 0, ""}, file{"/filled/sub/", 0o2775, 999, ""},
			file{"/filled/sub/inner/", 0o755, 1000, ""}, file{"/filled/sub/inner/kept", 0o644, 999, "of the image"},
			file{"/filled/db", 0o666, 0, "of the image"})
	}
}

// ReusesContainer reports whether a second run should get the container of the first.
func (s *Scenario) ReusesContainer() bool {
	leavesSocket := s.Spec.Network == api.NetworkBridge && s.Spec.Env["LISTEN"] == "true"
	mayMount := slices.Contains(s.Spec.Capabilities, "SYS_ADMIN")
	hasHostDir := slices.ContainsFunc(s.Spec.Volumes, func(v api.Volume) bool { return v.Host != "" })
	return s.Spec.Isolation != api.IsolationFresh && !leavesSocket && !mayMount && !hasHostDir
}

func (s *Scenario) hasHandler() bool { return s.Spec.Env["HANDLER"] == "true" }

// IgnoresStop reports whether PID 1 has no handler for the stop signal, so that `docker stop` has to kill it.
func (s *Scenario) IgnoresStop() bool {
	return !s.hasInit() && (s.hasWaitingShell() || !s.hasHandler())
}

func (s *Scenario) hasWaitingShell() bool {
	if s.Spec.Command != "" || s.Spec.Entrypoint != nil || s.Spec.Args != nil {
		return s.Spec.Command == waitingShell
	}
	return slices.Contains(s.Config.Cmd, waitingShell) &&
		(s.Config.Entrypoint == nil || s.Config.Entrypoint[0] == "/entrypoint.sh")
}

// ids returns the user and group ID of an owner, by default the task's user.
func (s *Scenario) ids(owner string) (uid, gid int) {
	user, group, hasGroup := strings.Cut(cmp.Or(owner, s.Spec.User, s.Config.User), ":")
	ids := map[string]int{"app": 1000, "1000": 1000, "db": 999, "staff": 50, "77": 77, "88": 88}
	if hasGroup || !s.has("/etc/passwd") {
		return ids[user], ids[group]
	}
	return ids[user], map[int]int{1000: 1001, 999: 999}[ids[user]]
}
