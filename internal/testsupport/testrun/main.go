// Testrun runs the stages of a tier, and reports on them. It decides what is downloaded, which packages run, how they
// are compiled and how many run at a time. It never retries a test. scripts/test prepares its environment.
//
//	testrun [PACKAGE...] [GO TEST FLAG...]
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// logDir gets a file for each tier with the events of `go test -json`: the output and the duration of every test.
const logDir = "build/test"

// shardVariable names the only part of a tier to run, so that several machines can share the work.
const shardVariable = "PERIGEE_TEST_SHARD"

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
	patterns, flags := args, []string(nil)
	if i := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "-") }); i >= 0 {
		patterns, flags = args[:i], args[i:]
	}
	progress := &console{out: out}
	download := func() error { return runScript(progress, "scripts/download-modules") }
	if err := progress.showProgress("Download of Go modules", download, stillRunning); err != nil {
		return fmt.Errorf("download Go modules: %w", err)
	}
	packages, err := listPackages(patterns)
	if err != nil {
		return err
	}
	s := selection{tier: testtier.Current(), packages: packages, wholeTier: len(patterns) == 0,
		someTests: slices.ContainsFunc(flags, selectsTests.MatchString)}
	checks := s.checks()
	if shard := os.Getenv(shardVariable); shard != "" {
		checks = slices.DeleteFunc(checks, func(s *stage) bool { return s.shard != shard })
		if len(checks) == 0 {
			return fmt.Errorf("shard %q has no tests in tier %s: make test-integration has e2e, fault, race and plain",
				shard, s.tier)
		}
	}
	if err := os.MkdirAll(logDir, 0o755); err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(logDir, "events-"+s.tier.String()+".json"))
	if err != nil {
		return err
	}
	defer log.Close()
	return runStages(s.withSetup(checks), flags, progress, log)
}

// runStages runs stages one after the other. Only a failed setup ends the run early.
func runStages(stages []*stage, flags []string, out *console, log io.Writer) error {
	r := newReport(out, log, os.Getenv("CI") == "true")
	r.verbose = slices.Contains(flags, "-v")
	start := time.Now()
	for i, s := range stages {
		stageStart, earlierFailures := time.Now(), len(r.failures)
		status := r.status
		if s.script != nil {
			status = stillRunning
		}
		title := fmt.Sprintf("%d/%d %s", i+1, len(stages), s.title)
		err := out.showProgress(title, func() error { return s.run(flags, r) }, status)
		r.stages = append(r.stages, result{dir: s.title, seconds: time.Since(stageStart).Seconds()})
		for _, check := range skippedChecks(s) {
			r.endTest("skip", check)
		}
		if err != nil && len(r.failures) == earlierFailures {
			r.endTest("fail", result{dir: s.title, output: fmt.Sprintf("%v: see the output of stage %d\n", err, i+1)})
		}
		if err != nil && s.isSetup {
			break
		}
	}
	return r.summarize(time.Since(start))
}
