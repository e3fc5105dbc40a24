package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// enterRepository changes to a new repository whose scripts for setup and lint only print their arguments.
// sources maps directories to their test code.
func enterRepository(t *testing.T, sources map[string]string) {
	t.Helper()
	scripts, err := filepath.Abs("../../../scripts")
	require.NoError(t, err)
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("scripts", 0o755))
	for _, name := range []string{"netns", "test-exec", "cache-links"} {
		require.FileExists(t, filepath.Join(scripts, name)) // so that go test runs these tests again when it changes
		require.NoError(t, os.Symlink(filepath.Join(scripts, name), "scripts/"+name))
	}
	for _, name := range []string{"download-modules", "deps", "build-test-programs", "lint"} {
		writeScript(t, name, `echo "$0" "$@"`)
	}
	t.Setenv(testtier.Variable, "check")
	t.Setenv("CI", "true")
	require.NoError(t, os.WriteFile("go.mod", []byte("module "+module+"\ngo 1.27\n"), 0o644))
	for dir, source := range sources {
		require.NoError(t, os.MkdirAll(dir, 0o755))
		require.NoError(t,
			os.WriteFile(filepath.Join(dir, "a_test.go"), []byte("package a\nimport \"testing\"\n"+source), 0o644))
		if strings.HasPrefix(dir, "e2e/") {
			require.NoError(t, os.WriteFile(filepath.Join(dir, testenv.ServersFile), nil, 0o644))
		}
	}
}

func writeScript(t *testing.T, name, command string) {
	t.Helper()
	require.NoError(t, os.WriteFile("scripts/"+name, []byte("#!/bin/sh\n"+command), 0o755))
}

func runTests(args ...string) (string, error) {
	var output strings.Builder
	err := run(args, &output)
	return output.String(), err
}

func TestRun_FailsUnexpectedSkipsInCI(t *testing.T) {
	enterRepository(t, map[string]string{
		"migrate/aurora": `func TestListed(t *testing.T) { t.Skip("install pystachio") }
			func TestOtherReason(t *testing.T) { t.Skip("no Python") }`,
		"api": fmt.Sprintf(`func TestPasses(t *testing.T) {}
			func TestOtherPackage(t *testing.T) { t.Run("Sub", func(t *testing.T) { t.Skip("install pystachio") }) }
			func TestHigherTier(t *testing.T) { t.Skip(%q) }`, testtier.ErrExcluded),
	})
	output, err := runTests()
	require.ErrorIs(t, err, errFailed)
	require.Contains(t, output, "  no Python: migrate/aurora TestOtherReason\nTo run them:\n")
	require.Contains(t, output, "  install pystachio: api TestOtherPackage/Sub\n")
	require.Contains(t, output, "\n2 passed, 2 failed, 1 skipped, 1 left to a higher tier")

	t.Setenv("CI", "")
	output, err = runTests()
	require.NoError(t, err)
	require.Contains(t, output, "  no Python: migrate/aurora TestOtherReason\nTo run them:\n")
	require.Contains(t, output, "\n2 passed, 0 failed, 3 skipped, 1 left to a higher tier")
}

func TestRun_ShowsTheOutputOfFailures(t *testing.T) {
	enterRepository(t, map[string]string{
		"fails": `func TestPasses(t *testing.T) { t.Log("noise") }
			func TestFails(t *testing.T) { t.Error("want 1, got 2") }`,
		"exits": `import "syscall"
			func TestExits(t *testing.T) { t.Log("last words"); syscall.Exit(3) }`,
	})
	output, err := runTests()
	require.ErrorIs(t, err, errFailed)
	require.Contains(t, output, "=== Output of fails TestFails\n    a_test.go:4: want 1, got 2\n")
	require.Contains(t, output, "last words")
	require.NotContains(t, output, "noise")
	require.Contains(t, output, "\n1 passed, 2 failed, 0 skipped")

	output, _ = runTests("./fails", "-v")
	require.Contains(t, output, "noise\n--- PASS: TestPasses")
}

