package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

const (
	maxSlowest    = 8   // length of the list of slowest packages
	maxCauseLines = 8   // of each failure in the summary
	maxCauseWidth = 300 // characters in each of those lines
)

var errFailed = errors.New("tests failed")

// event is a line of `go test -json`; see `go doc cmd/test2json`.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // seconds
}

// result is the outcome of a test, or of a package if test is "".
type result struct {
	dir, test, output string
	seconds           float64
}

func (r result) name() string { return strings.TrimSpace(r.dir + " " + r.test) }

// cause returns the lines of the first failed assertion, or else the first lines of the output. The summary repeats
// them, because CI services show only the end of a long log.
func (r result) cause() (lines []string) {
	start := max(0, strings.Index(r.output, "Error Trace:"))
	for line := range strings.Lines(r.output[start:]) {
		if len(lines) == maxCauseLines || strings.HasPrefix(strings.TrimSpace(line), "--- ") {
			break
		}
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return lines
}

// outputWithCause returns the output. If logs follow the cause, it repeats the cause above the line "--- FAIL", whose
// surroundings CI services quote.
func (r result) outputWithCause() string {
	start, end := strings.Index(r.output, "Error Trace:"), strings.LastIndex(r.output, "--- FAIL")
	if start < 0 || end < start || strings.Count(r.output[start:end], "\n") <= maxCauseLines {
		return r.output
	}
	return r.output[:end] + "\n" + strings.Join(r.cause(), "\n") + "\n" + r.output[end:]
}

// report collects the events of `go test` commands. It prints a line for each package as it ends.
type report struct {
	out, log io.Writer
	strict   bool // unexpected skips fail the run
	verbose  bool // the output of each test is printed when it ends

	mu                        sync.Mutex
	outputs                   map[string]map[string][]string // of running tests, by package and test
	lastActions               map[string]string              // such as run or pass, by result.name
	passed, skipped, excluded int
	stages, packages          []result
	failures, unexpectedSkips []result
}

func newReport(out, log io.Writer, strict bool) *report {
	return &report{out: out, log: log, strict: strict, outputs: map[string]map[string][]string{},
		lastActions: map[string]string{}}
}

// read consumes the output of one `go test -json`.
func (r *report) read(events io.Reader) error {
	var logErr error
	for reader := bufio.NewReader(events); ; {
		line, err := reader.ReadBytes('\n')
		r.mu.Lock()
		var e event
		if json.Unmarshal(line, &e) != nil {
			e = event{Action: "build-output", Output: string(line)}
		} else if logErr == nil {
			_, logErr = r.log.Write(line)
		}
		r.add(e)
		r.mu.Unlock()
		if errors.Is(err, io.EOF) {
			return logErr
		} else if err != nil {
			return err
		}
	}
}

func (r *report) add(e event) {
	if r.outputs[e.Package] == nil {
		r.outputs[e.Package] = map[string][]string{}
	}
	running := r.outputs[e.Package]
	name := result{dir: relative(e.Package), test: e.Test}.name()
	switch e.Action {
	case "start", "run", "pause", "cont":
		r.lastActions[name] = e.Action
	case "build-output":
		fmt.Fprint(r.out, e.Output)
	case "output":
		if e.Test == "" && (strings.HasPrefix(e.Output, "ok  \t") || strings.HasPrefix(e.Output, "FAIL\t")) {
			fmt.Fprint(r.out, e.Output)
		} else if !strings.HasPrefix(e.Output, "=== ") {
			running[e.Test] = append(running[e.Test], e.Output)
		}
	case "pass", "fail", "skip":
		r.lastActions[name] = e.Action
		ended := result{relative(e.Package), e.Test, strings.Join(running[e.Test], ""), e.Elapsed}
		delete(running, e.Test)
		if e.Test != "" {
			if r.verbose {
				fmt.Fprint(r.out, ended.output)
			}
			r.endTest(e.Action, ended)
			return
		}
		r.packages = append(r.packages, ended)
		if e.Action == "fail" {
			// After a timeout or a crash, the cause is in the output of a test that never ended.
			for _, test := range slices.Sorted(maps.Keys(running)) {
				ended.output += strings.Join(running[test], "")
			}
			r.failures = append(r.failures, ended)
		}
	}
}

func (r *report) endTest(action string, test result) {
	switch {
	case action == "pass":
		r.passed++
	case action == "fail":
		r.failures = append(r.failures, test)
	case strings.Contains(test.output, testtier.ErrExcluded.Error()) && !dropsOutOfCI(test):
		r.excluded++
	default:
		r.skipped++
		if !isAllowed(test) {
			r.unexpectedSkips = append(r.unexpectedSkips, test)
		}
	}
}

// status says how far the tests have come, and names one that is running.
func (r *report) status() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var running []string
	for name, action := range r.lastActions {
		if action == "run" || action == "cont" {
			running = append(running, name)
		}
	}
	counts := fmt.Sprintf("%d passed, %d failed", r.passed, len(r.failedTests()))
	if len(running) == 0 {
		return counts + "; compiling"
	}
	return counts + "; running " + slices.Max(running) // a subtest sorts after its parent
}

// summarize prints the end of the report. It returns errFailed if the run has failed.
func (r *report) summarize(elapsed time.Duration) error {
	for _, f := range r.failures {
		fmt.Fprintf(r.out, "\n=== Output of %s\n%s", f.name(), f.outputWithCause())
	}
	if len(r.stages) > 0 {
		fmt.Fprintln(r.out, "\nStages:")
	}
	for _, s := range r.stages {
		fmt.Fprintf(r.out, "%7.1fs  %s\n", s.seconds, s.dir)
	}
	slices.SortStableFunc(r.packages, func(a, b result) int { return cmp.Compare(b.seconds, a.seconds) })
	fmt.Fprintln(r.out, "\nSlowest packages:")
	for _, p := range r.packages[:min(maxSlowest, len(r.packages))] {
		fmt.Fprintf(r.out, "%7.1fs  %s\n", p.seconds, p.dir)
	}
	printSkips(r.out, r.unexpectedSkips, thisMachine())
	failed, skipped := r.failedTests(), r.skipped
	if r.strict {
		failed, skipped = append(failed, r.unexpectedSkips...), skipped-len(r.unexpectedSkips)
	}
	if len(failed) > 0 {
		fmt.Fprintln(r.out, "\nFailed:")
		for _, f := range failed {
			fmt.Fprintln(r.out, " ", f.name())
			for _, line := range f.cause() {
				fmt.Fprintf(r.out, "      %.*s\n", maxCauseWidth, line)
			}
		}
	}
	fmt.Fprintf(r.out, "\n%d passed, ", r.passed)
	fmt.Fprintf(r.out, "%d failed, %d skipped, %d left to a higher tier, in %v\n",
		len(failed), skipped, r.excluded, elapsed.Round(time.Second))
	if len(failed) > 0 {
		return errFailed
	}
	if r.passed == 0 {
		return errors.New("no test has run: check the packages, the flags and the tier")
	}
	return nil
}

// failedTests returns the tests that failed, and the packages that failed without one.
func (r *report) failedTests() []result {
	return slices.DeleteFunc(slices.Clone(r.failures), func(f result) bool {
		return f.test == "" && slices.ContainsFunc(r.failures, func(other result) bool {
			return other.dir == f.dir && other.test != ""
		})
	})
}
