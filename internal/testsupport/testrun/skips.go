package main

import (
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// allowedSkip lets the tests of a package skip in CI with a certain message. Without dir, it applies to all packages.
type allowedSkip struct {
	dir, message, reason string
}

// allowedSkips is short on purpose: a test that skips in CI protects nothing.
var allowedSkips = []allowedSkip{
	{"", "needs real Mesos", "`make test-mesos` runs these, and neither Debian nor CI has a Mesos"},
	{"devcluster/conformance", "needs the memory controller of cgroups v1", "its transcript is of that version"},
	{"e2e/containers", "a privileged container needs all capabilities",
		"some virtual machines withhold one even from root"},
	{"migrate/aurora", "install pystachio", "neither Debian nor conda-forge packages pystachio"},
	{"scheduler/store/history", "is a process of another test",
		"it is the child process of TestSchedulerKilledWhileItWrites"},
	{"scheduler/store/journal/file", "this storage offers no way to",
		"the conformance suite also shares a journal, and files have one user"},
	{"scheduler/store/journal/memory", "this storage offers no way to",
		"the conformance suite also kills and restores, and memory does not last"},
	{"scheduler/sim", "or make sim", "`make test-all` runs the long simulations through `make sim`"},
}

func isAllowed(skipped result) bool {
	return slices.ContainsFunc(allowedSkips, func(allowed allowedSkip) bool {
		return (allowed.dir == "" || allowed.dir == skipped.dir) && strings.Contains(skipped.output, allowed.message)
	})
}

// dropsOutOfCI reports whether a test is left to the tier Integration, although that omits its package.
func dropsOutOfCI(skipped result) bool {
	isForIntegration := strings.Contains(skipped.output, testtier.Variable+"="+testtier.Integration.String())
	return isForIntegration && slices.Contains(completeInTest, skipped.dir)
}

// skippedChecks returns the checks of a stage, other than tests, that this machine cannot run.
func skippedChecks(s *stage) (skipped []result) {
	if s.race && !hasCCompiler() {
		skipped = append(skipped, result{dir: "the race detector", output: "gcc " + testenv.ErrMissing.Error()})
	}
	for _, linter := range s.programs {
		if _, err := testenv.LookPath(linter); err != nil {
			skipped = append(skipped, result{dir: "scripts/lint", output: err.Error()})
		}
	}
	return skipped
}

// logLine matches a test's message after its position.
var logLine = regexp.MustCompile(`(?m)^\s+\S+\.go:\d+: (.*)$`)

// skipReason returns the last message of a skipped test.
func (r result) skipReason() string {
	if messages := logLine.FindAllStringSubmatch(r.output, -1); messages != nil {
		return messages[len(messages)-1][1]
	}
	return strings.TrimSpace(r.output)
}

// printSkips prints a line for each reason, and the command that runs the skipped tests.
func printSkips(out io.Writer, skips []result, m machine) {
	if len(skips) == 0 {
		return
	}
	names := map[string][]string{}
	for _, s := range skips {
		names[s.skipReason()] = append(names[s.skipReason()], s.name())
	}
	fmt.Fprintln(out, "\nSkipped on this machine (CI fails on these):")
	for _, reason := range slices.Sorted(maps.Keys(names)) {
		tests := slices.Min(names[reason])
		if n := len(names[reason]); n > 1 {
			tests += fmt.Sprintf(" and %d more", n-1)
		}
		fmt.Fprintf(out, "  %s: %s\n", reason, tests)
	}
	fmt.Fprintf(out, "To run them:\n  %s\n", m.fullRun(testtier.Current()))
}

// machine has the properties that decide which tests can run.
type machine struct {
	root, mounts, apt, micromamba bool
}

func thisMachine() machine {
	has := func(program string) bool {
		_, err := exec.LookPath(program)
		return err == nil
	}
	return machine{os.Geteuid() == 0, testenv.CheckMounts() == nil, has("apt-get"), has("micromamba")}
}

// fullRun returns a shell command that runs the tests of a tier without skips.
func (m machine) fullRun(tier testtier.Tier) string {
	command, setup := "make test", ""
	needsRootAndConda := tier >= testtier.Integration
	if needsRootAndConda {
		// The installer in micromamba's manual. Without a terminal it asks nothing, and installs in ~/.local/bin.
		setup = `curl -fsSL https://micro.mamba.pm/install.sh | INIT_YES=no CONDA_FORGE_YES=no bash && ` +
			`export PATH="$PATH:$HOME/.local/bin" && `
		command += "-" + tier.String()
	}
	isConfined := m.root && !m.mounts
	if !m.apt || needsRootAndConda && isConfined {
		return `docker run --rm --init --privileged -v /tmp -v "$PWD:/src" -w /src golang:1.27-bookworm ` +
			`bash -c '` + setup + command + `'`
	}
	if !needsRootAndConda {
		return "sudo apt-get install python3 gcc libc6-dev git openssh-client bzip2 xz-utils && " + command
	}
	if !m.root {
		command = `sudo env PATH="$PATH" ` + command
	}
	if !m.micromamba {
		command = setup + command
	}
	return command
}
