package dockerrun

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
)

// A difference from `docker run` that is intended. Each is a row of the table in docs/reference/executor.md.
type difference struct {
	topic, here, reason string

	imitate func(*Scenario, *flags) // makes Docker do the same, so that the comparison stays exact; may be nil
	allows  func(mismatch) bool     // matches the rest
}

var differences = []difference{
	{
		"network",
		"The agent's, unless the job has container ports or sets [`network`](../users/networks.md). Outside a bridge, the " +
			"host name and `/etc/hosts` are the agent's, and `mesos` sets no `HOSTNAME`; in one, it lists no " +
			"IPv6 names. A `hostname` always resolves",
		"A bridge needs setup on agents",
		imitateNetwork, allowsNames,
	},
	{
		"privileges",
		"Root lacks `NET_RAW` and `MKNOD`. The seccomp filter also denies what only newer versions of Docker do, " +
			"such as `io_uring`",
		"A task may share the agent's network and devices",
		imitateCapabilities, allowsNewerFilter,
	},
	{
		"signals",
		"A PID 1 without a handler for the stop signal ends at once, and a shell's commands get the signal. A " +
			"shell `command` always runs beside an init. An `init` shares the program's process group",
		"Docker would wait, and then kill them",
		imitateInit, allowsPromptStop,
	},
	{
		"files",
		"A task also has a [sandbox](#sandbox), Perigee's variables, a writable [`/tmp`](#containers) and " +
			"CA certificates. Without `WORKDIR`, a job with a `command`, secret files or files in the sandbox starts " +
			"there, unless it sets `workdir: image`. New volumes are empty; they and new directories belong to the " +
			"task's user. The mount table differs: with `mesos` or `shm_size`, `/dev/shm` allows execution",
		"Artifacts, outputs and volumes work as they do without an image",
		nil, func(m mismatch) bool { return allowsAdditions(m) || allowsNewDirectories(m) || allowsMounts(m) },
	},
	{
		"limits",
		"With `mesos`, default ulimits and the size of `/dev/shm` are the agent's. The " +
			"[memory limit](#memory-limit) has some headroom, and no swap. A task with " +
			"secrets dumps no core",
		"Mesos creates the container, and a core would contain the secrets",
		nil, allowsLimits,
	},
}

func (s *Scenario) usesMesos() bool { return s.Spec.Containerizer == api.ContainerizerMesos }

func imitateNetwork(s *Scenario, f *flags) {
	if s.Spec.Network == "" {
		f.add("network", "host")
	}
	if s.Spec.Network == api.NetworkNone && s.Spec.Hostname == "" {
		agent, _ := os.Hostname()
		f.add("hostname", agent)
	}
}

func allowsNames(m mismatch) bool {
	if m.Spec.Network == api.NetworkBridge {
		return m.Spec.Hostname != "" && m.adds("host CONTAINER") ||
			m.usesMesos() && (m.lacks("host ip6-*") || m.is("host localhost") && m.here == "[127.0.0.1]")
	}
	dockerWritesHosts := m.Spec.Network == api.NetworkNone || m.Spec.ExtraHosts != nil
	if name, ok := strings.CutPrefix(m.name, "host "); ok && dockerWritesHosts {
		agents, _ := os.ReadFile("/etc/hosts")
		if m.lacks("host ip6-*") || m.here != absent && slices.Contains(strings.Fields(string(agents)), name) {
			return true
		}
	}
	short, _, _ := strings.Cut(m.Spec.Hostname, ".")
	return m.adds("host "+m.Spec.Hostname, "host "+short) && m.here == "[127.0.0.1]" ||
		m.lacks("env HOSTNAME") && m.usesMesos() && m.Spec.Hostname == "" && m.docker != "0.0.0.0"
}

func imitateCapabilities(s *Scenario, f *flags) {
	for _, name := range []string{"NET_RAW", "MKNOD"} {
		if !slices.Contains(s.Spec.Capabilities, name) {
			f.add("cap-drop", name)
		}
	}
}

// allowsNewerFilter matches the changes to Docker's profile since 20.10.
func allowsNewerFilter(m mismatch) bool {
	calls := func(all ...any) (names []string) {
		for _, call := range all {
			names = append(names, fmt.Sprint("system call ", call))
		}
		return names
	}
	denied := calls(unix.SYS_IO_URING_SETUP, unix.SYS_IO_URING_ENTER, unix.SYS_IO_URING_REGISTER, "socket(AF_VSOCK)")
	allowed := calls(unix.SYS_NAME_TO_HANDLE_AT, unix.SYS_PROCESS_VM_READV, unix.SYS_PROCESS_VM_WRITEV,
		unix.SYS_PKEY_MPROTECT, unix.SYS_PKEY_ALLOC, unix.SYS_PKEY_FREE)
	return m.adds(denied...) || m.lacks(allowed...)
}

func imitateInit(s *Scenario, f *flags) { f.add("init", fmt.Sprint(s.hasInit())) }

func (s *Scenario) hasInit() bool { return s.Spec.Init || s.Spec.Command != "" }

