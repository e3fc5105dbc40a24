package seccomp

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// callNames has the names of an ABI's system calls by number.
type callNames map[uint32]string

var callConstant = regexp.MustCompile(`(?m)^\tSYS_(\w+) += (\d+)$`)

// readCallNames reads the source of package unix, which is generated from the kernel's headers.
func readCallNames(t *testing.T, goarch string) callNames {
	dir, err := exec.Command("go", "list", "-f", "{{.Dir}}", "golang.org/x/sys/unix").Output()
	require.NoError(t, err)
	source, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(dir)), "zsysnum_linux_"+goarch+".go"))
	require.NoError(t, err)
	names := callNames{}
	for _, match := range callConstant.FindAllStringSubmatch(string(source), -1) {
		name := strings.ToLower(match[1])
		if name == "syscall_mask" || name == "arch_specific_syscall" {
			continue // not calls
		}
		number, err := strconv.ParseUint(match[2], 10, 32)
		require.NoError(t, err)
		names[uint32(number)] = name
	}
	require.Greater(t, len(names), 300, goarch)
	return names
}

// with adds calls with consecutive numbers.
func (n callNames) with(first uint32, names string) callNames {
	for i, name := range strings.Fields(names) {
		n[first+uint32(i)] = name
	}
	return n
}

// armNames includes the private calls of ARM, which package unix lacks.
func armNames(t *testing.T) callNames {
	return readCallNames(t, "arm").with(0xf0001, "breakpoint cacheflush usr26 usr32 set_tls get_tls")
}

// x32Names has the calls of amd64, and the variants in the kernel's unistd_x32.h.
func x32Names(t *testing.T) callNames {
	names := callNames{}
	for number, name := range readCallNames(t, "amd64") {
		names[x32Bit|number] = name
	}
	return names.with(x32Bit|512, `rt_sigaction rt_sigreturn ioctl readv writev recvfrom sendmsg recvmsg execve ptrace
		rt_sigpending rt_sigtimedwait rt_sigqueueinfo sigaltstack timer_create mq_notify kexec_load waitid
		set_robust_list get_robust_list vmsplice move_pages preadv pwritev rt_tgsigqueueinfo recvmmsg sendmmsg
		process_vm_readv process_vm_writev setsockopt getsockopt io_setup io_submit execveat preadv2 pwritev2`)
}
