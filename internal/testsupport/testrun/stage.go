package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// stage is a step of a run: a script, or one invocation of `go test`. Stages run one after the other.
type stage struct {
	title string
	shard string // see shardVariable

	script   []string // with its arguments
	programs []string // that the script skips if they are missing
	isSetup  bool     // later stages need it

	dirs     []string
	filter   []string // flags that select tests
	race     bool
	prebuilt bool // scripts/build-test-programs has run
	online   bool // needs the machine's network

	testsPerCPU int // concurrent end-to-end tests; 0 for other stages
}

// isEndToEnd reports whether the stage tests the programs, which get the runtime settings of production.
func (s *stage) isEndToEnd() bool { return s.testsPerCPU > 0 }

func (s *stage) add(p testPackage) { s.dirs = append(s.dirs, "./"+p.dir) }

// parallelism returns the number of concurrent packages, and of concurrent tests in each.
func (s *stage) parallelism(cpus int) (packages, tests int) {
	if s.race { // each package gets one processor, and leaves it idle while its tests wait for servers
		return cpus + 1, cpus
	}
	if !s.isEndToEnd() {
		return cpus, cpus
	}
	packages = min(cpus, len(s.dirs))
	return packages, s.testsPerCPU * cpus / packages
}

// run runs the stage. flags go to `go test`.
func (s *stage) run(flags []string, r *report) error {
	if s.script != nil {
		return runScript(r.out, s.script...)
	}
	if s.isEndToEnd() {
		// Compile first: a concurrent build could make these tests time out.
		if err := s.command("list", append([]string{"-export", "-test"}, s.dirs...)...).Run(); err != nil {
			return fmt.Errorf("compile tests: %w", err)
		}
	}
	return s.test(flags, r)
}

func runScript(out io.Writer, script ...string) error {
	cmd := exec.Command(script[0], script[1:]...)
	cmd.Stdout, cmd.Stderr = out, out
	return cmd.Run()
}

// hasCCompiler reports whether a C program can be linked, which the race detector needs.
var hasCCompiler = sync.OnceValue(func() bool {
	cc := exec.Command("sh", "-c", "${CC:-gcc} -x c -o /dev/null -")
	cc.Stdin = strings.NewReader("#include <stdlib.h>\nint main() { return 0; }\n")
	return cc.Run() == nil
})

func goCommand(args ...string) *exec.Cmd {
	cmd := exec.Command(cmp.Or(os.Getenv("GO"), "go"), args...)
	cmd.Stderr = os.Stderr
	return cmd
}

// command returns a go command that compiles the stage's packages in one of two ways: like the programs, or with the
// race detector.
func (s *stage) command(verb string, args ...string) *exec.Cmd {
	build, cgo := []string{verb, "-trimpath"}, "CGO_ENABLED=0"
	if s.race && hasCCompiler() {
		// SQLite is C that was translated to Go: the race detector finds none of our races in it, and makes it five
		// times as slow. Only this package: others hold copies of generic code, which would go unwatched everywhere.
		// Debug information costs compile time, and stack traces do not need it.
		build = append(build, "-race", "-gcflags=all=-dwarf=false",
			"-gcflags=modernc.org/sqlite/lib=-dwarf=false -race=false")
		cgo = "CGO_ENABLED=1"
	}
	cmd := goCommand(slices.Concat(build, args)...)
	cmd.Env = append(os.Environ(), cgo, shardVariable+"=")
	return cmd
}

// test runs the stage's tests. flags come last, so they override the defaults.
func (s *stage) test(flags []string, r *report) error {
	packages, tests := s.parallelism(runtime.GOMAXPROCS(0))
	// scripts/lint runs vet.
	args := []string{"-json", "-vet=off", "-timeout=30m",
		"-p", strconv.Itoa(packages), "-parallel", strconv.Itoa(tests)}
	if s.race {
		// The race detector crashes if two processors run timers of one synctest bubble: go.dev/issue/78156. It finds
		// races by missing synchronization, so it does not need several.
		args = append(args, "-cpu=1")
	}
	root, err := os.Getwd()
	if err != nil {
		return err
	}
	args = append(args, "-toolexec", `"`+root+`/scripts/cache-links" "`+root+`/build/test/linked"`)
	if !s.online {
		args = append(args, "-exec", `"`+root+`/scripts/test-exec"`)
	}
	cmd := s.command("test", slices.Concat(args, s.filter, s.dirs, flags)...)
	if s.prebuilt { // see e2e/program
		cmd.Env = append(cmd.Env, "PERIGEE_TEST_PROGRAMS="+root+"/build/test/programs")
	}
	if !s.isEndToEnd() {
		cmd.Env = append(cmd.Env, "GOGC=400") // trades memory for CPU time, also in the compiler
	}
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	if err := errors.Join(r.read(events), cmd.Wait()); err != nil {
		return fmt.Errorf("go test: %w", err)
	}
	return nil
}
