// Probe prints what a process can observe in its container, one fact per line: a name, a tab and a value. Then it
// leaves traces for a later run to find, prints "ready", and waits for the stop signal. Run it only in its image.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

func main() {
	agentFiles := strings.Fields(string(must(os.ReadFile("/agent-files"))))
	child := startChild()
	reportProcess(child)
	reportDescriptors()
	reportLimits(child)
	reportSystemCalls()
	reportNetwork()
	reportMounts()
	paths := reportFiles()
	reportFileSystems()
	leaveTraces(paths, agentFiles)

	signals := make(chan os.Signal, 1)
	for _, s := range []unix.Signal{unix.SIGTERM, unix.SIGINT, unix.SIGQUIT, unix.SIGUSR1, unix.SIGWINCH, 37} {
		signal.Notify(signals, s)
		if os.Getenv("HANDLER") == "false" { // signal.Reset would leave the handler of Go's runtime
			var byDefault [4]uint64
			_, _, _ = unix.Syscall6(unix.SYS_RT_SIGACTION, uintptr(s), uintptr(unsafe.Pointer(&byDefault)), 0, 8, 0, 0)
		}
	}
	fmt.Println("ready")
	if os.Getenv("PARAM_EXIT") != "true" {
		report("stop signal", int((<-signals).(unix.Signal)))
		report("signals of the child", status(child)["ShdPnd"])
	}
}

// startChild starts a process whose signals stay visible: it blocks them, or stays a zombie after SIGTERM.
func startChild() (pid string) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var all, before unix.Sigset_t
	all.Val[0] = ^uint64(1 << (unix.SIGTERM - 1))
	check(unix.PthreadSigmask(unix.SIG_SETMASK, &all, &before))
	child := exec.Command("/bin/busybox", "sleep", "1000")
	check(child.Start())
	check(unix.PthreadSigmask(unix.SIG_SETMASK, &before, nil))
	report("blocked signals", before.Val[0])
	return strconv.Itoa(child.Process.Pid)
}

func report(name string, values ...any) { fmt.Print(name, "\t", fmt.Sprintln(values...)) }

// read returns the content of a file, or else the reason why it can't be read.
func read(path string) string {
	content, err := os.ReadFile(path)
	if err != nil {
		return errors.Unwrap(err).Error()
	}
	return strings.TrimSpace(string(content))
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
