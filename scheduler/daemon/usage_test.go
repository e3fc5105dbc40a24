package daemon_test

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func (p *process) putJob(text string) {
	p.Helper()
	spec, err := api.DecodeSpec([]byte(text))
	require.NoError(p, err)
	_, err = p.PutJob(context.Background(), spec, client.PutOptions{})
	require.NoError(p, err)
}

// A leader that was not even running when usage was recorded has all of it, in its own SQLite file or in memory.
func TestUsage_SurvivesFailovers(t *testing.T) {
	t.Parallel()
	for _, history := range []string{"sqlite", config.NoHistory} {
		bubble.RunSubtest(t, history, func(t *testing.T) {
			ctx, s := context.Background(), beginGroupWithTaskTime(t, 0, 0)
			start := func() *process {
				if history == config.NoHistory {
					return s.start(withHistory(history))
				}
				return s.start()
			}
			leader := start()
			bubble.Advance(5 * time.Second)
			leader.putJob(`{"job":"web/prod/shop","kind":"service","command":"./serve","instances":3,
				"resources":{"cpus":2,"memory":"1GiB"}}`)
			leader.putJob(`{"job":"web/prod/old","kind":"service","command":"./serve",
				"resources":{"cpus":1,"memory":"1GiB"}}`)
			began := time.Now()
			bubble.Advance(6 * time.Minute)
			_, err := leader.RemoveJob(ctx, "web/prod/old", client.WriteOptions{})
			require.NoError(t, err)
			for range 2 {
				next := start()
				bubble.Advance(40 * time.Second)
				require.NoError(t, leader.end())
				leader, _ = s.leader(next)
				bubble.Advance(3 * time.Minute)
			}

			totals, err := leader.UsageTotals(ctx, client.TotalsFilter{Team: "web"})
			require.NoError(t, err)
			require.Zero(t, totals.Period.Missing)
			require.Len(t, totals.Items, 2)
			const second = 1.0 / 3600
			shop, old := totals.Items[0], totals.Items[1]
			require.InDelta(t, 6*totals.Period.To.Sub(began).Hours(), shop.Requested.CPUHours, 6*second)
			require.Greater(t, shop.Measured, 0.7)
			require.Less(t, shop.Measured, 1.0, "each new leader needs two measurements")
			require.True(t, old.Removed)
			require.InDelta(t, 0.1, old.Requested.GiBHours, 2*second)
		})
	}
}

func TestUsage_OfARunThatEndsDuringAnOutage(t *testing.T) {
	bubble.Run(t, testUsage_OfARunThatEndsDuringAnOutage)
}
func testUsage_OfARunThatEndsDuringAnOutage(t *testing.T) {
	s, history := beginGroupWithTaskTime(t, 0, 15*time.Second), "sqlite://"+filepath.Join(t.TempDir(), "history.db")
	p := s.start(withHistory(history))
	bubble.Advance(5 * time.Second)
	p.putJob(`{"job":"etl/prod/load","kind":"batch","command":"./work","resources":{"cpus":1,"memory":"1GiB"}}`)
	runs := p.run(1)
	bubble.Advance(8 * time.Second)
	require.NoError(t, p.end())
	bubble.Advance(35 * time.Second)
	p = s.start(withHistory(history))
	p.awaitSuccess(runs)
	bubble.Advance(time.Minute)

	totals, err := p.UsageTotals(context.Background(), client.TotalsFilter{})
	require.NoError(t, err)
	require.Zero(t, totals.Period.Missing)
	require.InDelta(t, 15, totals.Total.TaskHours*3600, 1)
}

func TestMetrics_OfQuotasAndPools(t *testing.T) { bubble.Run(t, testMetrics_OfQuotasAndPools) }
func testMetrics_OfQuotasAndPools(t *testing.T) {
	ctx, p := context.Background(), beginGroupWithTaskTime(t, 1, 0).all[0]
	_, err := p.SetQuota(ctx, "etl", api.QuotaRequest{Production: &api.Allowance{CPUs: new(40.0)}},
		client.WriteOptions{})
	require.NoError(t, err)
	_, err = p.SetPool(ctx, "etl/db", api.PoolRequest{Slots: 1}, client.WriteOptions{})
	require.NoError(t, err)
	const task = `{"command":"./work","pool":"db","resources":{"cpus":2,"memory":"1GiB"}}`
	p.putJob(`{"job":"etl/prod/load","kind":"workflow","tasks":{"a":` + task + `,"b":` + task + `,"c":` + task + `}}`)
	p.run(1)
	bubble.Advance(5 * time.Second)
	for name, want := range map[string]float64{
		`perigee_quota_limit{resource="cpus",stages="production",team="etl"}`:        40,
		`perigee_quota_used{resource="cpus",stages="production",team="etl"}`:         2,
		`perigee_quota_used{resource="memory_bytes",stages="production",team="etl"}`: 1 << 30,
		`perigee_quota_used{resource="cpus",stages="other",team="etl"}`:              0,
		`perigee_pool_slots{pool="etl/db",team="etl"}`:                               1,
		`perigee_pool_slots_used{pool="etl/db",team="etl"}`:                          1,
		`perigee_pool_waiting_tasks{pool="etl/db",team="etl"}`:                       2,
	} {
		require.Equal(t, want, p.metricValue(name), name)
	}
	_, isLimited := p.lookUp(`perigee_quota_limit{resource="memory_bytes",stages="production",team="etl"}`)
	require.False(t, isLimited)
}
