package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestDecode_ReadsFactsFromEarlierMessages(t *testing.T) {
	decode := func(key string, m record.Message) record.Message {
		value, err := proto.Marshal(m)
		require.NoError(t, err)
		m, err = Decode(key, value)
		require.NoError(t, err)
		return m
	}
	run := decode(record.RunKey("a/b/c", "1"), &record.Run{Reason: "stays on deploy 1: no such parameter"})
	require.True(t, run.(*record.Run).Stayed)
	r := decode(record.RolloutKey("a/b/c"),
		&record.Rollout{PausedAt: 7, PauseReason: "it failed: too slow"}).(*record.Rollout)
	require.Equal(t, []any{"too slow", int64(7)}, []any{r.PauseFailure, r.FailedAt})
}
