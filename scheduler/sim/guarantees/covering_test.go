package guarantees

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// pair names a variation, and another variation, a phase, a kind of service or a size of cluster.
type pair [2]string

func pairOf(a, b string) pair { return pair{min(a, b), max(a, b)} }

// covering is a covering array of strength two, which is built greedily.
type covering struct {
	rows    []setting
	covered map[pair]bool
}

// variedSettings returns settings that have every possible pair between them.
func variedSettings() []setting {
	plain := plainSettings()
	slices.SortFunc(plain, func(a, b setting) int { return cmp.Compare(hash(a.String()), hash(b.String())) })
	c := covering{covered: map[pair]bool{}}
	for i, factor := range factors {
		for _, v := range factor {
			c.cover(plain, v)
			for _, other := range slices.Concat(factors[:i]...) {
				if !c.covered[pairOf(v.name, other.name)] {
					c.cover(plain, other, v)
				}
			}
		}
	}
	return c.rows
}

// cover adds a row for each plain setting in which some variations form a new pair.
func (c *covering) cover(plain []setting, variations ...*variation) {
	first := len(c.rows) % len(plain)
	for _, base := range slices.Concat(plain[first:], plain[:first]) {
		if s := base.with(variations...); s.isValid() && c.gain(s) > 0 {
			c.add(s)
		}
	}
}

// add completes a row with the variations that form the most new pairs.
func (c *covering) add(row setting) {
	for _, factor := range factors {
		if slices.ContainsFunc(factor, row.hasVariation) {
			continue
		}
		base, best := row, 0
		for _, v := range factor {
			if s := base.with(v); s.isValid() && c.gain(s) > best {
				row, best = s, c.gain(s)
			}
		}
	}
	for i := range row.variations {
		for _, p := range row.pairs(i) {
			c.covered[p] = true
		}
	}
	c.rows = append(c.rows, row)
}

// gain counts the new pairs of a setting's last variation.
func (c *covering) gain(s setting) int {
	return count(s.pairs(len(s.variations)-1), func(p pair) bool { return !c.covered[p] })
}

// pairs returns the pairs of variation i with everything before it.
func (s setting) pairs(i int) []pair {
	name := s.variations[i].name
	all := []pair{pairOf(name, s.phase.name), pairOf(name, s.service.name), pairOf(name, s.clusterName())}
	for _, other := range s.variations[:i] {
		all = append(all, pairOf(name, other.name))
	}
	return all
}

// hash spreads names evenly. The low bits of a checksum would select the same disturbances together.
func hash(name string) uint32 {
	sum := sha256.Sum256([]byte(name))
	return binary.BigEndian.Uint32(sum[:])
}

func TestSettings_CoverAllPairs(t *testing.T) {
	plain := plainSettings()
	for i, factor := range factors {
		for _, v := range factor {
			rows := slices.DeleteFunc(slices.Clone(settings()), func(s setting) bool { return !s.hasVariation(v) })
			for _, base := range plain {
				hasPhase := slices.ContainsFunc(rows, func(s setting) bool { return s.phase == base.phase })
				hasKind := slices.ContainsFunc(rows, func(s setting) bool { return s.service == base.service })
				require.True(t, hasPhase && hasKind || !base.with(v).isValid(), "%s with %s", base, v.name)
			}
			for _, other := range slices.Concat(factors[:i]...) {
				isPossible := slices.ContainsFunc(plain, func(s setting) bool { return s.with(other, v).isValid() })
				isCovered := slices.ContainsFunc(rows, func(s setting) bool { return s.hasVariation(other) })
				require.Equal(t, isPossible, isCovered, "%s with %s", other.name, v.name)
			}
		}
	}
}
