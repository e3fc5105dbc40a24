package executor

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"syscall"

	"github.com/perigee-sched/perigee/executor/enter"
	"github.com/perigee-sched/perigee/executor/nested"
	"github.com/perigee-sched/perigee/executor/pid1"
	"github.com/perigee-sched/perigee/executor/process"
)

// Main runs the tasks that the Mesos agent in its environment launches, and returns the exit status.
func Main() int {
	debug.SetGCPercent(idleGCPercent)
	runtime.GOMAXPROCS(1)
	log.SetFlags(log.LstdFlags | log.Lmicroseconds | log.LUTC | log.Lmsgprefix)
	if enter.IsInvocation(os.Args[1:]) {
		return enter.Main(os.Args[1:])
	}
	if nested.IsInvocation(os.Args[1:]) {
		return nested.Main(os.Args[1:])
	}
	if len(os.Args) > 1 && os.Args[1] == pid1.Verb {
		return pid1.Main(os.Args[2:])
	}
	if len(os.Args) > 1 {
		fmt.Fprintln(os.Stderr, "perigee-executor takes no arguments: a Mesos agent starts it, "+
			"and configures it through environment variables")
		return 2
	}
	if err := runTask(); err != nil {
		log.Print(err)
		return 1
	}
	return 0
}

func runTask() error {
	if process.InDocker(os.Getenv) {
		if err := dropImageSettings(); err != nil {
			return err
		}
	}
	config, err := ReadConfig(os.Getenv, os.Environ())
	if err != nil {
		return err
	}
	if config.InDocker {
		config.startInDocker()
		if err := config.enableRecovery(); err != nil {
			return err
		}
	}
	if err := config.SetProxies(); err != nil {
		return err
	}
	// Hide the token from later readers of this process's environment.
	if err := os.Unsetenv("MESOS_EXECUTOR_AUTHENTICATION_TOKEN"); err != nil {
		return err
	}
	// The reader of stderr may disappear. Catch SIGPIPE instead of ignoring it, because tasks would
	// inherit an ignored signal.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	ctx, stop := signal.NotifyContext(context.Background(), process.TerminationSignals...)
	defer stop()
	return Run(ctx, config)
}
