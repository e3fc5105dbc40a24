package sim

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

var (
	seed        = flag.Uint64("sim.seed", 0, "play this seed only")
	seeds       = flag.Int("sim.seeds", defaultSeeds, "play this many seeds; make sim plays 10,000")
	first       = flag.Uint64("sim.first", 1, "the first of these seeds")
	agents      = flag.Int("sim.agents", 0, "agents, in place of the number that each seed draws")
	steps       = flag.Int("sim.steps", 0, "steps of each seed, in place of the default")
	with        = flag.String("sim.with", "", "add these features, separated by spaces, to each seed")
	large       = flag.Int("sim.large", 0, "play this many seeds with 5,000 agents; make sim plays 20")
	script      = flag.String("sim.script", "", "play this script only, in place of seeds")
	maxFailures = flag.Int("sim.failures", 5, "stop after this many failed seeds")
	shrink      = flag.Duration("sim.shrink", 20*time.Second, "how long to look for a shorter way to the first failure")
)

// The large simulation has more steps, since a large cluster needs many of them.
const (
	largeAgents = 5000
	largeSteps  = 4000
)

// defaultSeeds is enough to generate every field, operation and pair of features.
const defaultSeeds = 120

// quickSeeds is the number of seeds below the tier Integration.
const quickSeeds = 20

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // simulations allocate much, and keep little
	m.Run()
}

// swarmWith is Swarm with other numbers of agents and steps, unless they are 0, and with the features of -sim.with.
func swarmWith(seed uint64, agents, steps int) Options {
	opts := Swarm(seed)
	opts.Agents, opts.Steps = cmp.Or(agents, opts.Agents), cmp.Or(steps, opts.Steps)
	for name := range strings.FieldsSeq(*with) {
		opts.Features = append(opts.Features, Feature(name))
	}
	return opts
}

// TestSeeds plays seeds, each with its own features. `make sim` plays many more.
func TestSeeds(t *testing.T) {
	if *seed != 0 {
		opts := swarmWith(*seed, *agents, *steps)
		if testing.Verbose() {
			opts.Trace = func(line string) { fmt.Println(line) }
		}
		require.NoError(t, Run(opts))
		return
	}
	if *script != "" {
		playScript(t, *script)
		return
	}
	n := *seeds
	if testtier.Current() < testtier.Integration {
		n = min(n, quickSeeds)
	}
	coverage := play(t, n, *agents, *steps)
	if n >= defaultSeeds {
		requireAllGenerated(t, coverage.generated)
	}
	if n >= fullCoverageSeeds {
		require.Empty(t, coverage.Missing(), "no seed met these")
	}
}

// playScript replays the script of a failure, and prints everything that happens.
func playScript(t *testing.T, file string) {
	opts := readScript(t, file).Options()
	if testing.Verbose() {
		opts.Trace = func(line string) { fmt.Println(line) }
	}
	require.NoError(t, Run(opts))
}

// fullCoverageSeeds is the number of seeds that hits all coverage points.
const fullCoverageSeeds = 1000

// TestLarge plays seeds with many agents.
func TestLarge(t *testing.T) {
	if *large == 0 {
		t.Skip("play it with -sim.large 20, or make sim")
	}
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	play(t, *large, largeAgents, largeSteps)
}

// play plays seeds on all processors.
func play(t *testing.T, seeds, agents, steps int) *Coverage {
	coverage, failures := &Coverage{}, make([]*Failure, seeds)
	var next, failed atomic.Int64
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for i := next.Add(1) - 1; i < int64(seeds) && failed.Load() < int64(*maxFailures); i = next.Add(1) - 1 {
				opts := swarmWith(*first+uint64(i), agents, steps)
				opts.Coverage = coverage
				if errors.As(Run(opts), &failures[i]) {
					failed.Add(1)
				}
			}
		})
	}
	wg.Wait()
	if failed.Load() > 0 {
		reportFailures(t, slices.DeleteFunc(failures, func(f *Failure) bool { return f == nil }), coverage.runs)
	}
	t.Log(coverage)
	return coverage
}

