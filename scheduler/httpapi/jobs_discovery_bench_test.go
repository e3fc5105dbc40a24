package httpapi_test

import (
	"fmt"
	"net/http/httptest"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/scheduler/discovery"
	"github.com/perigee-sched/perigee/scheduler/discovery/directory"
)

// BenchmarkDiscovery reports the share of a core used by a client that reads 10,000 of 50,000 endpoints
// at its usual interval. Something in the response changes before each read, so that it never comes from
// the cache.
func BenchmarkDiscovery(b *testing.B) {
	w := beginOn(b, manyJobs(b), func(w *world) { w.mesos.hold(true) })
	const chosen = "?port=http&job=team0%3F/prod/*"
	version := 0 // shared by the sub-benchmarks, so that the first deploy of each is a change too
	redeploy := func() {
		version++
		w.put("team00/prod/changing", site(fmt.Sprintf(`"instances": 0, "ports": ["http", "p%d"]`, version%2)))
	}
	for _, reader := range []struct {
		name, path, header string
		every              time.Duration
	}{
		{"Prometheus", "prometheus" + chosen, "", time.Minute},
		{"Traefik", "traefik" + chosen, "gzip", 5 * time.Second},
	} {
		b.Run(reader.name, func(b *testing.B) {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			n, took, size := 0, time.Duration(0), 0
			for b.Loop() {
				n++
				redeploy()
				r := httptest.NewRequest("GET", "/v1/endpoints/"+reader.path, nil)
				r.Header.Set("Accept-Encoding", reader.header)
				resp := httptest.NewRecorder()
				began := threadCPUTime(b)
				w.server.Handler().ServeHTTP(resp, r)
				took += threadCPUTime(b) - began
				require.Equal(b, 200, resp.Code, resp.Body.String())
				size = resp.Body.Len()
			}
			b.ReportMetric(float64(took.Microseconds())/1000/float64(n), "ms/read")
			b.ReportMetric(float64(size), "B/read")
			percent := 100 * float64(took) / float64(n) / float64(reader.every)
			require.Less(b, percent, 1.0, "percent of a core")
			b.ReportMetric(percent, "%core")
		})
	}
	b.Run("Watch", func(b *testing.B) {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		d := directory.New(w.engine.View, directory.NewSpecs())
		chosen := discovery.Selection{Jobs: []string{"team0?/prod/*"}}
		next, n, took := d.Follow(chosen, func(string) bool { return true }), 0, time.Duration(0)
		require.Greater(b, len(next(w.engine.View()).Services), 500-1)
		for b.Loop() {
			n++
			redeploy()
			v := w.engine.View()
			began := threadCPUTime(b)
			change := next(v)
			took += threadCPUTime(b) - began
			require.Len(b, change.Services, 1)
		}
		const scans = 2 // maximum per second: see minWatchInterval
		percent := 100 * took.Seconds() / float64(n) * scans
		require.Less(b, percent, 1.0, "percent of a core")
		b.ReportMetric(float64(took.Microseconds())/1000/float64(n), "ms/scan")
		b.ReportMetric(percent, "%core")
	})
}

// threadCPUTime returns the CPU time of this thread, which other load on the machine does not affect.
func threadCPUTime(b *testing.B) time.Duration {
	var t unix.Timespec
	require.NoError(b, unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t))
	return time.Duration(t.Nano())
}
