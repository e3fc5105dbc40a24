package process

import (
	"bytes"
	"os"
	"syscall"
	"time"
)

// GroupByVariable returns the PIDs of the executor's descendants by the value of a variable in their environments. It
// omits processes without the variable, and those that have overwritten or hidden their environment. It can also miss
// a process while others exit; see walkDescendants.
func GroupByVariable(name string) map[string][]int {
	procs, _ := walkDescendants() // without /proc, none is known
	groups := map[string][]int{}
	for _, m := range procs {
		environ, _ := os.ReadFile(procDir(m.pid) + "/environ") // empty if the process has exited
		for variable := range bytes.SplitSeq(environ, []byte{0}) {
			if value, ok := bytes.CutPrefix(variable, []byte(name+"=")); ok {
				groups[string(value)] = append(groups[string(value)], m.pid)
				break
			}
		}
	}
	return groups
}

// KillByVariable kills a group of GroupByVariable. It repeats that for up to the timeout, since a process may fork.
func KillByVariable(name, value string, timeout time.Duration) {
	for start := time.Now(); time.Since(start) < timeout; time.Sleep(groupPollInterval) {
		pids := GroupByVariable(name)[value]
		if len(pids) == 0 {
			return
		}
		for _, pid := range pids {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may have exited
		}
	}
}