func TestRun_EndsWithTheCauseOfEachFailure(t *testing.T) {
	enterRepository(t, map[string]string{"a": `import "strings"
		func TestPlain(t *testing.T) { t.Error("want 1, got 2") }
		func TestVerbose(t *testing.T) {
			t.Log(strings.Repeat("setup\n", 100))
			t.Error("\n\tError Trace:\ta_test.go:7\n\tError:\t" + strings.Repeat("x", 1000))
			t.Log(strings.Repeat("server log\n", 100))
		}`})
	output, err := runTests()
	require.ErrorIs(t, err, errFailed)
	_, summary, _ := strings.Cut(output, "\nFailed:\n")
	require.Contains(t, summary, "  a TestPlain\n      a_test.go:4: want 1, got 2\n  a TestVerbose\n"+
		"      Error Trace: a_test.go:7\n      Error: "+strings.Repeat("x", maxCauseWidth-len("Error: "))+"\n")
	require.Equal(t, maxCauseLines-2, strings.Count(summary, "server log"))
	require.Regexp(t, `\nError Trace: a_test.go:7\nError: x+\n(.*server log\n){6}--- FAIL: TestVerbose`, output)
}

func TestRun_FailsIfNoTestRuns(t *testing.T) {
	enterRepository(t, map[string]string{"a": `func TestPasses(t *testing.T) {}`})
	_, err := runTests("./a", "-run=TestTypo")
	require.ErrorContains(t, err, "no test has run")
}

func TestRun_CachesResultsUntilAnInputChanges(t *testing.T) {
	enterRepository(t, map[string]string{"a": `import "os"
		func TestReads(t *testing.T) { t.Log(os.Getenv("INPUT")) }`})
	for _, step := range []struct {
		input, flag string
		cached      bool
	}{{"1", "-v", false}, {"1", "-v", true}, {"1", "-count=1", false}, {"2", "-v", false}} {
		t.Setenv("INPUT", step.input)
		output, err := runTests(step.flag)
		require.NoError(t, err)
		require.Equal(t, step.cached, strings.Contains(output, "(cached)"), "%+v\n%s", step, output)
	}
}

func TestRun_IsolatesTheNetworkWhereItCan(t *testing.T) {
	_, noIP := testenv.LookPath("ip")
	excluded := cmp.Or(testtier.Excludes(testtier.Integration), noIP)
	const link = "/proc/self/ns/net"
	outer, err := os.Readlink(link)
	require.NoError(t, err)
	enterRepository(t, map[string]string{"a": fmt.Sprintf(`import "os"
		func TestIsolated(t *testing.T) { if inner, _ := os.Readlink(%q); inner == %q { t.Error("shared network") } }`, link, outer)})

	t.Run("Fallback", func(t *testing.T) {
		bin := t.TempDir()
		require.NoError(t, os.Symlink("/bin/false", filepath.Join(bin, "unshare")))
		t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
		output, _ := runTests("-count=1")
		require.Contains(t, output, "shared network")
	})
	t.Run("Allowed", func(t *testing.T) {
		if excluded != nil {
			t.Skip(excluded)
		}
		t.Setenv("PERIGEE_TEST_NETNS", "")
		if output, err := exec.Command("unshare", "--net", "--map-current-user", "true").CombinedOutput(); err != nil {
			t.Skipf("this machine allows no network namespaces: %s", output)
		}
		output, err := runTests("-count=1")
		require.NoError(t, err, output)
	})
}

func TestRun_ContinuesAfterAFailure_AndNeverRetries(t *testing.T) {
	enterRepository(t, map[string]string{
		"api": `import "os"
			func TestFailsOnce(t *testing.T) { if os.Mkdir("ran", 0o755) == nil { t.Fail() } }`,
		"e2e/smoke": `func TestPasses(t *testing.T) {}`,
	})
	t.Setenv(testtier.Variable, "test")
	output, err := runTests()
	require.ErrorIs(t, err, errFailed)
	require.Regexp(t, `(?s)==> 1/5 Download of servers\nscripts/deps test\n.*==> 2/5 Unit.*\nFAIL\t\S+/api.*`+
		`==> 4/5 End-to-end tests\nok .*==> 5/5 Lint of Go\nscripts/lint go\n.*\n1 passed, 1 failed`, output)
}