// reportFailures lists the failed seeds by invariant, and ends the test with the shortest script for the first one.
func reportFailures(t *testing.T, failures []*Failure, seeds int) {
	byInvariant := map[string][]string{}
	for _, f := range failures {
		line, _, _ := strings.Cut(f.Message, "\n")
		name := invariantOf(line)
		byInvariant[name] = append(byInvariant[name], fmt.Sprintf("seed %d: %s", f.Options.Seed, line))
	}
	for _, lines := range sortedValues(byInvariant) {
		t.Logf("\n%d of %d seeds:\n%s", len(lines), seeds, strings.Join(lines, "\n"))
	}
	if *shrink > 0 {
		script, f := Shrink(failures[0], *shrink)
		text := script.Text(f.Message, f.Remarks)
		file := filepath.Join(os.TempDir(), fmt.Sprintf("sim-seed-%d.txt", script.Seed))
		require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
		t.Logf("the shortest script found for seed %d is in %s; play it with\n"+
			"  go test ./scheduler/sim -run TestSeeds -v -sim.script %s\n%s",
			script.Seed, file, file, text)
	}
	t.Fatal(failures[0])
}

func readScript(t *testing.T, file string) Script {
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	script, err := ParseScript(string(text))
	require.NoError(t, err)
	return script
}

// TestShrink checks that a shrunk failure violates the same invariant, is short, and needs each of its steps.
func TestShrink(t *testing.T) {
	t.Parallel()
	f := mutantCase{MutantReuseIDs, 1, leaderFaults, ""}.firstFailure()
	require.NotNil(t, f)
	script, last := Shrink(f, time.Hour) // it ends by itself
	require.Equal(t, invariantOf(f.Message), invariantOf(last.Message))
	require.Less(t, len(script.Steps), len(f.Chosen)/4)
	for i, step := range script.Steps {
		shorter := script
		shorter.Steps = slices.Delete(slices.Clone(script.Steps), i, i+1)
		if again, ok := errors.AsType[*Failure](Run(shorter.Options())); ok {
			require.NotEqual(t, invariantOf(f.Message), invariantOf(again.Message), "%v is not needed", step)
		}
	}
	t.Logf("%d of %d steps are left", len(script.Steps), len(f.Chosen))
	text := script.Text(last.Message, last.Remarks)
	second, err := ParseScript(text)
	require.NoError(t, err)
	require.Equal(t, script, second)
	t.Log("\n" + text)
}

func TestParseScript_NamesTheLine(t *testing.T) {
	t.Parallel()
	_, err := ParseScript("seed 1\n2 dance\n")
	require.EqualError(t, err, `line 2: there is no action "dance"`)
	_, err = ParseScript("seed 1\n\ntwo user\n")
	require.ErrorContains(t, err, "line 3: ")
}

// TestRun_IsDeterministic checks that a failing seed could be replayed.
func TestRun_IsDeterministic(t *testing.T) {
	t.Parallel()
	trace := func() (lines []string) {
		require.NoError(t, Run(Options{Seed: 1, Agents: 4, Steps: 1500, Features: allFeatures(),
			Trace: func(line string) { lines = append(lines, line) }}))
		return lines
	}
	require.Equal(t, trace(), trace())
}

// TestRareSeeds plays seeds beyond the default ones whose situation no other test of the tier Test meets.
func TestRareSeeds(t *testing.T) {
	t.Parallel()
	for situation, seed := range map[string]uint64{
		"two unreachable tasks have the address of a new one":   7079,
		"a rollback to per_agent leaves gaps among the volumes": 7645,
	} {
		opts := Swarm(seed)
		opts.Features = slices.DeleteFunc(opts.Features, func(f Feature) bool { // these would lead elsewhere
			return f == withDedications || f == withRoles || f == "neighbors"
		})
		require.NoError(t, Run(opts), situation)
	}
}
