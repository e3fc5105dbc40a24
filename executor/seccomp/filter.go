// Package seccomp compiles the system call filter for tasks in images, which restricts the same calls as Docker's
// default profile, except for the differences in docker_test.go. The caller installs it.
package seccomp

import (
	"math"
	"runtime"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/kernel"
)

// An action is what the filter does with a call.
type action int

const (
	hide         action = iota // fail with ENOSYS, so that programs fall back as on an older kernel
	deny                       // fail with EPERM
	allow                      // run the call
	checkFamily                // deny deniedFamilies
	checkPersona               // allow only allowedPersonas
	checkFlags                 // deny namespaceFlags
	actionCount
)

// Offsets in struct seccomp_data.
const (
	numberOffset   = 0
	archOffset     = 4
	argumentOffset = 16 // the low half of the first argument; the checked calls ignore the high half
)

// Filter returns the filter for a process whose bounding set has capability n if bit n of capabilities is set. It also
// covers 32-bit programs. On other architectures than amd64 and arm64 it is empty, which the kernel rejects.
func Filter(capabilities uint64) []unix.SockFilter {
	return compileFor(runtime.GOARCH, rulesFor(capabilities, kernel.Running()))
}

func compileFor(goarch string, applied []rule) []unix.SockFilter {
	switch goarch {
	case "amd64":
		return compile(applied, amd64, i386)
	case "arm64":
		return compile(applied, arm64, arm)
	}
	return nil
}

func compile(applied []rule, abis ...abi) []unix.SockFilter {
	var p program
	next := p.add(unix.BPF_RET, unix.SECCOMP_RET_KILL_PROCESS)
	for _, a := range slices.Backward(abis) {
		p.search(a.spans(applied), p.actions())
		p.add(unix.BPF_ALU|unix.BPF_AND, ^a.ignored)
		next = p.jump(unix.BPF_JEQ, a.audit, p.load(numberOffset), next)
	}
	p.load(archOffset)
	slices.Reverse(p)
	return p
}

// A span is a range of calls with one action. It ends where the next one starts.
type span struct {
	first  int
	action action
}

// spans returns the actions for all numbers, in order.
func (a abi) spans(applied []rule) (spans []span) {
	restricted := map[int]action{}
	for _, rule := range applied {
		for _, c := range rule.calls {
			restricted[c[a.column]] = rule.action
		}
	}
	for _, known := range a.known {
		for number := known[0]; number <= known[1]; number++ {
			act, ok := restricted[number]
			if !ok {
				act = allow
			}
			if len(spans) == 0 || spans[len(spans)-1].action != act {
				spans = append(spans, span{number, act})
			}
		}
		spans = append(spans, span{known[1] + 1, hide})
	}
	return spans
}

// A program is written from its last instruction to its first: BPF only jumps forward, so every target is then known.
// Its methods return the index at which the code that they add starts.
type program []unix.SockFilter

func (p *program) add(code uint16, k uint32) int {
	*p = append(*p, unix.SockFilter{Code: code, K: k})
	return len(*p) - 1
}

func (p *program) load(offset uint32) int { return p.add(unix.BPF_LD|unix.BPF_W|unix.BPF_ABS, offset) }

func (p *program) jump(test uint16, k uint32, then, otherwise int) int {
	at := p.add(unix.BPF_JMP|test, k)
	if at-1-min(then, otherwise) > math.MaxUint8 {
		panic("seccomp: the rules of one ABI are too long for a jump")
	}
	(*p)[at].Jt, (*p)[at].Jf = uint8(at-1-then), uint8(at-1-otherwise)
	return at
}

// matchArgument compares the first argument with each value.
func (p *program) matchArgument(values []uint32, then, otherwise int) int {
	for _, v := range values {
		otherwise = p.jump(unix.BPF_JEQ, v, then, otherwise)
	}
	return p.load(argumentOffset)
}

func (p *program) actions() (at [actionCount]int) {
	at[hide] = p.add(unix.BPF_RET, unix.SECCOMP_RET_ERRNO|uint32(unix.ENOSYS))
	at[deny] = p.add(unix.BPF_RET, unix.SECCOMP_RET_ERRNO|uint32(unix.EPERM))
	at[allow] = p.add(unix.BPF_RET, unix.SECCOMP_RET_ALLOW)
	at[checkFamily] = p.matchArgument(deniedFamilies, at[deny], p.jump(unix.BPF_JGT, lastFamily, at[deny], at[allow]))
	at[checkPersona] = p.matchArgument(allowedPersonas, at[allow], at[deny])
	p.jump(unix.BPF_JSET, namespaceFlags, at[deny], at[allow])
	at[checkFlags] = p.load(argumentOffset)
	return at
}

// search is a binary search for the call's span. The kernel runs it for every number when the filter is installed.
func (p *program) search(spans []span, actions [actionCount]int) int {
	if len(spans) == 1 {
		return actions[spans[0].action]
	}
	low, high := spans[:len(spans)/2], spans[len(spans)/2:]
	return p.jump(unix.BPF_JGE, uint32(high[0].first), p.search(high, actions), p.search(low, actions))
}