func TestRun_FailsIfAScriptFails(t *testing.T) {
	enterRepository(t, map[string]string{"a": `func TestPasses(t *testing.T) {}`})
	writeScript(t, "lint", "exit 1")
	output, err := runTests()
	require.ErrorIs(t, err, errFailed)
	require.Contains(t, output, "\nFailed:\n  Lint of Go\n      exit status 1: see the output of stage 2\n")

	t.Setenv(testtier.Variable, "test")
	writeScript(t, "deps", "exit 1")
	output, err = runTests()
	require.ErrorIs(t, err, errFailed)
	require.Contains(t, output, "\n0 passed, 1 failed")
}

func TestRun_DownloadsOnlyForTheNamedDirectory(t *testing.T) {
	const passes = `func TestPasses(t *testing.T) {}`
	enterRepository(t, map[string]string{"e2e/runs": passes, "e2e/browser": passes})
	t.Setenv(testtier.Variable, "integration")
	output, err := runTests("./e2e/runs")
	require.NoError(t, err, output)
	require.Contains(t, output, "\nscripts/deps e2e/runs\n")
	require.NotContains(t, output, "scripts/lint")
	require.Contains(t, output, "\n1 passed, 0 failed")
}

func TestRun_SmokeTestsCannotLeaveTheirTier(t *testing.T) {
	t.Setenv(testtier.Variable, "test")
	enterRepository(t, map[string]string{
		"e2e/smoke": fmt.Sprintf(`func TestA(t *testing.T) { t.Skip(%q) }`, testtier.Excludes(testtier.Integration)),
	})
	t.Setenv(testtier.Variable, "test")
	_, err := runTests()
	require.ErrorIs(t, err, errFailed)
}

func TestPrintSkips_NamesTheCommandThatRunsThem(t *testing.T) {
	t.Setenv(testtier.Variable, "integration")
	const output = "    a_test.go:3: starting\n    a_test.go:4: vault is not installed\n--- SKIP: TestA (0.00s)\n"
	skips := []result{{dir: "b", test: "TestB", output: output}, {dir: "a", test: "TestA", output: output}}
	for m, command := range map[machine]string{
		{apt: true, micromamba: true}:                `sudo env PATH="\$PATH" make test-integration`,
		{apt: true}:                                  `curl .*mamba.* && sudo .* make test-integration`,
		{root: true, mounts: true, apt: true}:        `curl .*mamba.* && make test-integration`,
		{root: true, apt: true, micromamba: true}:    `docker run .*--privileged .* make test-integration'`,
		{root: true, mounts: true, micromamba: true}: `docker run .*bookworm .* make test-integration'`,
	} {
		var summary strings.Builder
		printSkips(&summary, skips, m)
		require.Regexp(t, ":\n  vault is not installed: a TestA and 1 more\nTo run them:\n  "+command+"\n$",
			summary.String(), "%+v", m)
	}
	require.Regexp(t, `^sudo apt-get install python3 .* && make test$`, machine{apt: true}.fullRun(testtier.Test))
}

func TestRun_RunsOneShard(t *testing.T) {
	enterRepository(t, map[string]string{
		"e2e/runs": `func TestPasses(t *testing.T) {}`, "api": `func TestFails(t *testing.T) { t.Fail() }`,
	})
	t.Setenv(testtier.Variable, "test")
	t.Setenv(shardVariable, "e2e")
	output, err := runTests("./...")
	require.NoError(t, err, output)
	t.Setenv(shardVariable, "typo")
	_, err = runTests("./...")
	require.ErrorContains(t, err, `shard "typo" has no tests`)
}

func TestRun_LinksAgainOnlyAfterAChange(t *testing.T) {
	enterRepository(t, map[string]string{"a": `func TestA(t *testing.T) {}`})
	runAndStat := func(want error) os.FileInfo {
		output, err := runTests("-count=1")
		require.Equal(t, want, err, output)
		binaries, _ := filepath.Glob("build/test/linked/" + module + "/a.test/*")
		require.Len(t, binaries, 1)
		info, err := os.Stat(binaries[0])
		require.NoError(t, err)
		return info
	}
	require.Equal(t, runAndStat(nil).ModTime(), runAndStat(nil).ModTime())
	require.NoError(t, os.WriteFile("a/a.go", []byte("package a\nfunc init() { panic(1) }"), 0o644))
	runAndStat(errFailed)
}
