package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestFirehoseProblem(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 24, 12, 0, 0, 0, time.UTC)
	o := &output{now: func() time.Time { return now }}
	since := now.Add(-3 * time.Hour)
	require.Empty(t, firehoseProblem(o, nil))
	require.Empty(t, firehoseProblem(o, &api.Firehose{Sent: 7}))
	require.Equal(t, "firehose: has sent no events for 3h: no space left on device",
		firehoseProblem(o, &api.Firehose{FailingSince: &since, Error: "no space left on device"}))
	require.Equal(t, "firehose: 1 event was rejected as too large; the events of 12 journal entries are lost",
		firehoseProblem(o, &api.Firehose{Refused: 1, Expired: 12}))
}
