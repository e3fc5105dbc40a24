package seccomp

import (
	"slices"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/kernel"
)

// An abi is a numbering of system calls. Package unix has the numbers of the native one only.
type abi struct {
	column  int // index in a call
	audit   uint32
	ignored uint32   // bits of a number that don't select the call
	known   [][2]int // first and last numbers of the calls that the rules were written for: those of Linux 6.13
}

// x32Bit marks the calls of the x32 ABI, which has the numbers of amd64, and 512 to 547.
const x32Bit = 1 << 30

var (
	amd64 = abi{0, unix.AUDIT_ARCH_X86_64, x32Bit, [][2]int{{0, 335}, {424, 466}, {512, 547}}}
	i386  = abi{1, unix.AUDIT_ARCH_I386, 0, [][2]int{{0, 386}, {393, 466}}}
	arm64 = abi{2, unix.AUDIT_ARCH_AARCH64, 0, [][2]int{{0, 243}, {260, 294}, {424, 466}}}
	// The high numbers are breakpoint, cacheflush and set_tls.
	arm = abi{3, unix.AUDIT_ARCH_ARM, 0, [][2]int{{0, 466}, {0xf0001, 0xf0002}, {0xf0005, 0xf0005}}}
)

// A call has the numbers of one system call on amd64, i386, arm64 and arm.
type call [4]int

const none = -1 // the ABI lacks the call

type rule struct {
	action action
	unless uint64 // any of these capabilities lifts the rule
	calls  []call
}

// rulesFor returns the rules that apply to a process.
func rulesFor(capabilities uint64, linux kernel.Version) []rule {
	all := slices.Clone(rules)
	if linux.Before(4, 8) { // a tracer could change a call after the filter has allowed it
		all = append(all, rule{deny, 1 << unix.CAP_SYS_PTRACE, []call{
			{101, 26, 117, 26},      // ptrace
			{521, none, none, none}, // ptrace of x32
		}})
	}
	return slices.DeleteFunc(all, func(r rule) bool { return r.unless&capabilities != 0 })
}