func allowsPromptStop(m mismatch) bool {
	signal := unix.SIGTERM // of scenarios that get here
	if name := cmp.Or(m.Spec.Stop.Signal, m.Config.StopSignal); name == "10" || strings.HasSuffix(name, "USR1") {
		signal = unix.SIGUSR1
	}
	switch {
	case m.is("parent", "session"): // outside of the namespace
		return m.Spec.Command != "" && m.docker == "1" && m.here == "0"
	case m.is("process group"):
		return m.Spec.Init && m.here == "1"
	case !m.hasWaitingShell():
		return m.IgnoresStop() && m.is("exit status") && m.here == fmt.Sprint(128+int(signal))
	case m.is("exit status"): // the shell itself gets SIGTERM
		return m.here == fmt.Sprint(128+int(unix.SIGTERM))
	}
	return m.is("stop signal") && m.here == fmt.Sprint(int(signal)) ||
		m.is("signals of the child") && strings.Trim(m.here, "0") == ""
}

const sandbox = "/mnt/mesos/sandbox"

func allowsAdditions(m mismatch) bool {
	_, hasRelativeFile := m.Spec.Files["relative.conf"]
	switch {
	case path.Base(m.name) == "trace": // of an earlier run
		return false
	case m.is("directory", "env PWD"):
		return m.here == sandbox && m.Config.WorkingDir+m.Spec.Workdir == "" &&
			(m.Spec.Command != "" || hasRelativeFile || m.Spec.Secrets["key"].File)
	case m.is("env PORT", "env PORT_HTTP"):
		return len(m.Spec.Ports) > 0 && m.here != absent
	case m.is("env PERIGEE_SECRETS", "file /dev/shm/.perigee-secrets-*"):
		return m.Spec.Secrets["key"].File && m.here != absent
	case m.is("file /tmp"):
		return m.here == "dtrwxrwxrwx 0:0 writable"
	case m.is("rename from /tmp", "link into /tmp"):
		return m.docker == absent && (m.Spec.ReadOnlyRoot || m.here == "<nil>")
	case m.is("file /tmp/kept"):
		return m.Spec.ReadOnlyRoot && strings.Replace(m.here, " writable", "", 1) == m.docker
	}
	return m.adds("env PERIGEE_*", "env PARAM_EXIT", "env MESOS_SANDBOX", "env SSL_CERT_FILE", "env LIBPROCESS_IP",
		"file /mnt", "file /mnt/mesos", "file "+sandbox+"*", "listing "+sandbox+"/*",
		"file /etc/ssl", "file /etc/ssl/certs", "file /etc/ssl/certs/ca-certificates.crt")
}

func allowsNewDirectories(m mismatch) bool {
	uid, gid := m.ids("")
	mode, _, _ := strings.Cut(m.docker, " ")
	belongsToUser := strings.TrimSuffix(m.here, " writable") == fmt.Sprintf("%s %d:%d", mode, uid, gid)
	if m.usesMesos() && m.adds("file /missing*") { // Mesos creates the WORKDIR even if the job has another
		return strings.HasPrefix("file "+m.Config.WorkingDir, m.name)
	}
	for _, v := range m.Spec.Volumes {
		isOwn := m.is("file "+v.Path) && belongsToUser || m.lacks("listing "+v.Path)
		if v.Host == "" && (m.lacks("file "+v.Path+"/kept") || uid != 0 && isOwn) {
			return true
		}
	}
	return m.is("file /missing/in/image", "file /missing/in/job", "file /etc/new") && belongsToUser
}

// allowsMounts matches files that are provided in another way. Their modes, owners and contents are compared.
func allowsMounts(m mismatch) bool {
	point, isMount := strings.CutPrefix(m.name, "mount ")
	_, isFile := m.Spec.Files[point]
	switch {
	case isMount && isFile:
		return m.here == absent
	case m.is("mount /etc/hosts", "mount /etc/hostname", "mount /etc/resolv.conf"):
		return strings.Replace(m.here, " nosuid", "", 1) == m.docker
	case m.is("mount /proc/*") && m.docker == "[rw nosuid]": // masked by the agent's /dev/null, with its flags
		return m.here != absent
	case m.adds("mount /tmp"):
		return m.Spec.ReadOnlyRoot
	case m.adds("mount /proc/interrupts"): // Docker 28 masks it too
		return true
	case m.is("mount /dev/shm"):
		return m.here == "[rw nosuid nodev]" && (m.usesMesos() || m.Spec.ShmSize != 0)
	case m.is("mount /sys/fs/cgroup"):
		return m.here == "[ro nosuid nodev noexec]"
	}
	return m.adds("mount "+sandbox, "mount /proc/key-users", "mount /dev/null") ||
		m.lacks("mount /run/secrets/key", "mount /sbin/docker-init", "file /sbin/docker-init", "file /sbin") ||
		m.usesMesos() && m.lacks("file /.dockerenv", "file /dev/core") ||
		m.usesMesos() && m.lacks("mount /sys/devices/*", "mount /sys/fs/cgroup/*") ||
		m.usesMesos() && m.adds("mount /sys/fs/cgroup/*") && m.here[:3] == "[ro"
}

func allowsLimits(m mismatch) bool {
	settings := map[string]string{
		"ulimit open files": "nofile", "ulimit core file size": "core", "ulimit locked memory": "memlock",
	}
	_, isSet := m.Spec.Ulimits[settings[m.name]]
	switch {
	case m.is("memory limit"):
		limit, _ := strconv.Atoi(m.here)
		return api.Bytes(limit) > m.Spec.Resources.Memory && api.Bytes(limit) <= m.Spec.Resources.Memory+32*api.MiB
	case m.is("ulimit core file size") && len(m.Spec.Secrets) > 0:
		return m.here == "[1 1]"
	}
	return m.usesMesos() && (m.is("ulimit *") && !isSet || m.is("size of /dev/shm") && m.Spec.ShmSize == 0)
}
