package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"
)

// allowedCauses are the only changes for which a test of a release may fail: see docs/compatibility.md.
var allowedCauses = []string{"text for people", "wrong result"}

// expectedFailure is an entry of compat/e2e/RELEASE.yaml.
type expectedFailure struct {
	Test   string // the package's directory and the test's name
	At     string // FILE:LINE in the trace of the failing assertion
	Error  string // a part of its message
	Cause  string // one of allowedCauses
	Reason string
	// Logs is set for a test that fails with Errorf, whose output looks like that of Logf. It has the FILE:LINE of each
	// Logf. All other messages must match At and Error of one of the test's entries.
	Logs []string
	// Endless replaces Test, At and Error for a test that would retry until its timeout. scripts/test-released skips it.
	Endless string
	// Intermittent is set for a test whose result depends on timing, such as one that polls for a short state.
	Intermittent bool
}

func readExpectedFailures(path string) ([]expectedFailure, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var list []expectedFailure
	if err := yaml.Unmarshal(text, &list); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for i, e := range list {
		namesFailure := e.Endless != "" || !slices.Contains([]string{e.Test, e.At, e.Error}, "")
		if !namesFailure || e.Reason == "" {
			return nil, fmt.Errorf("%s: entry %d needs test, at, error and reason", path, i+1)
		}
		if !slices.Contains(allowedCauses, e.Cause) {
			return nil, fmt.Errorf("%s: the cause of %s is %q, but must be one of %q: keep the old way working",
				path, e.Test, e.Cause, allowedCauses)
		}
	}
	return list, nil
}

func (e expectedFailure) matches(assertion string) bool {
	return strings.Contains(assertion, "/"+e.At+"\n") && strings.Contains(assertion, e.Error)
}

// testMessage matches the first line of a message of Logf or Errorf.
var testMessage = regexp.MustCompile(`(?m)^ +(\w+\.go:\d+): (.*)`)

// matchMessages reports whether each entry has a message in a test's output, and each message an entry.
func matchMessages(entries []expectedFailure, output string) bool {
	found := map[int]bool{}
	for _, m := range testMessage.FindAllStringSubmatch(output, -1) {
		at, message := m[1], m[2]
		matches := func(e expectedFailure) bool { return at == e.At && strings.Contains(message, e.Error) }
		if i := slices.IndexFunc(entries, matches); i >= 0 {
			found[i] = true
		} else if !slices.Contains(entries[0].Logs, at) {
			return false
		}
	}
	return len(found) == len(entries)
}

// failedAssertion matches a report of testify, whose further lines are indented with spaces and a tab.
var failedAssertion = regexp.MustCompile(`Error Trace:.*\n(?: +\t.*\n)*`)

// judgeRelease reports on the events of a release's tests, which ran with these flags. It returns errFailed unless
// the failures are exactly those in the file at path.
func judgeRelease(path string, flags []string, events io.Reader, out io.Writer) error {
	expected, err := readExpectedFailures(path)
	if err != nil {
		return err
	}
	start := time.Now()
	r := newReport(out, io.Discard, os.Getenv("CI") == "true")
	if err := r.read(events); err != nil {
		return err
	}
	expected = slices.DeleteFunc(expected, func(e expectedFailure) bool {
		if e.Endless != "" {
			fmt.Fprintf(out, "Not run, since it would fail at its timeout: %s (%s)\n", e.Endless, e.Cause)
		}
		return e.Endless != ""
	})
	ranAllTests := !slices.ContainsFunc(flags, selectsTests.MatchString)
	stale := r.staleEntries(expected, ranAllTests)
	r.excuse(expected)
	r.failures = append(r.failures, stale...)
	err = r.summarize(time.Since(start))
	if unfinished := r.unfinished(); len(unfinished) > 0 {
		return fmt.Errorf("these did not run to their end: %s", strings.Join(unfinished, ", "))
	}
	if errors.Is(err, errFailed) {
		fmt.Fprintf(out, "Keep the old way working. Only %q may be listed in %s.\n", allowedCauses, path)
	}
	return err
}

// unfinished returns the tests and packages that have started, but have no result, as after a crash or a timeout.
func (r *report) unfinished() (names []string) {
	for name, action := range r.lastActions {
		if !slices.Contains([]string{"pass", "fail", "skip"}, action) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// staleEntries returns a failure for each listed test that has passed, or that its package does not have.
func (r *report) staleEntries(expected []expectedFailure, ranAllTests bool) (stale []result) {
	for _, e := range expected {
		dir, test, _ := strings.Cut(e.Test, " ")
		parent, _, _ := strings.Cut(e.Test, "/")
		shouldHaveRun := ranAllTests && r.lastActions[dir] != "" && r.lastActions[parent] != "skip"
		if r.lastActions[e.Test] == "pass" && !e.Intermittent {
			stale = append(stale, result{dir: dir, test: test, output: "is listed, but passes: remove its entry\n"})
		} else if r.lastActions[e.Test] == "" && shouldHaveRun {
			stale = append(stale, result{dir: dir, test: test, output: "is listed, but has not run: check its name\n"})
		}
	}
	return stale
}

// excuse removes the expected failures, and the parents and packages that failed only because of other tests.
func (r *report) excuse(expected []expectedFailure) {
	var unexpected []result
	for _, f := range r.failures {
		entries := slices.DeleteFunc(slices.Clone(expected), func(e expectedFailure) bool { return e.Test != f.name() })
		if len(entries) > 0 && f.failedOnlyAt(entries) {
			r.excused++
			fmt.Fprintf(r.out, "Failed as listed: %s (%s)\n", f.name(), entries[0].Cause)
		} else if f.hasOwnFailure() || !slices.ContainsFunc(r.failures, f.contains) {
			unexpected = append(unexpected, f)
		}
	}
	r.failures = unexpected
}

// failedOnlyAt reports whether the test's failed assertions are those of the entries, in their order.
func (r result) failedOnlyAt(entries []expectedFailure) bool {
	if len(entries[0].Logs) > 0 {
		return matchMessages(entries, r.output) && !r.hasOwnFailure()
	}
	assertions := failedAssertion.FindAllString(r.output, -1)
	return slices.EqualFunc(entries, assertions, expectedFailure.matches) && !abnormalEnd.MatchString(r.output)
}

// abnormalEnd matches a crash of the test binary, and an error in the cleanup of TestMain.
var abnormalEnd = regexp.MustCompile(`(?m)^(panic|fatal error|e2e: clean up): `)

func (r result) hasOwnFailure() bool {
	return failedAssertion.MatchString(r.output) || abnormalEnd.MatchString(r.output)
}

// contains reports whether other is a test of this package, or a subtest of this test.
func (r result) contains(other result) bool {
	if r.test == "" {
		return other.dir == r.dir && other.test != ""
	}
	return strings.HasPrefix(other.name(), r.name()+"/")
}
