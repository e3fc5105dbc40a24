package vm

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

const (
	// address is the one that QEMU gives its guest.
	address = "10.0.2.15"
	// timeout ends a command that hangs. Without KVM, everything takes ten times as long.
	timeout = 15 * time.Minute
	// kernelOptions make an emulated guest fast enough for Mesos, which gives `docker inspect` five seconds. With
	// randomized addresses, QEMU translates a program again at each start. Retpolines and the HPET clock are slow too.
	kernelOptions = "norandmaps mitigations=off tsc=reliable"
)

// guest is a virtual machine without access to any network. It reaches only the registry, through SSH.
type guest struct {
	dir, key, registry string
	port               int
	qemu               *program.Process
}

// onHost runs a shell command in the repository.
func onHost(t *testing.T, command string, args ...string) {
	t.Helper()
	require.NoError(t, program.Command("../..", nil, "bash", append([]string{"-ec", command, "bash"}, args...)...))
}

// baseDisk returns the directory with the disk image of vagrant/ and its SSH key, which it builds once.
func baseDisk(t *testing.T) string {
	script, err := os.ReadFile("../../vagrant/disk.sh")
	require.NoError(t, err)
	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	dir := filepath.Join(cache, "perigee", fmt.Sprintf("vm-%.6x", sha256.Sum256(script)))
	onHost(t, `mkdir -p "$1"
		[ -e "$1/key" ] || ssh-keygen -q -t ed25519 -N '' -f "$1/key"
		[ -e "$1/disk" ] || unshare --mount vagrant/disk.sh "$1/disk" "$1/key.pub"`, dir)
	return dir
}

func newGuest(t *testing.T, registry string) *guest {
	ports, err := testport.Claim(1)
	require.NoError(t, err)
	t.Cleanup(ports.Release)
	base := baseDisk(t)
	g := &guest{dir: t.TempDir(), key: base + "/key", registry: registry, port: int(ports.First)}
	onHost(t, `cp "$1/disk" "$2/disk"
		boot=$(mtype -i "$2/disk@@1M" ::syslinux.cfg)
		echo "$boot $3" | mcopy -o -i "$2/disk@@1M" - ::syslinux.cfg`, base, g.dir, kernelOptions)
	t.Cleanup(func() {
		if g.qemu != nil {
			g.cutPower(t)
		}
	})
	g.boot(t)
	return g
}

// accelerators includes KVM only if the processor supports it. Some virtual machines have a /dev/kvm that runs only
// special kernels.
func accelerators() string {
	if cpus, _ := os.ReadFile("/proc/cpuinfo"); regexp.MustCompile(` (vmx|svm) `).Match(cpus) {
		return "kvm:tcg"
	}
	return "tcg"
}

func (g *guest) boot(t *testing.T) {
	// It has one CPU, because emulated ones spend much of their time waiting for each other.
	var err error
	g.qemu, err = program.StartDetached(g.dir, "console", exec.Command("qemu-system-x86_64", "-nographic",
		"-machine", "accel="+accelerators(), "-m", "3G", "-device", "virtio-rng",
		"-drive", "if=virtio,format=raw,cache=unsafe,file="+g.dir+"/disk",
		"-nic", fmt.Sprintf("user,model=virtio,restrict=on,hostfwd=tcp:127.0.0.1:%d-:22", g.port)))
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	_, err = g.qemu.Stdout.Await(ctx, "Debian GNU/Linux 12")
	require.NoError(t, err, g.qemu.Stderr.String())
	// All commands share this connection, which ends with the machine.
	for g.ssh(ctx, "-fN", "-o", "ControlMaster=auto", "-R", g.registry+":"+g.registry).Run() != nil {
		require.NoError(t, retry.Sleep(ctx, time.Second), "connect with SSH")
	}
}

// cutPower stops the machine at once. It loses all that it has not written to its disk.
func (g *guest) cutPower(t *testing.T) {
	require.NoError(t, g.qemu.End(context.Background(), syscall.SIGKILL))
}

func (g *guest) ssh(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "ssh", append([]string{"-F", "none", "-i", g.key, "-p", fmt.Sprint(g.port),
		"-S", g.dir + "/ssh", "-o", "BatchMode=yes", "-o", "StrictHostKeyChecking=no", "-o", "LogLevel=error",
		"-o", "UserKnownHostsFile=/dev/null", "vagrant@127.0.0.1"}, args...)...)
}

// run runs a shell command as root, and returns its standard output without the last newline.
func (g *guest) run(t *testing.T, command string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	cmd := g.ssh(ctx, "sudo bash -ec '"+strings.ReplaceAll(command, "'", `'\''`)+"'")
	var stderr strings.Builder
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second
	output, err := cmd.Output()
	require.NoError(t, err, "%s\n%s%s", command, output, &stderr)
	return strings.TrimSuffix(string(output), "\n")
}

// await repeats a command until it succeeds.
func (g *guest) await(t *testing.T, command string) {
	t.Helper()
	g.run(t, "until "+command+"; do sleep 10; done")
}

// upload copies a directory's content to /perigee.
func (g *guest) upload(t *testing.T, dir string) {
	onHost(t, `tar -C "$1" -c . | "${@:2}"`,
		append([]string{dir}, g.ssh(t.Context(), "sudo tar -x --one-top-level=/perigee").Args...)...)
}
