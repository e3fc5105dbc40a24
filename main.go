// Command perigee runs services, cron jobs and batch jobs on Apache Mesos. On Linux, it contains the scheduler,
// a development cluster, and the command line for both. On other systems, it is the command line alone.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/cli"
	_ "github.com/perigee-sched/perigee/internal/startheap"
)

func main() {
	if code, ok := asOther(); ok {
		os.Exit(code)
	}
	os.Exit(run())
}

func run() int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	// A second Ctrl-C exits immediately. Ignore one that arrives within a second of the first, since programs
	// that run others forward the signal to all of them.
	defer context.AfterFunc(ctx, func() { time.AfterFunc(time.Second, stop) })()
	return cli.Run(ctx, os.Args[1:], cli.Standard(), extraCommands()...)
}
