package record

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
)

func TestDecode_ReadsFactsFromEarlierMessages(t *testing.T) {
	decode := func(key string, m Message) Message {
		value, err := proto.Marshal(m)
		require.NoError(t, err)
		m, err = Decode(key, value)
		require.NoError(t, err)
		return m
	}
	require.True(t, decode(RunKey("a/b/c", "1"), &Run{Reason: "stays on deploy 1: no such parameter"}).(*Run).Stayed)
	r := decode(RolloutKey("a/b/c"), &Rollout{PausedAt: 7, PauseReason: "it failed: too slow"}).(*Rollout)
	require.Equal(t, []any{"too slow", int64(7)}, []any{r.PauseFailure, r.FailedAt})
}
