package startup

import (
	"flag"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
)

var baseline = flag.String("baseline", "", "absolute path of another build of perigee to compare with")

// BenchmarkHelp reports the median time of `perigee --help`. With -baseline, the two programs alternate.
func BenchmarkHelp(b *testing.B) {
	perigee, err := program.Perigee("../..", b.TempDir())
	require.NoError(b, err)
	var own, other []float64
	for b.Loop() {
		own = append(own, helpMillis(b, perigee))
		if *baseline != "" {
			other = append(other, helpMillis(b, *baseline))
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(own), "ms")
	if *baseline != "" {
		b.ReportMetric(median(other), "baseline-ms")
		b.ReportMetric(median(own)/median(other), "x-baseline")
	}
}

func helpMillis(b *testing.B, perigee string) float64 {
	cmd := exec.Command(perigee, "--help")
	cmd.Env = program.Environment("")
	start := time.Now()
	require.NoError(b, cmd.Run())
	return time.Since(start).Seconds() * 1000
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
