package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

func wholeTier(tier testtier.Tier, packages []testPackage) selection {
	return selection{tier: tier, packages: packages, wholeTier: true}
}

func TestChecks_OfEachTier(t *testing.T) {
	packages := []testPackage{
		{dir: "api"},
		{dir: "cli", concurrent: true},
		{dir: "e2e/fault", endToEnd: true},
		{dir: "e2e/runs", endToEnd: true},
		{dir: "e2e/smoke", endToEnd: true, dependsOnTier: true},
		{dir: "executor", concurrent: true},
		{dir: "packaging"},
		{dir: "scheduler/mesos", concurrent: true},
		{dir: "scheduler/sim", concurrent: true, dependsOnTier: true},
	}
	for tier, want := range map[testtier.Tier][]string{
		testtier.Check: {"Unit tests and simulation [./api ./cli ./scheduler/mesos ./scheduler/sim]", "Lint of Go []"},
		testtier.Test: {
			"Unit tests and simulation [./api ./cli ./scheduler/sim]",
			"Executor, scheduler and ZooKeeper [./executor]",
			"End-to-end tests [./e2e/smoke]",
			"Race detector [./scheduler/mesos]",
			"Lint of Go []",
		},
		testtier.Integration: {
			"Unit tests and simulation [./scheduler/sim]",
			"Bulk tests [./cli]",
			"End-to-end tests [./e2e/runs]",
			"Race detector [./executor ./cli]",
			"Faults [./e2e/fault]",
			"Lint of JavaScript, Python and workflows []",
		},
		testtier.All: {
			"End-to-end tests [./e2e/smoke ./e2e/runs]",
			"Race detector [./scheduler/sim ./scheduler/mesos ./executor ./cli ./api]",
			"Faults [./e2e/fault]",
			"Packages [./packaging]",
			"Lint of Go []",
			"Lint of JavaScript, Python and workflows []",
		},
	} {
		var got []string
		for _, s := range wholeTier(tier, packages).checks() {
			got = append(got, fmt.Sprint(s.title, " ", s.dirs))
		}
		require.Equal(t, want, got, tier)
	}
}

func TestCI_RunsEveryPackage(t *testing.T) {
	packages, err := listPackages([]string{module + "/..."})
	require.NoError(t, err)
	var dirs []string
	for _, p := range packages {
		dirs = append(dirs, p.dir)
		inCI := wholeTier(testtier.Test, nil).includes(p) || wholeTier(testtier.Integration, nil).includes(p)
		require.Equal(t, p.dir != "packaging", inCI, p.dir)
	}
	require.Subset(t, dirs, slices.Concat(alwaysRace, startServers, completeInTest, []string{conformance}))
	require.Contains(t, packages, testPackage{dir: "scheduler/sim/hunt", dependsOnTier: true})
}

func TestParallelism_FollowsTheProcessors(t *testing.T) {
	for _, c := range []struct {
		stage                 stage
		cpus, packages, tests int
	}{
		{stage{}, 2, 2, 2},
		{stage{race: true}, 2, 3, 2},
		{stage{testsPerCPU: 2, dirs: make([]string, 1)}, 1, 1, 2},
		{stage{testsPerCPU: 2, dirs: make([]string, 1)}, 2, 1, 4},
		{stage{testsPerCPU: 2, dirs: make([]string, 12)}, 2, 2, 2},
		{stage{testsPerCPU: 1, dirs: make([]string, 1)}, 8, 1, 8},
	} {
		packages, tests := c.stage.parallelism(c.cpus)
		require.Equal(t, []int{c.packages, c.tests}, []int{packages, tests}, "%+v", c)
	}
}

func TestWorkflow_RunsEveryShard(t *testing.T) {
	workflow, err := os.ReadFile("../../../.github/workflows/test.yml")
	require.NoError(t, err)
	packages, err := listPackages([]string{module + "/..."})
	require.NoError(t, err)
	for _, s := range wholeTier(testtier.Integration, packages).checks() {
		require.Contains(t, string(workflow), "test-integration SHARD="+s.shard)
	}
}

func TestBulk_NamesOnlyItsOwnTests(t *testing.T) {
	packages, err := listPackages([]string{module + "/..."})
	require.NoError(t, err)
	declaration := regexp.MustCompile(`\nfunc ` + strings.Trim(bulkPattern(), "^$") + `\(`)
	for _, p := range packages {
		files, err := filepath.Glob(filepath.Join("../../..", p.dir, "*_test.go"))
		require.NoError(t, err)
		hasBulkTest := slices.ContainsFunc(files, func(file string) bool {
			source, err := os.ReadFile(file)
			require.NoError(t, err)
			return declaration.Match(source)
		})
		require.Equal(t, bulk[p.dir] != "", hasBulkTest, p.dir)
	}
}
