package main

import (
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

const (
	smoke       = "e2e/smoke" // has the end-to-end tests of the tier Test
	conformance = "devcluster/conformance"
	guarantees  = "scheduler/sim/guarantees" // would take an hour with the race detector, and tests no concurrent code
)

var (
	// alwaysRace packages get the race detector in the tier Test. The tier Integration adds all that use goroutines.
	alwaysRace = []string{"scheduler/engine", "scheduler/mesos", "scheduler/store/journal/file",
		"scheduler/events/webhook"}

	// startServers are the packages whose tests nearly all start ZooKeeper, a cluster, a scheduler or an executor. The
	// tier Check omits them. Other packages skip single tests, see testtier.Require.
	startServers = []string{"devcluster", "executor", "scheduler/daemon", "scheduler/store/journal/zk",
		"scheduler/store/lease/zk"}

	// completeInTest packages can see the tier, but have nothing for the tier Integration, which therefore omits them.
	// The report checks this: see dropsOutOfCI.
	completeInTest = []string{smoke, "scheduler/core", "scheduler/engine", "scheduler/events/webhook"}

	// sequential packages only look concurrent: their tests spread independent work over processors, watch other
	// processes, or are benchmarks.
	sequential = []string{".", "e2e/scale", "e2e/short", "scheduler/sim"}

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
)

func bulkPattern() string { return "^(" + strings.Join(slices.Sorted(maps.Values(bulk)), "|") + ")$" }

// selection is what the user wants to run.
type selection struct {
	tier      testtier.Tier
	packages  []testPackage
	wholeTier bool // no packages were named
	someTests bool // with -run or -skip
}

// checks returns the stages that test and lint, in the order in which they run. The quickest results come first.
func (s selection) checks() []*stage {
	stages := s.tests()
	if !s.wholeTier || s.someTests {
		return stages
	}
	if s.tier != testtier.Integration { // which adds to the tier Test
		stages = append(stages, &stage{title: "Lint of Go", shard: "plain", script: []string{"scripts/lint", "go"}})
	}
	if s.tier >= testtier.Integration {
		stages = append(stages, &stage{title: "Lint of JavaScript, Python and workflows", shard: "plain",
			script: []string{"scripts/lint", "others"}, programs: []string{"tsc", "actionlint", "ruff", "mypy"}})
	}
	return stages
}

// tests returns the stages that run tests. No test is in two of them.
func (s selection) tests() []*stage {
	var (
		unit      = &stage{title: "Unit tests and simulation", shard: "plain"}
		bulkOnly  = &stage{title: "Bulk tests", shard: "plain", filter: []string{"-run", bulkPattern()}}
		race      = &stage{title: "Race detector", shard: "race", race: true}
		servers   = &stage{title: "Executor, scheduler and ZooKeeper", shard: "plain"}
		endToEnd  = &stage{title: "End-to-end tests", shard: "e2e", testsPerCPU: 2} // they mostly wait
		faults    = &stage{title: "Faults", shard: "fault", testsPerCPU: 1}
		mesos     = &stage{title: "Conformance to Mesos", shard: "fault", testsPerCPU: 2}
		packaging = &stage{title: "Packages", shard: "packaging", testsPerCPU: 1, online: true}
	)
	separatesBulk := s.tier != testtier.All && !s.someTests
	if separatesBulk {
		// All packages skip the same names: see TestBulk_NamesOnlyItsOwnTests.
		race.filter = []string{"-skip", bulkPattern()}
	}
	for _, p := range s.packages {
		if s.wholeTier && !s.includes(p) {
			continue
		}
		switch {
		case p.dir == "packaging":
			packaging.add(p)
		case p.dir == conformance:
			mesos.add(p)
		case p.dir == "e2e/fault":
			faults.add(p)
		case p.endToEnd:
			endToEnd.add(p)
		case hasRaceDetector(p, s.tier):
			race.add(p)
			if separatesBulk && bulk[p.dir] != "" {
				bulkOnly.add(p)
			}
		case slices.Contains(startServers, p.dir):
			servers.add(p)
		default:
			unit.add(p)
		}
	}
	// These take long, so the largest packages start first: none of them should run alone at the end.
	slices.Reverse(servers.dirs)
	slices.Reverse(endToEnd.dirs)
	slices.Reverse(race.dirs)
	stages := []*stage{unit, bulkOnly, servers, endToEnd, race, mesos, faults, packaging}
	return slices.DeleteFunc(stages, func(s *stage) bool { return len(s.dirs) == 0 })
}

// includes reports whether a run of the whole tier includes a package. The tier Integration runs after the tier Test,
// and omits the packages that it would only repeat.
func (s selection) includes(p testPackage) bool {
	first := firstTier(p)
	if s.tier != testtier.Integration || first > testtier.Test {
		return first <= s.tier
	}
	if slices.Contains(completeInTest, p.dir) {
		return false
	}
	addsRaceDetector := hasRaceDetector(p, testtier.Integration) && !hasRaceDetector(p, testtier.Test)
	return addsRaceDetector || p.dependsOnTier
}

// firstTier returns the lowest tier that runs a package.
func firstTier(p testPackage) testtier.Tier {
	switch {
	case p.dir == "packaging":
		return testtier.All
	case p.dir == smoke, slices.Contains(startServers, p.dir):
		return testtier.Test
	case p.endToEnd, p.dir == conformance:
		return testtier.Integration
	}
	return testtier.Check
}

func hasRaceDetector(p testPackage, tier testtier.Tier) bool {
	if strings.HasPrefix(p.dir, guarantees) {
		return false
	}
	switch tier {
	case testtier.Check:
		return false
	case testtier.Test:
		return slices.Contains(alwaysRace, p.dir)
	case testtier.Integration:
		return p.concurrent && !slices.Contains(sequential, p.dir)
	default:
		return true
	}
}

// withSetup returns the stages with those that download and build what they need.
func (s selection) withSetup(checks []*stage) (stages []*stage) {
	if wanted := s.downloads(); len(wanted) > 0 {
		stages = append(stages, setup("Download of servers", append([]string{"scripts/deps"}, wanted...)...))
	}
	hasPrograms := false
	for _, check := range checks {
		if !hasPrograms && (check.isEndToEnd() || slices.Contains(check.dirs, "./executor")) {
			stages = append(stages, setup("Build of the programs", "scripts/build-test-programs"))
			hasPrograms = true
		}
		check.prebuilt = hasPrograms
		if slices.Contains(check.dirs, "./e2e/routing") { // it takes too long for a test with a timeout
			stages = append(stages,
				setup("Build of Envoy's validator", "env", "-C", "e2e/envoy", "../../scripts/compile", "."))
		}
		stages = append(stages, check)
	}
	return stages
}

// downloads returns the arguments of scripts/deps: the tier, or those of the named packages that list their servers.
func (s selection) downloads() (wanted []string) {
	if s.tier == testtier.Check {
		return nil
	}
	if s.wholeTier {
		return []string{s.tier.String()}
	}
	for _, p := range s.packages {
		if p.endToEnd {
			wanted = append(wanted, p.dir)
		}
	}
	return wanted
}

func setup(title string, script ...string) *stage {
	return &stage{title: title, script: script, isSetup: true}
}
