package daemon_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/store/history"
	"github.com/perigee-sched/perigee/scheduler/store/history/pgtest"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
)

const usageJobs = 5000

func usageJob(n int) string { return fmt.Sprintf("team-%02d/prod/service-%04d", n%50, n) }

// fillUsage stores the buckets that 35 days of services with a daily load leave in a history.
func fillUsage(b testing.TB, c *config.Server, jobs int) {
	h, err := history.New(history.Options{URL: c.History.URL, Cluster: c.Cluster})
	require.NoError(b, err)
	require.NoError(b, h.Open(b.Context()))
	defer h.Close()
	now, random, sums := time.Now().UnixMilli(), rand.New(rand.NewPCG(1, 2)), rollup.Jobs{}
	all := make([]*rollup.Sums, jobs)
	for n := range all {
		all[n] = sums.Of(usageJob(n))
	}
	for level, l := range []struct{ width, count int64 }{
		{rollup.Minute, 180}, {rollup.TenMinutes, 288}, {rollup.Hour, 840}, {rollup.Day, 35},
	} {
		for i := range l.count {
			start, ms := now-now%l.width-(i+1)*l.width, float64(l.width)
			load := 1.2 + math.Sin(2*math.Pi*float64(start)/float64(rollup.Day))*0.8
			for _, s := range all {
				tasks := math.Ceil(load*5) * ms
				*s = rollup.Sums{TaskTime: tasks, MeasuredTime: tasks, DefaultTime: tasks, Observed: ms,
					RequestedCPU: 2000 * tasks, RequestedMemory: 4096 * tasks, PeakCPUs: 900, PeakMemory: 1500,
					UsedCPU:    (3500 + 500*random.Float64()) * load * ms,
					UsedMemory: (1200 + 50*random.Float64()) * tasks}
			}
			require.NoError(b, h.PutUsage(b.Context(), rollup.NewBucket(rollup.Header{
				Key:     rollup.MinuteAt(start) + rollup.Key(level),
				Covered: l.width, First: start, Through: start + l.width, Version: l.width / rollup.Minute,
			}, sums)))
		}
	}
}

// serveUsage starts a scheduler without Mesos, whose jobs are 35 days old and have used resources ever since.
func serveUsage(b testing.TB, historyURL string, jobs int) *client.Client {
	c, _, err := config.LoadServer("", nil, nil)
	require.NoError(b, err)
	c.API.Listen, c.Mesos.Master, c.Limits.Requests = "127.0.0.1:0", testport.Closed(b), 0
	c.Executor.Path, c.Defaults.User = executorPath, "nobody"
	c.Journal.URL, c.History.URL = "file://"+filepath.Join(b.TempDir(), "journal"), historyURL
	fillUsage(b, c, jobs)
	var age atomic.Int64
	age.Store(int64(35 * 24 * time.Hour))
	urls, ended := make(chan string, 1), make(chan error, 1)
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		ended <- daemon.Run(ctx, daemon.Options{Config: c, Log: slog.New(slog.DiscardHandler),
			Now:       func() time.Time { return time.Now().Add(-time.Duration(age.Load())) },
			Listening: func(url string) { urls <- url }})
		close(urls)
	}()
	b.Cleanup(func() {
		stop()
		require.NoError(b, <-ended)
	})
	scheduler, err := client.New(<-urls, client.WithPatience(time.Minute))
	require.NoError(b, err)
	var puts errgroup.Group
	puts.SetLimit(32)
	for n := range jobs {
		puts.Go(func() error {
			_, err := scheduler.PutJob(ctx, &api.Spec{Job: usageJob(n), Kind: api.KindService,
				Command: "./serve", Resources: api.Resources{CPUs: 2, Memory: 4 * api.GiB}}, client.PutOptions{})
			return err
		})
	}
	require.NoError(b, puts.Wait())
	age.Store(0)
	return scheduler
}

// BenchmarkUsage measures the median time of reads of a month's usage over HTTP, with 5,000 services.
func BenchmarkUsage(b *testing.B) {
	for _, database := range []string{"sqlite", "postgres"} {
		b.Run(database, func(b *testing.B) {
			url := "sqlite://" + filepath.Join(b.TempDir(), "history.db")
			if database == "postgres" {
				var postgreSQL pgtest.Shared
				b.Cleanup(postgreSQL.Close)
				url = postgreSQL.Database(b)
			}
			scheduler, from := serveUsage(b, url, usageJobs), time.Now().AddDate(0, 0, -30)
			h, err := scheduler.UsageHistory(b.Context(), usageJob(0), from, time.Time{})
			require.NoError(b, err)
			require.GreaterOrEqual(b, len(h.Points), 180)
			for name, path := range map[string]func(n int) string{
				"chart": func(n int) string {
					return "/v1/jobs/" + usageJob(n) + "/usage?from=" + from.UTC().Format(time.RFC3339)
				},
				"page":   func(n int) string { return "/ui/jobs/" + usageJob(n) + "?period=month" },
				"totals": func(int) string { return "/v1/usage/totals?by=team" },
				"waste":  func(int) string { return "/v1/usage/waste" },
			} {
				b.Run(name, func(b *testing.B) {
					var times []time.Duration
					for n := 0; b.Loop(); n++ {
						began := time.Now()
						resp, err := http.Get(scheduler.Base() + path(n*101%usageJobs))
						require.NoError(b, err)
						_, err = io.Copy(io.Discard, resp.Body)
						resp.Body.Close()
						require.NoError(b, err)
						require.Equal(b, http.StatusOK, resp.StatusCode)
						times = append(times, time.Since(began))
					}
					slices.Sort(times)
					b.ReportMetric(times[len(times)/2].Seconds()*1000, "ms-median")
				})
			}
		})
	}
}
