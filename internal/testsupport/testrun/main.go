// Testrun runs the tests of a tier with `go test`, and reports on them. It decides which packages run, how they are
// compiled and how many run at a time. scripts/test prepares its environment.
//
//	testrun [PACKAGE...] [GO TEST FLAG...]
//
// With -expect, it runs nothing, and compares the events on its standard input with a file of expected failures: see
// scripts/test-released.
//
//	testrun -expect FILE [GO TEST FLAG...]
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// eventLog gets the events of `go test -json`, which have the output and the duration of every test.
const eventLog = "build/test/events.json"

var selectsTests = regexp.MustCompile(`^--?(test\.)?(run|skip)\b`)

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		if !errors.Is(err, errFailed) { // already reported in the summary
			fmt.Fprintln(os.Stderr, "testrun:", err)
		}
		os.Exit(1)
	}
}

func run(args []string, out io.Writer) error {
	if len(args) >= 2 && args[0] == "-expect" {
		return judgeRelease(args[1], args[2:], os.Stdin, out)
	}
	patterns, flags := args, []string(nil)
	if i := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "-") }); i >= 0 {
		patterns, flags = args[:i], args[i:]
	}
	packages, err := listPackages(patterns)
	if err != nil {
		return err
	}
	groups := groupPackages(packages, testtier.Current())
	if testtier.Current() == testtier.Test && !slices.ContainsFunc(flags, selectsTests.MatchString) {
		groups = separateBulkTests(groups)
	}
	if shard := os.Getenv(shardVariable); shard != "" {
		groups = slices.DeleteFunc(groups, func(g *group) bool { return g.name != shard })
		if len(groups) == 0 {
			return fmt.Errorf("shard %q has no tests: choose e2e, fault, race or plain", shard)
		}
	}
	for _, g := range groups {
		if err := g.compile(); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(filepath.Dir(eventLog), 0o755); err != nil {
		return err
	}
	log, err := os.Create(eventLog)
	if err != nil {
		return err
	}
	defer log.Close()

	r := newReport(out, log, os.Getenv("CI") == "true")
	if len(patterns) == 0 && testtier.Current() > testtier.Check {
		for _, check := range skippedChecks() {
			r.endTest("skip", check)
		}
	}
	start := time.Now()
	errs := make([]error, len(groups))
	var running sync.WaitGroup
	for i, g := range groups {
		if g.nice {
			running.Go(func() { errs[i] = g.test(flags, r) })
		}
	}
	// Each of the others can use a processor. More at a time only starve each other, and poll for longer.
	turns := make(chan struct{}, runtime.GOMAXPROCS(0))
	for i, g := range groups {
		if !g.nice && !g.online {
			turns <- struct{}{}
			running.Go(func() { errs[i] = g.test(flags, r); <-turns })
		}
	}
	running.Wait()
	for i, g := range groups {
		if g.online {
			errs[i] = g.test(flags, r)
		}
	}
	if err := r.summarize(time.Since(start)); err != nil {
		return err
	}
	return errors.Join(errs...)
}
