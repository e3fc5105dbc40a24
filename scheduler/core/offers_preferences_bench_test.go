package core

import (
	"encoding/json"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core/admit"
)

// BenchmarkPlacementWishes is BenchmarkPlacement in turn without and with preferences, spreads over two
// attributes, shares, and jobs near others or apart from them. A fifth of the services have one of
// these. It reports the placements per second with them, and what percentage that is of those without.
func BenchmarkPlacementWishes(b *testing.B) {
	wishes := []string{
		`{"prefer":["zone = z1","rack in (r1, r2, r3)"]}`, `{"spread":"zone, rack"}`, `{"spread":"rack, host"}`,
		`{"min_share":{"zone != z0":"70%"}}`, `{"near":{"team0/prod/service-0":"rack"}}`,
		`{"apart":{"team1/prod/*-1":"host"}}`,
	}
	for _, agents := range []int{1_000, 10_000, 100_000} {
		b.Run(fmt.Sprintf("agents=%d", agents), func(b *testing.B) {
			var plain, with time.Duration
			for b.Loop() {
				plain += placeAll(b, agents, nil)
				with += placeAll(b, agents, wishes)
			}
			b.ReportMetric(float64(b.N*placedServices*placedInstances)/with.Seconds(), "placements/s")
			b.ReportMetric(100*plain.Seconds()/with.Seconds(), "%plain")
			b.ReportMetric(0, "ns/op")
		})
	}
}

const placedServices, placedInstances = 500, 20

// placeAll returns how long it takes to place pending services once there are offers.
func placeAll(b *testing.B, agents int, wishes []string) time.Duration {
	w := newWorld(b)
	w.do("lead")
	var jobs []Input
	for i := range placedServices {
		put := benchmarkJob(b, i, placedInstances)
		if i%5 == 1 && wishes != nil {
			if err := json.Unmarshal([]byte(wishes[i/5%len(wishes)]), put.Job.Spec()); err != nil {
				b.Fatal(err)
			}
			job, err := admit.Expand(put.Job.Spec(), nil)
			if err != nil {
				b.Fatal(err)
			}
			put.Job = job
		}
		jobs = append(jobs, Request{ID: uint64(i), Actor: "bench", Op: put})
	}
	w.core.Step(w.now, jobs)
	offers := benchmarkOffers(b, agents)
	runtime.GC()
	placed, began := 0, time.Now()
	for _, call := range w.core.Step(w.now, []Input{offers}).Calls {
		if a, ok := call.(Accept); ok {
			placed += len(a.Launches)
		}
	}
	took := time.Since(began)
	if placed != placedServices*placedInstances {
		b.Fatalf("placed %d of %d", placed, placedServices*placedInstances)
	}
	return took
}
