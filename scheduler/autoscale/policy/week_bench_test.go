package policy

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// The replay has the scheduler's default intervals. It advances by steps, in which the load is constant.
const (
	step          = 5 * time.Second
	usageInterval = 30 * time.Second
	evaluation    = 15 * time.Second
	startup       = time.Minute
)

// weekOfLoad returns a load in busy instances: 3 at night and 20 at noon, less on the weekend, with noise of 5% that
// lasts for minutes, and about three spikes a day that begin at once, add 30 to 150%, and last 5 to 30 minutes.
func weekOfLoad(seed uint64) []float64 {
	rng := rand.New(rand.NewPCG(seed, 7))
	load := make([]float64, 7*24*time.Hour/step)
	noise, spike, spikeEnd := 0.0, 0.0, 0
	for i := range load {
		days := (time.Duration(i) * step).Hours() / 24
		daily := 17 * (1 - math.Cos(2*math.Pi*days)) / 2
		if days >= 5 {
			daily *= 0.6
		}
		const memory = 0.96
		noise = memory*noise + 0.05*math.Sqrt(1-memory*memory)*rng.NormFloat64()
		if i >= spikeEnd {
			spike = 0
			if rng.IntN(int(8*time.Hour/step)) == 0 {
				spike, spikeEnd = 0.3+1.2*rng.Float64(), i+int(time.Duration(5+rng.IntN(26))*time.Minute/step)
			}
		}
		load[i] = (3 + daily) * (1 + noise) * (1 + spike)
	}
	return load
}

// replay returns the instance-hours as a multiple of two ideals, and the share of time without enough ready instances.
// An ideal has the fewest instances at each moment, and they start at once: one holds the target utilization, and the
// other has no headroom at all.
func replay(a *api.Autoscale, target float64, load []float64) (cost, costOverFull, short float64) {
	readyAt := make([]time.Duration, a.Clamp(roundUp(load[0]/target))) // by instance
	var w Window
	var in Input
	used, ideal, full, busy := 0, 0, 0, 0.0
	for i, need := range load {
		now, ready, warm := time.Duration(i)*step, 0, 0
		for _, at := range readyAt {
			if at <= now {
				ready++
			}
			if at+usageInterval <= now {
				warm++
			}
		}
		used, ideal, full = used+len(readyAt), ideal+a.Clamp(roundUp(need/target)), full+a.Clamp(roundUp(need))
		if need > float64(ready) {
			short++
		}
		busy += min(need/float64(ready), 1) * float64(step) / float64(usageInterval) // instances are throttled
		if now%usageInterval == 0 {                                                  // Prometheus scrapes as often
			in.CPU, in.Query.Value, busy = CPU{Measured: warm, Utilization: busy * float64(warm)}, need, 0
		}
		if now%evaluation != step {
			continue
		}
		in.Now, in.Spec, in.Instances = start.Add(now), a, len(readyAt)
		var d Decision
		d, w = Decide(in, w)
		for len(readyAt) < d.Instances {
			readyAt = append(readyAt, now+startup)
		}
		readyAt = readyAt[:d.Instances]
	}
	return float64(used) / float64(ideal), float64(used) / float64(full), short / float64(len(load))
}

// BenchmarkWeek replays ten weeks of load for each signal, and reports the worst.
func BenchmarkWeek(b *testing.B) {
	for _, percent := range []float64{70, 82} {
		target := percent / 100
		for signal, a := range map[string]*api.Autoscale{
			"cpu": spec(2, api.Portion(fmt.Sprint(percent, "%")), 0), "query": spec(2, "", target),
		} {
			a.Max = 100
			b.Run(fmt.Sprint(signal, "/", percent), func(b *testing.B) {
				var maxCost, maxOverFull, maxShort float64
				for b.Loop() {
					for seed := range uint64(10) {
						cost, overFull, short := replay(a, target, weekOfLoad(seed))
						maxCost, maxOverFull, maxShort = max(maxCost, cost), max(maxOverFull, overFull), max(maxShort, short)
					}
				}
				b.ReportMetric(100*(maxCost-1), "%-above-ideal")
				b.ReportMetric(100*(maxOverFull-1), "%-above-no-headroom")
				b.ReportMetric(100*maxShort, "%-of-time-short")
			})
		}
	}
}
