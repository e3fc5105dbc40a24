package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// The number of stored replies is limited, however many writes a day has, and so are the timers. The latest replies
// stay.
func TestIdempotency_IsBounded(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.do("lead")
	w.do(`put {"job":"web/prod/site","kind":"service","instances":0}`)
	var writes []Input
	for i := range maxReplies + 5000 {
		name := fmt.Sprint("key-", i)
		writes = append(writes, Request{Actor: "ann", IdempotencyKey: name, Digest: name,
			Op: ResumeJob{Job: "web/prod/site"}})
	}
	deleted := map[string]bool{}
	for _, wr := range w.core.Step(w.now, writes).Writes {
		if wr.Record == nil {
			deleted[wr.Key] = true
		}
	}
	require.LessOrEqual(t, len(w.core.requests.idempotency.replies), maxReplies+1001)
	require.Len(t, w.core.requests.idempotency.order, len(w.core.requests.idempotency.replies))
	require.Contains(t, deleted, "idempotency/key-0")
	require.Equal(t, 1, w.core.timers.pending[timerIdempotency])
	reply := w.core.Step(w.now, []Input{writes[len(writes)-1]}).Replies[0]
	require.True(t, reply.Result.Repeated)
}
