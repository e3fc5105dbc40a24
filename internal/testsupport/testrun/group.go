package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

var (
	// endToEnd packages watch other processes, in which the race detector finds nothing.
	endToEnd = []string{"e2e", "e2e/fault", "e2e/python", "e2e/short", "devcluster/conformance"}

	// servers are the packages whose tests nearly all start a cluster, a scheduler or an executor. The tier Check omits
	// them. Other packages skip single tests, see testtier.Require.
	servers = slices.Concat(endToEnd, []string{"scheduler/daemon", "devcluster", "executor"})

	// sequential packages only look concurrent: their tests spread independent work over processors.
	sequential = []string{".", "scheduler/sim"}

	// bulk tests push large inputs through code that smaller tests also run. The race detector makes them ten times as
	// slow, so only the tier All uses it for them.
	bulk = map[string]string{
		"cli":              "TestMessagesAreShort|TestDocumentedCommands|TestHelp_.*",
		"ui":               "TestCosts_AreBoundedByTheSizeOfTheRequest|TestEdit_AcceptsUnchangedJobs",
		"scheduler/engine": "TestReply_MayExceedAnEntry|TestTooBig_LargestValidRecordsFit",
		"scheduler/daemon": "TestSingularity_KnowsTheLastThousandDeploys|TestIsolationBenchmark_.*",
		"scheduler/httpapi": "TestRuns_PagesOfLargeRunsEndEarly|TestLimit_MemoryIsBounded|" +
			"TestAdmission_ImageSettingsThatExceedARecord",
		"scheduler/events/webhook": "TestBacklog_ADeadConsumerIsBounded",
	}

	// slowest packages start first, so that none of them runs alone at the end.
	slowest = []string{"e2e", "e2e/fault", "scheduler/daemon", "scheduler/httpapi", "devcluster/conformance",
		"executor", "scheduler/store/history",
		"devcluster", "scheduler/store/journal/zk", "scheduler/store/journal/file", "scheduler/store/zookeeper",
		"scheduler/verify/signature", "ui", "scheduler/sim", "scheduler/core"}
)

// shardVariable names the only group to run.
const shardVariable = "PERIGEE_TEST_SHARD"

// group is one invocation of `go test`. Groups run concurrently: those that compute use the time in which others wait.
type group struct {
	name     string
	dirs     []string
	filter   []string // flags that select tests
	race     bool
	parallel int  // packages at a time
	nice     bool // yields the processors to the tests of other groups, which have timeouts
	programs bool // tests the programs, which get the runtime settings of production
	online   bool // needs the machine's network, and runs after the other groups
}

// groupPackages returns the groups that run a tier. No package is in two of them.
func groupPackages(packages []testPackage, tier testtier.Tier) []*group {
	cpus := runtime.GOMAXPROCS(0)
	var (
		fault     = &group{name: "fault", parallel: 1, programs: true}
		e2e       = &group{name: "e2e", parallel: 1, programs: true}
		race      = &group{name: "race", parallel: cpus + 1, race: true}
		plain     = &group{name: "plain", parallel: cpus, nice: true}
		packaging = &group{name: "packaging", parallel: 1, programs: true, online: true}
	)
	if tier == testtier.Check {
		plain = &group{name: "plain", parallel: 2 * cpus}
	}
	rank := func(p testPackage) int { return slices.Index(append(slices.Clone(slowest), p.dir), p.dir) }
	packages = slices.Clone(packages)
	slices.SortStableFunc(packages, func(a, b testPackage) int { return cmp.Compare(rank(a), rank(b)) })
	for _, p := range packages {
		g := plain
		switch {
		case p.dir == "packaging" && tier != testtier.All, slices.Contains(servers, p.dir) && tier == testtier.Check:
			continue
		case tier == testtier.Check:
		case p.dir == "packaging":
			g = packaging
		case p.dir == "e2e":
			g = e2e
		case slices.Contains(endToEnd, p.dir):
			g = fault
		case tier == testtier.All, p.concurrent && !slices.Contains(sequential, p.dir):
			g = race
		}
		g.dirs = append(g.dirs, "./"+p.dir)
	}
	groups := []*group{e2e, fault, race, plain, packaging}
	return slices.DeleteFunc(groups, func(g *group) bool { return len(g.dirs) == 0 })
}

// separateBulkTests moves the bulk tests out of the group with the race detector. All packages of that group skip the
// same names, so it is an error if a package that is not listed has such a test: see TestBulk_NamesOnlyItsOwnTests.
func separateBulkTests(groups []*group) []*group {
	for _, g := range groups {
		dirs := slices.DeleteFunc(slices.Clone(g.dirs), func(dir string) bool { return bulk[path.Clean(dir)] == "" })
		if g.race && len(dirs) > 0 {
			g.filter = []string{"-skip", bulkPattern()}
			return append(groups,
				&group{name: "plain", dirs: dirs, filter: []string{"-run", bulkPattern()}, parallel: 1})
		}
	}
	return groups
}

func bulkPattern() string { return "^(" + strings.Join(slices.Sorted(maps.Values(bulk)), "|") + ")$" }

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

// command returns a go command that compiles the group's packages in one of two ways: like the programs, or with the
// race detector.
func (g *group) command(verb string, args ...string) *exec.Cmd {
	build, cgo := []string{verb, "-trimpath"}, "CGO_ENABLED=0"
	if g.race && hasCCompiler() {
		// SQLite is C that was translated to Go: the race detector finds none of our races in it, and makes it five
		// times as slow. Only this package: others hold copies of generic code, which would go unwatched everywhere.
		build, cgo = append(build, "-race", "-gcflags=modernc.org/sqlite/lib=-race=false"), "CGO_ENABLED=1"
	}
	cmd := goCommand(slices.Concat(build, args)...)
	cmd.Env = append(os.Environ(), cgo, shardVariable+"=")
	return cmd
}

// compile fills the build cache, so that tests with timeouts do not compete with the compiler.
func (g *group) compile() error {
	if err := g.command("list", append([]string{"-export", "-test"}, g.dirs...)...).Run(); err != nil {
		return fmt.Errorf("compile tests: %w", err)
	}
	return nil
}

// test runs the group's tests. flags come last, so they override the defaults.
func (g *group) test(flags []string, r *report) error {
	args := []string{"-json", "-vet=off", "-timeout=30m", "-p", strconv.Itoa(g.parallel)} // scripts/lint runs vet
	if g.race {
		// The race detector crashes if two processors run timers of one synctest bubble: go.dev/issue/78156. It finds
		// races by missing synchronization, so it does not need several.
		args = append(args, "-cpu=1", "-parallel", strconv.Itoa(runtime.GOMAXPROCS(0)))
	}
	root, err := os.Getwd()
	if err != nil {
		return err
	}
	args = append(args, "-toolexec", `"`+root+`/scripts/cache-links" "`+root+`/build/test/linked"`)
	if !g.online {
		wrapper := `"` + root + `/scripts/test-exec"`
		if g.nice {
			wrapper = "nice " + wrapper
		}
		args = append(args, "-exec", wrapper)
	}
	cmd := g.command("test", slices.Concat(args, g.filter, g.dirs, flags)...)
	if !g.programs {
		cmd.Env = append(cmd.Env, "GOGC=400") // trades memory for CPU time, also in the linker
	}
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	if err := errors.Join(r.read(events), cmd.Wait()); err != nil {
		return fmt.Errorf("go test %v: %w", g.dirs, err)
	}
	return nil
}
