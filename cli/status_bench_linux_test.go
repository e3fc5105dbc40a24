package cli_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli"
)

// BenchmarkBacklog runs commands about a job with 50,000 queued runs, against a scheduler in the same process. It
// reports the median time of a command, and the lines that it prints.
func BenchmarkBacklog(b *testing.B) {
	const job, runs = "shop/test/load", 50_000
	base := startScheduler(b, func(what string, isMet func() bool) {
		require.Eventually(b, isMet, time.Minute, 10*time.Millisecond, what)
	}).Base()
	run := func(b *testing.B, stdin string, args ...string) string {
		var out, errs bytes.Buffer
		streams := cli.Streams{In: strings.NewReader(stdin), Out: &out, Err: &errs}
		require.Zero(b, cli.Run(b.Context(), append(args, "--api", base), streams), errs.String())
		return out.String()
	}
	run(b, "job: "+job+"\nkind: batch\ncommand: ./load\nresources: {cpus: 60, memory: 64MiB}\n", "deploy", "-")
	for range runs / api.MaxRunsPerCall {
		run(b, "", "run", job, "--count", fmt.Sprint(api.MaxRunsPerCall))
	}
	for name, command := range map[string]string{
		"Status": "status " + job, "Explain": "explain " + job, "Events": "event list -n 5",
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			var took []time.Duration
			var out string
			for b.Loop() {
				began := time.Now()
				out = run(b, "", strings.Fields(command)...)
				took = append(took, time.Since(began))
			}
			slices.Sort(took)
			b.ReportMetric(took[len(took)/2].Seconds()*1000, "p50-ms")
			b.ReportMetric(float64(strings.Count(out, "\n")), "lines")
		})
	}
}
