// Hunt runs seeds of package hunt. It is a program because only programs, not tests, can read their own coverage
// counters. `make hunt` builds it with those, and runs it.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"

	"github.com/perigee-sched/perigee/scheduler/sim/hunt"
)

func main() {
	var o hunt.Options
	flag.Uint64Var(&o.First, "first", 1, "the first seed")
	flag.Uint64Var(&o.Seeds, "seeds", 300, "how many seeds to run")
	trace := flag.Bool("trace", false, "print each request before it is sent")
	flag.Parse()
	if *trace {
		o.Trace = os.Stdout
	}
	report, err := hunt.Run(o)
	fmt.Println(report)
	if report.Peak.Blocks == 0 {
		err = errors.Join(err, errors.New("no basic blocks were counted: run this program with make hunt"))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
