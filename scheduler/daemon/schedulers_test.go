package daemon_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/build"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/daemon"
)

func (s *schedulerGroup) schedulers(p *process) []api.Scheduler {
	s.Helper()
	all, err := p.Schedulers(context.Background())
	require.NoError(s, err)
	return all
}

// awaitSchedulers waits until one scheduler lists n schedulers, all of which respond to it in time.
func (s *schedulerGroup) awaitSchedulers(p *process, n int) (all []api.Scheduler) {
	s.Helper()
	s.eventually(fmt.Sprintf("%d schedulers respond", n), func() bool {
		all = s.schedulers(p)
		return len(all) == n && !slices.ContainsFunc(all, func(status api.Scheduler) bool {
			return status.Unreachable != ""
		})
	})
	return all
}

// featuresOf7f30900c is what a leader of that release looks for in the lease.
const featuresOf7f30900c = `
	holds stops quotas balancers placing templates volumes before pool-backoff checks images sidecars outputs
	memory guests secrets identity buckets notifications run-env workflows pool-stages cancellations
	shared-parameters accepted-runs kept-items containers long-repeats max-running per-agent one-off-tasks
	port-quotas process-settings run-resources named-networks autoscale listing private-ports ignore-sidecars
	teardowns suspended-holds`

func TestSchedulers_ListEachOther_AndAnnounceTheFeaturesOfTheLastRelease(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "ZooKeeper")
	s := beginGroup(t, 0)
	first := s.start()
	s.leader(first)
	second := s.start()
	s.eventually("both stand for election", func() bool { return len(second.status().Schedulers) == 2 })
	third := s.start()
	all := s.awaitSchedulers(second, 3)
	require.Equal(t, first.Base(), all[0].Address)
	require.Equal(t, api.RoleLeader, all[0].Role)
	require.Nil(t, all[0].Lag)
	features := strings.Fields(featuresOf7f30900c)
	require.Len(t, features, 41)
	require.ElementsMatch(t, features, all[0].UsableFeatures)
	for _, status := range all {
		require.Equal(t, build.Version, status.Version)
		require.ElementsMatch(t, features, status.Features)
		if status.Address != first.Base() {
			require.Equal(t, api.RoleStandby, status.Role)
			require.NotNil(t, status.Lag)
		}
	}
	s.eventually("all have measured how far clocks differ", func() bool {
		for _, status := range s.schedulers(second) {
			if status.ClockAhead == nil || status.ClockAhead.Std().Abs() > 2*time.Second {
				return false
			}
		}
		return true
	})
	require.NoError(t, third.end())
	s.awaitSchedulers(second, 2)
}

// logRecorder keeps a scheduler's log, and passes it on.
type logRecorder struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logRecorder) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logRecorder) has(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.text.String(), text)
}

// withClockAhead sets a scheduler's clock ahead, and keeps its log.
func (l *logRecorder) withClockAhead(ahead time.Duration) func(*daemon.Options) {
	return func(o *daemon.Options) {
		o.Now = func() time.Time { return time.Now().Add(ahead) }
		o.Log = slog.New(slog.NewTextHandler(l, nil))
	}
}

// Schedulers whose clocks differ report it. Each cron instant runs once and in order, whichever scheduler
// leads.
func TestSkew_IsReportedAndCronsAreUnaffected(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "ZooKeeper")
	s := beginGroup(t, 0)
	var logs [2]logRecorder
	ahead := s.start(logs[0].withClockAhead(time.Second))
	behind := s.start(logs[1].withClockAhead(-time.Second))
	s.leader(ahead, behind)
	ctx := context.Background()
	spec, err := api.DecodeSpec([]byte(`{"job":"etl/prod/tick","kind":"cron","command":"./tick","resources":{"cpus":0.1,"memory":"64MiB"},
		"schedule":{"cron":"@every 1s","overlap":"allow","missed":"all","max_missed":100,"max_runs":100}}`))
	require.NoError(t, err)
	_, err = ahead.PutJob(ctx, spec, client.PutOptions{})
	require.NoError(t, err)

	// instants requires that the decided instants are one second apart, and returns their number.
	instants := func(p *process) int {
		t.Helper()
		var all []time.Time
		for r, err := range client.All(func(cursor string) (*api.Page[api.Run], error) {
			return p.Runs(ctx, "etl/prod/tick", client.RunFilter{Cursor: cursor})
		}) {
			require.NoError(t, err)
			require.NotNil(t, r.Instant)
			all = append(all, *r.Instant)
		}
		for i := range len(all) - 1 {
			require.Equal(t, time.Second, all[i].Sub(all[i+1]).Abs(), "%s follows %s", all[i+1], all[i])
		}
		return len(all)
	}
	for range 2 {
		leader, _ := s.leader(ahead, behind)
		n := instants(leader)
		s.eventually("some instants are decided", func() bool { return instants(leader) > n+2 })
		_, err := leader.StepDown(ctx)
		require.NoError(t, err)
		s.eventually("another leads", func() bool { return leader.status().Role == api.RoleStandby })
	}
	leader, _ := s.leader(ahead, behind)
	n := instants(leader)
	s.eventually("more instants are decided", func() bool { return instants(leader) > n+2 })
	for i, p := range []*process{behind, ahead} {
		s.eventually("the difference is logged", func() bool {
			return logs[i].has("clocks of two schedulers differ") && logs[i].has(p.Base())
		})
	}
}
