package guarantees

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
)

// results collects the outcomes of concurrent searches.
type results struct {
	mu       sync.Mutex
	played   []int // by number of disturbances
	refused  int
	failures map[violation][]sequence
}

func (r *results) record(seq sequence, o outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if o.isRefused {
		r.refused++
		return
	}
	r.played[len(seq.moves)]++
	if o.violation != nil {
		r.failures[*o.violation] = append(r.failures[*o.violation], seq)
	}
}

func (r *results) report(t *testing.T) {
	t.Logf("sequences by number of disturbances, from 0: %v; %d more ended in a refused request", r.played, r.refused)
	classes := slices.SortedFunc(maps.Keys(r.failures), func(a, b violation) int {
		return cmp.Or(cmp.Compare(a.guarantee, b.guarantee), cmp.Compare(a.message, b.message))
	})
	for _, v := range classes {
		all := shortest(r.failures[v])
		var names []string
		for _, s := range all[:min(*examples, len(all))] {
			names = append(names, s.shrink(v).String())
		}
		t.Errorf("guarantee %d: %s (%d sequences)\n%s", v.guarantee, v.message, len(all), strings.Join(names, "\n"))
	}
}

// shortest returns sequences, shortest first. Those that only repeat earlier disturbances in another
// setting come last.
func shortest(all []sequence) []sequence {
	slices.SortFunc(all, func(a, b sequence) int {
		return cmp.Or(cmp.Compare(len(a.moves), len(b.moves)), cmp.Compare(len(a.variations), len(b.variations)),
			cmp.Compare(a.String(), b.String()))
	})
	var distinct, repeated []sequence
	seen := map[string]bool{}
	for _, s := range all {
		moves := strings.TrimPrefix(s.String(), s.setting.String())
		if seen[moves] {
			repeated = append(repeated, s)
		} else {
			distinct = append(distinct, s)
		}
		seen[moves] = true
	}
	return append(distinct, repeated...)
}
