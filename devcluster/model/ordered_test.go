package model

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOrdered_AgreesWithASlice(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	var o ordered[int, int]
	want := []int{}
	for range 5000 {
		key := random.IntN(3 * maxUnindexed)
		require.Equal(t, slices.Contains(want, key), o.has(key))
		if random.IntN(10) > 0 {
			o.set(key, key)
			if !slices.Contains(want, key) {
				want = append(want, key)
			}
		} else {
			want = slices.DeleteFunc(want, func(k int) bool { return k <= key })
			for k := range o.all() {
				if k <= key {
					o.delete(k)
				}
			}
		}
		require.Equal(t, want, o.values())
		require.Equal(t, len(want), o.len())
		require.LessOrEqual(t, len(o.entries), 3*maxUnindexed, "deleted entries are reused")
	}
}
