package core

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// However many instants an outage has, each one has a record: run, skipped, waiting or missed. The concurrency limit
// holds.
func TestCron_RecordsEveryInstantOfAnOutage(t *testing.T) {
	t.Parallel()
	for policy, want := range map[string]map[string]int{
		`"missed":"skip"`: {"active": 1, "skipped": 1, "missed": 2158},
		`"missed":"once"`: {"active": 1, "skipped": 2, "missed": 2157},
		`"missed":"all","max_missed":1000,"overlap":"allow","max_runs":3`: {
			"active": 3, "waiting": 994, "skipped": 2, "missed": 1161,
		},
		`"deadline":"48h","overlap":"queue","max_runs":1000`: {"active": 1,
			"waiting": 998, "missed": 1161},
	} {
		w := newWorld(t)
		w.do("lead")
		w.do(fmt.Sprintf(`put {"job":"ops/prod/tick","kind":"cron","schedule":{"cron":"* * * * *",%s}}`, policy))
		w.do("sleep 36h")
		w.do("fail over")
		got := map[string]int{}
		for _, m := range w.records {
			if r, ok := m.(*record.Run); ok {
				got[record.StateName(r.State)] += max(1, int(r.Missed))
			}
		}
		require.Equal(t, want, got, policy)
	}
}

func TestCron_SaysIfItStoppedCountingMissedRuns(t *testing.T) {
	t.Parallel()
	for outage, count := range map[string]string{"168h": "10078", "720h": "10998 or more"} {
		w := newWorld(t)
		w.do("lead")
		w.do(`put {"job":"ops/prod/tick","kind":"cron","schedule":{"cron":"* * * * *"}}`)
		w.do("sleep " + outage)
		w.do("fail over")
		var reason string
		for _, m := range w.records {
			if r, ok := m.(*record.Run); ok && r.Missed > 0 {
				reason = r.Reason
			}
		}
		require.Equal(t, "no scheduler started these "+count+" runs in time; this is the last of them", reason)
	}
}

// Changes of a cron leave no timers that renew themselves.
func TestCron_KeepsOneTimer(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.do("lead")
	for i := range 50 {
		w.do(fmt.Sprintf(`put {"job":"ops/prod/tick","kind":"cron","priority":%d,"schedule":{"cron":"* * * * *"}}`, i))
		w.do("pause ops/prod/tick")
		w.do("resume ops/prod/tick")
	}
	w.do("wait 5m")
	require.Len(t, w.core.instants.heap, 1)
}

func TestCron_ManyCatchUpInSeveralSteps(t *testing.T) {
	t.Parallel()
	const crons = 50
	for _, outage := range []time.Duration{12 * time.Hour, 7 * 24 * time.Hour} {
		w := newWorld(t)
		w.do("lead")
		for i := range crons {
			w.do(fmt.Sprintf(`put {"job":"ops/prod/tick%d","kind":"cron","schedule":{"cron":"* * * * *"}}`, i))
		}
		now := w.now + outage.Milliseconds()
		caughtUp := 0
		for due := now; due <= now; {
			ready := w.core.Step(now, nil)
			inStep := 0
			for _, write := range ready.Writes {
				if r, ok := write.Record.(*record.Run); ok && r.Missed > 0 {
					inStep++
				}
			}
			require.Less(t, inStep, crons/2, outage)
			caughtUp += inStep
			due = ready.Instant
		}
		require.Equal(t, crons, caughtUp, outage)
	}
}
