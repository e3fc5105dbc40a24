package httpapi_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

const hungJob = "shop/prod/report"

// beginLongRun returns a cron's task that has run for half an hour.
func beginLongRun(t *testing.T, fields string) (w *world, task string) {
	w = begin(t)
	w.put(hungJob, `{"kind":"cron",`+work+`,`+fields+`}`)
	bubble.Advance(20 * time.Minute)
	task = w.awaitRunning(hungJob, 1)[0].ID
	bubble.Advance(30 * time.Minute)
	return w, task
}

func TestAttention_HungCronRun(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, task := beginLongRun(t, `"schedule":{"cron":"*/20 * * * *"}`)
		require.Empty(t, w.attention(hungJob), "a short overlap is ordinary")
		bubble.Advance(time.Hour)
		all := w.attention(hungJob)
		require.Len(t, all, 1)
		require.Equal(t, api.AttentionRunMissed, all[0].Reason)
		require.Contains(t, all[0].Message, "has no timeout")
		w.end(task, 0)
		require.Empty(t, w.attention(hungJob))
	})
}

func TestAttention_NotForALongRunThatTheSpecExpects(t *testing.T) {
	for name, fields := range map[string]string{
		"timeout":        `"schedule":{"cron":"*/20 * * * *"},"timeout":"5h"`,
		"succeed_within": `"schedule":{"cron":"*/20 * * * *","succeed_within":"5h"}`,
		"overlap":        `"schedule":{"cron":"*/20 * * * *","overlap":"allow"}`,
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				w, _ := beginLongRun(t, fields)
				bubble.Advance(time.Hour)
				require.Empty(t, w.attention(hungJob))
			})
		})
	}
}