// rules restrict known calls. All other known calls are allowed.
var rules = []rule{
	{checkFamily, 0, []call{{41, 359, 198, 281}}},                      // socket
	{checkPersona, 0, []call{{135, 136, 92, 136}}},                     // personality
	{checkFlags, 1 << unix.CAP_SYS_ADMIN, []call{{56, 120, 220, 120}}}, // clone
	// A filter can't read the flags of clone3. On ENOSYS, C libraries fall back to clone.
	{hide, 1 << unix.CAP_SYS_ADMIN, []call{{435, 435, 435, 435}}}, // clone3
	{deny, 1 << unix.CAP_SYS_ADMIN, []call{
		{300, 338, 262, 367},   // fanotify_init
		{431, 431, 431, 431},   // fsconfig
		{432, 432, 432, 432},   // fsmount
		{430, 430, 430, 430},   // fsopen
		{433, 433, 433, 433},   // fspick
		{212, 253, 18, 249},    // lookup_dcookie
		{459, 459, 459, 459},   // lsm_get_self_attr
		{461, 461, 461, 461},   // lsm_list_modules
		{460, 460, 460, 460},   // lsm_set_self_attr
		{165, 21, 40, 21},      // mount
		{442, 442, 442, 442},   // mount_setattr
		{429, 429, 429, 429},   // move_mount
		{428, 428, 428, 428},   // open_tree
		{179, 131, 60, 131},    // quotactl
		{443, 443, 443, 443},   // quotactl_fd
		{171, 121, 162, 121},   // setdomainname
		{170, 74, 161, 74},     // sethostname
		{308, 346, 268, 375},   // setns
		{none, 22, none, none}, // umount
		{166, 52, 39, 52},      // umount2
		{272, 310, 97, 337},    // unshare
	}},
	{deny, 1<<unix.CAP_SYS_ADMIN | 1<<unix.CAP_BPF, []call{{321, 357, 280, 386}}},     // bpf
	{deny, 1<<unix.CAP_SYS_ADMIN | 1<<unix.CAP_PERFMON, []call{{298, 336, 241, 364}}}, // perf_event_open
	{deny, 1<<unix.CAP_SYS_ADMIN | 1<<unix.CAP_SYSLOG, []call{{103, 103, 116, 103}}},  // syslog
	{deny, 1 << unix.CAP_DAC_READ_SEARCH, []call{{304, 342, 265, 371}}},               // open_by_handle_at
	{deny, 1 << unix.CAP_SYS_BOOT, []call{{169, 88, 142, 88}}},                        // reboot
	{deny, 1 << unix.CAP_SYS_CHROOT, []call{{161, 61, 51, 61}}},                       // chroot
	{deny, 1 << unix.CAP_SYS_MODULE, []call{
		{176, 129, 106, 129}, // delete_module
		{313, 350, 273, 379}, // finit_module
		{175, 128, 105, 128}, // init_module
	}},
	{deny, 1 << unix.CAP_SYS_NICE, []call{
		{239, 275, 236, 320}, // get_mempolicy
		{237, 274, 235, 319}, // mbind
		{238, 276, 237, 321}, // set_mempolicy
		{450, 450, 450, 450}, // set_mempolicy_home_node
	}},
	{deny, 1 << unix.CAP_SYS_PACCT, []call{{163, 51, 89, 51}}}, // acct
	{deny, 1 << unix.CAP_SYS_PTRACE, []call{
		{312, 349, 272, 378}, // kcmp
		{438, 438, 438, 438}, // pidfd_getfd
		{440, 440, 440, 440}, // process_madvise
	}},
	{deny, 1 << unix.CAP_SYS_RAWIO, []call{
		{173, 101, none, none}, // ioperm
		{172, 110, none, none}, // iopl
	}},
	{deny, 1 << unix.CAP_SYS_TIME, []call{
		{227, 264, 112, 262},   // clock_settime
		{none, 404, none, 404}, // clock_settime64
		{164, 79, 170, 79},     // settimeofday
		{none, 25, none, none}, // stime
	}},
	{deny, 1 << unix.CAP_SYS_TTY_CONFIG, []call{{153, 111, 58, 111}}}, // vhangup
	{deny, 0, []call{
		{248, 286, 217, 309},    // add_key
		{250, 288, 219, 311},    // keyctl
		{249, 287, 218, 310},    // request_key
		{426, 426, 426, 426},    // io_uring_enter
		{427, 427, 427, 427},    // io_uring_register
		{425, 425, 425, 425},    // io_uring_setup
		{320, none, 294, 401},   // kexec_file_load
		{246, 283, 104, 347},    // kexec_load
		{528, none, none, none}, // kexec_load of x32
		{256, 294, 238, 400},    // migrate_pages
		{279, 317, 239, 344},    // move_pages
		{533, none, none, none}, // move_pages of x32
		{none, none, none, 271}, // pciconfig_iobase
		{none, none, none, 272}, // pciconfig_read
		{none, none, none, 273}, // pciconfig_write
		{155, 217, 41, 218},     // pivot_root
		{168, 115, 225, 115},    // swapoff
		{167, 87, 224, 87},      // swapon
		{323, 374, 282, 388},    // userfaultfd
		{none, 166, none, none}, // vm86
		{none, 113, none, none}, // vm86old
	}},
	// Obsolete calls.
	{deny, 0, []call{
		{156, 149, none, 149},   // _sysctl
		{183, 137, none, none},  // afs_syscall
		{none, 134, none, 134},  // bdflush
		{174, 127, none, none},  // create_module
		{177, 130, none, none},  // get_kernel_syms
		{181, 188, none, none},  // getpmsg
		{180, 169, 42, 169},     // nfsservctl
		{none, 34, none, 34},    // nice
		{none, 28, none, none},  // oldfstat
		{none, 84, none, none},  // oldlstat
		{none, 59, none, none},  // oldolduname
		{none, 18, none, none},  // oldstat
		{none, 109, none, none}, // olduname
		{182, 189, none, none},  // putpmsg
		{178, 167, none, none},  // query_module
		{none, 89, none, none},  // readdir
		{185, none, none, none}, // security
		{none, 68, none, none},  // sgetmask
		{none, 67, none, 67},    // sigaction
		{none, 48, none, none},  // signal
		{none, 73, none, 73},    // sigpending
		{none, 72, none, 72},    // sigsuspend
		{none, 69, none, none},  // ssetmask
		{139, 135, none, 135},   // sysfs
		{184, none, none, none}, // tuxcall
		{134, 86, none, 86},     // uselib
		{136, 62, none, 62},     // ustat
		{236, 273, none, 313},   // vserver
	}},
}

// deniedFamilies are the address families up to lastFamily that socket refuses. AF_VSOCK reaches the hypervisor from
// any network namespace, AF_ALG exposes the kernel's ciphers, and the others are obsolete.
var deniedFamilies = []uint32{
	unix.AF_VSOCK, unix.AF_ALG,
	unix.AF_DECnet, unix.AF_ECONET, unix.AF_ATMSVC, unix.AF_IRDA, unix.AF_WANPIPE, unix.AF_ISDN, unix.AF_CAIF,
}

const lastFamily = unix.AF_MCTP

// allowedPersonas are PER_LINUX and PER_LINUX32, both also with UNAME26, and the query for the current persona.
var allowedPersonas = []uint32{0, 8, 0x20000, 0x20008, 0xffffffff}

const namespaceFlags = unix.CLONE_NEWNS | unix.CLONE_NEWCGROUP | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC |
	unix.CLONE_NEWUSER | unix.CLONE_NEWPID | unix.CLONE_NEWNET
