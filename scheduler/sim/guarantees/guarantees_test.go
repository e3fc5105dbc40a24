package guarantees

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

var (
	maxDepth = flag.Int("guarantees.depth", 0, "disturbances in a sequence; by default 1 or 2, by tier")
	shard    = flag.String("guarantees.shard", "1/1", "K/N plays the Kth of N parts of the sequences")
	only     = flag.String("guarantees.only", "", "regular expression for PHASE/SERVICE/CLUSTER/FIRST-DISTURBANCE")

	sample = flag.Uint("guarantees.sample", 0, "N plays one in N of the disturbances that are sampled")

	interrupt = flag.Bool("guarantees.interrupt", true, "also let each disturbance interrupt the previous one")
	gap       = flag.Duration("guarantees.gap", 500*time.Millisecond, "time until such an interruption")

	examples = flag.Int("guarantees.examples", 5, "sequences to name for each class of violation")
	replay   = flag.String("guarantees.replay", "", "the sequence that TestReplay traces")
)

// gcPercent is high because the heap is tiny, so collections would take much of the time.
const gcPercent = 800

func TestSequences(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(gcPercent))
	depth := cmp.Or(*maxDepth, defaultDepth())
	selects := selection(t, depth)
	all := &results{played: make([]int, depth+1), failures: map[violation][]sequence{}}
	var workers errgroup.Group
	workers.SetLimit(runtime.GOMAXPROCS(0))
	for _, setting := range settings() {
		workers.Go(func() error {
			search{newWorld(setting, nil), depth, selects, all.record}.begin()
			return nil
		})
	}
	require.NoError(t, workers.Wait())
	all.report(t)
}

// selection applies the flags. Shards divide the sequences by their setting and first disturbance.
func selection(t *testing.T, depth int) func(sequence) bool {
	var k, n uint32
	_, err := fmt.Sscanf(*shard, "%d/%d", &k, &n)
	require.True(t, err == nil && k >= 1 && k <= n, "-guarantees.shard must be like 1/8")
	pattern, err := regexp.Compile(*only)
	require.NoError(t, err)
	return func(s sequence) bool {
		if len(s.moves) > 1 {
			return s.isSampled(depth)
		}
		return s.isSampled(depth) && pattern.MatchString(s.String()) && hash("shard "+s.String())%n == k-1
	}
}

// isSampled thins the sequences out to fit the time of a tier. Deeper searches play all first disturbances.
func (s sequence) isSampled(depth int) bool {
	if depth > 1 && len(s.moves) == 1 {
		return true
	}
	apart := map[int]uint{1: 9, 2: 20, 3: 4}[depth]
	return hash(s.String())%uint32(cmp.Or(*sample, apart, 1)) == 0
}

func TestSnapshot_ChangesNoTrace(t *testing.T) {
	const settingsApart, sequencesApart = 61, 16
	isSampled := func(s sequence) bool { return hash(s.String())%sequencesApart == 0 }
	for some := range slices.Chunk(settings(), settingsApart) {
		var rewound bytes.Buffer // the world reaches it, so it is rewound too
		search{newWorld(some[0], &rewound), 2, isSampled, func(s sequence, _ outcome) {
			var fresh bytes.Buffer
			s.play(&fresh)
			require.Equal(t, fresh.String(), rewound.String(), s.String())
		}}.begin()
	}
}

func TestSelected(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(gcPercent))
	lists := slices.Concat(must(os.ReadFile("testdata/regressions.txt")), must(os.ReadFile("testdata/mutations.txt")))
	for line := range strings.Lines(string(lists)) {
		name := strings.TrimSpace(line)
		if name == "" || strings.HasPrefix(name, "#") {
			continue
		}
		s, err := parseSequence(name)
		require.NoError(t, err)
		o := s.play(nil)
		require.False(t, o.isRefused, name)
		if v := o.violation; v != nil {
			t.Errorf("guarantee %d: %s\n%s", v.guarantee, v.message, name)
		}
	}
}

func TestReplay(t *testing.T) {
	s, err := parseSequence(cmp.Or(*replay, "steady/ordinary/roomy/crash-old+failover,replace"))
	require.NoError(t, err)
	if v := s.play(t.Output()).violation; v != nil {
		t.Errorf("guarantee %d: %s", v.guarantee, v.message)
	}
}

func defaultDepth() int {
	if testtier.Current() >= testtier.Integration {
		return 2
	}
	return 1
}
