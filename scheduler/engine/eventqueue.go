package engine

import (
	"slices"
	"sort"
)

const chunkLength = 1024

// eventQueue is a sequence of events, oldest first. It grows and shrinks by chunks, since copying all events would
// stall the journal's writer. Events are never overwritten, so a copy of the queue is a snapshot.
type eventQueue struct {
	chunks []*[chunkLength]Published
	start  int // of the oldest event in the first chunk
	length int
}

func (q *eventQueue) at(i int) *Published {
	i += q.start
	return &q.chunks[i/chunkLength][i%chunkLength]
}

func (q *eventQueue) push(events []Published) {
	for _, event := range events {
		if q.start+q.length == len(q.chunks)*chunkLength {
			q.chunks = append(q.chunks, new([chunkLength]Published))
		}
		*q.at(q.length) = event
		q.length++
	}
}

// dropOldest removes n events, and returns the id of the last of them.
func (q *eventQueue) dropOldest(n int) EventID {
	last := q.at(n - 1).ID
	start := q.start + n
	q.chunks = slices.Clone(q.chunks[start/chunkLength:])
	q.start = start % chunkLength
	q.length -= n
	return last
}

// after returns up to limit events that follow id. It copies them only if they are in several chunks.
func (q *eventQueue) after(id EventID, limit int) []Published {
	first := sort.Search(q.length, func(i int) bool { return q.at(i).ID.isAfter(id.Index, id.Ordinal) })
	from := q.start + first
	end := from + min(q.length-first, limit)
	var parts [][]Published
	for from < end {
		part := q.chunks[from/chunkLength][from%chunkLength:]
		part = part[:min(len(part), end-from)]
		parts = append(parts, part)
		from += len(part)
	}
	if len(parts) == 1 {
		return slices.Clip(parts[0])
	}
	return slices.Concat(parts...)
}
