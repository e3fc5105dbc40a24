package seccomp

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	docker "github.com/moby/profiles/seccomp"
	"github.com/opencontainers/runtime-spec/specs-go"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/kernel"
)

// runs is the verdict for a call that a filter allows. All others are error numbers.
const runs unix.Errno = 0

// A difference is a set of calls that Docker's profile denies with EPERM, while we deliberately do not.
type difference struct {
	reason    string
	calls     string
	arguments []uint32 // nil for all
	verdict   unix.Errno
}

var differences = []difference{
	{
		reason:  "programs fall back to older calls only on ENOSYS",
		calls:   "uprobe open_tree_attr file_getattr file_setattr listns rseq_slice_yield usr26 usr32 get_tls",
		verdict: unix.ENOSYS,
	},
	{
		reason:  "i386 only reserves these numbers, so the kernel rejects them itself",
		calls:   "break stty gtty ftime prof lock mpx ulimit profil idle",
		verdict: runs,
	},
	{
		reason:  "Docker denies them with ptrace before Linux 4.8, but they cannot get around a filter",
		calls:   "process_vm_readv process_vm_writev",
		verdict: runs,
	},
	{
		reason:    "Docker dropped these families because Linux did, but existing jobs may use them on older kernels",
		calls:     "socket",
		arguments: []uint32{unix.AF_AX25, unix.AF_IPX, unix.AF_APPLETALK, unix.AF_NETROM, unix.AF_ROSE},
		verdict:   runs,
	},
}

// mismatch is a call for which the filter and Docker's profile disagree.
type mismatch struct {
	call         string
	argument     uint32
	ours, docker unix.Errno
}

func (d difference) explains(m mismatch) bool {
	hasArgument := d.arguments == nil || slices.Contains(d.arguments, m.argument)
	hasVerdicts := m.ours == d.verdict && m.docker == unix.EPERM
	return hasArgument && hasVerdicts && slices.Contains(strings.Fields(d.calls), m.call)
}

func TestFilterMatchesDockersProfile(t *testing.T) {
	unexplained, explained := map[string]string{}, map[string]bool{}
	for _, c := range callers(t) {
		for _, m := range c.mismatches(t) {
			if slices.ContainsFunc(differences, func(d difference) bool { return d.explains(m) }) {
				explained[m.call] = true
				continue
			}
			unexplained[m.call+" on "+c.name] = fmt.Sprintf("errno %d, in Docker %d (argument %#x, %q, Linux %v)\n",
				m.ours, m.docker, m.argument, c.capability, c.linux)
		}
	}
	require.Empty(t, unexplained, "correct the rules, or add a difference with its reason")
	for _, d := range differences {
		require.Subset(t, slices.Collect(maps.Keys(explained)), strings.Fields(d.calls), "outdated: %s", d.reason)
	}
}

// capabilities has their names by number.
var capabilities = strings.Fields(`CHOWN DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID KILL SETGID SETUID SETPCAP
	LINUX_IMMUTABLE NET_BIND_SERVICE NET_BROADCAST NET_ADMIN NET_RAW IPC_LOCK IPC_OWNER SYS_MODULE SYS_RAWIO SYS_CHROOT
	SYS_PTRACE SYS_PACCT SYS_ADMIN SYS_BOOT SYS_NICE SYS_RESOURCE SYS_TIME SYS_TTY_CONFIG MKNOD LEASE AUDIT_WRITE
	AUDIT_CONTROL SETFCAP MAC_OVERRIDE MAC_ADMIN SYSLOG WAKE_ALARM BLOCK_SUSPEND AUDIT_READ PERFMON BPF
	CHECKPOINT_RESTORE`)

// platform is an ABI on a machine.
type platform struct {
	name   string
	goarch string // of the machine
	audit  uint32
	calls  callNames
}

// caller is a process with at most one capability.
type caller struct {
	platform
	linux      kernel.Version
	capability string
	bounding   uint64
}

func callers(t *testing.T) (all []caller) {
	for _, p := range []platform{
		{"amd64", "amd64", unix.AUDIT_ARCH_X86_64, readCallNames(t, "amd64")},
		{"x32", "amd64", unix.AUDIT_ARCH_X86_64, x32Names(t)},
		{"i386", "amd64", unix.AUDIT_ARCH_I386, readCallNames(t, "386")},
		{"arm64", "arm64", unix.AUDIT_ARCH_AARCH64, readCallNames(t, "arm64")},
		{"arm", "arm64", unix.AUDIT_ARCH_ARM, armNames(t)},
	} {
		for _, linux := range []kernel.Version{{Major: 4, Minor: 7}, {Major: 4, Minor: 8}} {
			all = append(all, caller{platform: p, linux: linux})
			for number, name := range capabilities {
				all = append(all, caller{p, linux, "CAP_" + name, 1 << number})
			}
		}
	}
	return all
}

