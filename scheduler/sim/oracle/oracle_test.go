package oracle

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

const (
	defaultSeeds = 500
	quickSeeds   = 100 // below the tier Integration
)

// rareSeeds reach the rules that the default seeds miss. A change of the generator may need others.
var rareSeeds = []uint64{504, 642, 718}

var (
	firstSeed   = flag.Uint64("oracle.first", 1, "first seed")
	seeds       = flag.Uint64("oracle.seeds", defaultSeeds, "number of seeds")
	everyChange = flag.Bool("oracle.every", false,
		"read a run from the API after each change, not only after some and at its end")
	maxFailures = flag.Int("oracle.failures", 3, "stop after this many failing seeds")
)

// play returns the first difference between the model and the cluster, with the history that led to it.
func play(c *cluster, seed uint64, reached map[rule]bool, script func(*scenario)) (err error) {
	s := &scenario{
		model: model{reached: reached, tieBreak: c.hasJustBegun}, cluster: c,
		rand: rand.New(rand.NewPCG(seed, 1)), failovers: rand.New(rand.NewPCG(seed, 2)),
		sampling: rand.New(rand.NewPCG(seed, 3)),
		ids:      map[*run]string{}, launches: map[*item]*launch{}, compared: map[*run]string{},
		resources: map[resourceKey]*resource{}, usedSkipTeardowns: map[*run]bool{},
		hasTeardowns: seed%2 == 0, hasRareEvents: seed%4 != 1,
	}
	s.postponesIntervals = s.areIntervalsPostponed
	defer func() {
		if cause := recover(); cause != nil {
			if _, ok := cause.(mismatch); !ok {
				cause = fmt.Sprintf("panic: %v\n%s", cause, debug.Stack())
			}
			err = fmt.Errorf("seed %d:\n%s\nMISMATCH %v", seed, strings.Join(s.history, "\n"), cause)
		}
	}()
	s.begin()
	script(s)
	return nil
}

func TestSeeds(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // the heap is tiny, so collections would take much of the time
	c, failures := newCluster(), 0
	seedsByRule := map[rule][]uint64{}
	playSeed := func(seed uint64) {
		reached := map[rule]bool{}
		if err := play(c, seed, reached, (*scenario).playRandomly); err != nil {
			t.Error(err)
			failures++
		}
		for r := range reached {
			seedsByRule[r] = append(seedsByRule[r], seed)
		}
	}
	count := *seeds
	if testtier.Current() < testtier.Integration {
		count = min(count, quickSeeds)
	}
	for n := uint64(0); n < count && failures < *maxFailures; n++ {
		playSeed(*firstSeed + n)
	}
	for _, r := range slices.Sorted(maps.Keys(seedsByRule)) {
		if reaching := seedsByRule[r]; testing.Verbose() {
			t.Logf("%6d seeds reach %q, such as %d", len(reaching), r, reaching[0])
		}
	}
	if *firstSeed == 1 && count >= defaultSeeds && failures == 0 {
		for _, seed := range rareSeeds {
			playSeed(seed)
		}
		isMissed := func(r rule) bool { return seedsByRule[r] == nil }
		require.Empty(t, filter(modelRules(t), isMissed), "rules that no seed reaches")
	}
}

// modelRules returns every "topic: rule" in the model's source, so that no list of them can go stale.
func modelRules(t *testing.T) (rules []rule) {
	for _, match := range regexp.MustCompile(`"([a-z]+: [a-z ,]+)"`).FindAllStringSubmatch(modelSource(t), -1) {
		rules = append(rules, rule(match[1]))
	}
	require.NotEmpty(t, rules)
	return rules
}

func modelSource(t *testing.T) (source string) {
	files, err := filepath.Glob("model_*_test.go")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		source += string(text)
	}
	return source
}

func TestModel_ImportsNothingOfPerigee(t *testing.T) {
	require.NotContains(t, modelSource(t), "perigee-sched")
}
