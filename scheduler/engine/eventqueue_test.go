package engine

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEventQueue_AgreesWithASlice(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	sizes := []int{1, 2, chunkLength - 1, chunkLength, chunkLength + 1, 3 * chunkLength}
	someSize := func() int { return sizes[random.IntN(len(sizes))] }
	var queue eventQueue
	var want []Published
	var index uint64
	for step := range 100 {
		snapshot, inSnapshot := queue, want
		for range someSize() {
			index++
			want = append(want, Published{ID: EventID{Index: index}})
		}
		queue.push(want[len(inSnapshot):])

		i, limit := random.IntN(len(want)), someSize()
		later := want[i+1:]
		require.True(t, slices.Equal(later[:min(limit, len(later))], queue.after(want[i].ID, limit)), "step %d", step)

		dropped := min(someSize(), len(want))
		require.Equal(t, want[dropped-1].ID, queue.dropOldest(dropped))
		want = want[dropped:]
		require.LessOrEqual(t, len(queue.chunks), len(want)/chunkLength+2)
		require.True(t, slices.Equal(inSnapshot, snapshot.after(EventID{}, snapshot.length)), "step %d", step)
	}
}