func (c caller) mismatches(t *testing.T) (found []mismatch) {
	filter, profile := c.loadFilter(t), c.dockerRules()
	for number, name := range c.calls {
		for _, argument := range argumentsFor(profile[name]) {
			ours := runFilter(t, filter, c.audit, number, argument)
			if theirs := dockerVerdict(t, profile[name], argument); ours != theirs {
				found = append(found, mismatch{name, argument, ours, theirs})
			}
		}
	}
	return found
}

// argumentsFor returns the first arguments to try: the extremes, and each value in the rules with each bit flipped.
func argumentsFor(rules []*docker.Syscall) []uint32 {
	arguments := []uint32{0, math.MaxUint32}
	for _, rule := range rules {
		for _, condition := range rule.Args {
			value := uint32(condition.Value)
			for bit := range 32 {
				arguments = append(arguments, value, 1<<bit, value^1<<bit)
			}
		}
	}
	slices.Sort(arguments)
	return slices.Compact(arguments)
}

// loadFilter loads our filter into an interpreter, which unlike the kernel can run it for every ABI.
func (c caller) loadFilter(t *testing.T) *bpf.VM {
	var instructions []bpf.Instruction
	for _, i := range compileFor(c.goarch, rulesFor(c.bounding, c.linux)) {
		instructions = append(instructions, bpf.RawInstruction{Op: i.Code, Jt: i.Jt, Jf: i.Jf, K: i.K}.Disassemble())
	}
	vm, err := bpf.NewVM(instructions)
	require.NoError(t, err)
	return vm
}

func runFilter(t *testing.T, filter *bpf.VM, audit, number, argument uint32) unix.Errno {
	input := make([]byte, argumentOffset+4) // the interpreter loads words in network byte order
	binary.BigEndian.PutUint32(input[numberOffset:], number)
	binary.BigEndian.PutUint32(input[archOffset:], audit)
	binary.BigEndian.PutUint32(input[argumentOffset:], argument)
	result, err := filter.Run(input)
	if err != nil {
		t.Fatal(err)
	}
	if result == unix.SECCOMP_RET_ALLOW {
		return runs
	}
	return unix.Errno(result ^ unix.SECCOMP_RET_ERRNO)
}

var dockerProfile = docker.DefaultProfile()

// dockerRules returns the rules that apply to the caller, by call. Docker's own code selects them only for the machine
// that it runs on.
func (c caller) dockerRules() map[string][]*docker.Syscall {
	byCall := map[string][]*docker.Syscall{}
	for _, rule := range dockerProfile.Syscalls {
		if slices.Contains(c.evaluate(rule.Includes), false) || slices.Contains(c.evaluate(rule.Excludes), true) {
			continue
		}
		for _, name := range rule.Names {
			byCall[name] = append(byCall[name], rule)
		}
	}
	return byCall
}

// evaluate reports for each of the conditions whether the caller meets it.
func (c caller) evaluate(conditions *docker.Filter) (met []bool) {
	if conditions == nil {
		return nil
	}
	for _, capability := range conditions.Caps {
		met = append(met, capability == c.capability)
	}
	if len(conditions.Arches) > 0 {
		met = append(met, slices.Contains(conditions.Arches, c.goarch))
	}
	if oldest := conditions.MinKernel; oldest != nil {
		met = append(met, !c.linux.Before(int(oldest.Kernel), int(oldest.Major)))
	}
	return met
}

func dockerVerdict(t *testing.T, rules []*docker.Syscall, argument uint32) unix.Errno {
	fails := func(condition specs.LinuxSeccompArg) bool { return !meets(t, uint64(argument), condition) }
	for _, rule := range rules {
		if slices.ContainsFunc(rule.Args, fails) {
			continue
		}
		if rule.Action == specs.ActAllow {
			return runs
		}
		return unix.Errno(*cmp.Or(rule.ErrnoRet, dockerProfile.DefaultErrnoRet))
	}
	return unix.Errno(*dockerProfile.DefaultErrnoRet)
}

func meets(t *testing.T, argument uint64, condition specs.LinuxSeccompArg) bool {
	if condition.Index != 0 {
		t.Fatalf("the filter checks only first arguments, but Docker has %+v", condition)
	}
	switch condition.Op {
	case specs.OpEqualTo:
		return argument == condition.Value
	case specs.OpLessThan:
		return argument < condition.Value
	case specs.OpMaskedEqual:
		return argument&condition.Value == condition.ValueTwo
	default:
		t.Fatalf("add the operator %s to this test", condition.Op)
		return false
	}
}
