// Package pid1 is the init process of a task in an image: it reaps orphans, and forwards signals.
package pid1

import (
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/perigee-sched/perigee/executor/process"
)

// Verb is the first argument of perigee-executor as an init. The others are the path and the arguments of the program
// to start. Without any, it runs until it is killed, and writes to descriptor 3: 0 once it is ready, and then the
// number of each signal.
const Verb = "init"

// forProgram is the prefix of variables that are meant for the program, but would also configure the init.
const forProgram = "PERIGEE_INIT_"

// Environment returns the environment of an init whose program gets env. The init keeps the other variables under their
// names, because scripts read them in /proc/1/environ.
func Environment(env []string) []string {
	env = slices.Clone(env)
	for i, variable := range env {
		switch name, _, _ := strings.Cut(variable, "="); name {
		case "GODEBUG", "GOGC", "GOMAXPROCS", "GOMEMLIMIT", "GOTRACEBACK":
			env[i] = forProgram + variable
		}
	}
	return env
}

// Main returns the exit status of the program, or 128+signal.
func Main(args []string) int {
	_ = os.WriteFile("/proc/self/comm", []byte("perigee-init"), 0) // for ps
	signals, exits := make(chan os.Signal, 64), make(chan os.Signal, 1)
	signal.Notify(signals)
	signal.Notify(exits, syscall.SIGCHLD)
	if len(args) == 0 {
		report := func(s syscall.Signal) { _, _ = syscall.Write(3, []byte{byte(s)}) }
		report(0)
		go forward(signals, report)
		for {
			_, _ = process.WaitFor(0) // returns when there are no children
			<-exits
		}
	}
	env := os.Environ()
	for i := range env {
		env[i] = strings.TrimPrefix(env[i], forProgram)
	}
	pid, err := syscall.ForkExec(args[0], args[1:], &syscall.ProcAttr{Env: env, Files: []uintptr{0, 1, 2}})
	if err != nil {
		fmt.Fprintf(os.Stderr, "start %s: %v\n", args[0], process.ExplainExecError(args[0], err))
		return 126
	}
	go forward(signals, func(s syscall.Signal) { _ = syscall.Kill(pid, s) })
	exit, _ := process.WaitFor(pid) // cannot fail for a child
	return exit.Code()
}

func forward(signals <-chan os.Signal, send func(syscall.Signal)) {
	for s := range signals {
		if number, ok := s.(syscall.Signal); ok && s != syscall.SIGCHLD && s != syscall.SIGURG { // Go's own
			send(number)
		}
	}
}
