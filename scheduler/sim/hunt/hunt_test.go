package hunt

import (
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testtier"
)

const defaultSeeds = 25

var (
	first = flag.Uint64("hunt.first", 1, "the first seed")
	seeds = flag.Uint64("hunt.seeds", defaultSeeds, "how many seeds to run")
	trace = flag.Bool("hunt.trace", false, "print each request before it is sent")
)

// operations must all be accepted with the default seeds, or else the generator has stopped producing valid requests.
var operations = []string{"PutJob", "PutGroup", "PlanJobs", "RollBack", "RemoveJob", "ScaleJob", "StartRuns",
	"Backfill", "SettleTask", "CancelRun", "CancelRuns", "SetPool", "SetSecret", "CreateWebhook"}

func TestHunt(t *testing.T) {
	testtier.Require(t, testtier.Test)
	accepted, peak := map[string]int{}, Cost{}
	for seed := *first; seed < *first+*seeds; seed++ {
		var sent strings.Builder
		out := io.Writer(&sent)
		if *trace {
			fmt.Println("seed", seed)
			out = os.Stdout
		}
		report := Run(seed, out)
		if len(report.Failures) > 0 {
			t.Errorf("seed %d: %s\nRepeat it with -hunt.first %d -hunt.seeds 1. It sent:\n%s",
				seed, report.Failures[0], seed, &sent)
		}
		peak = peak.Max(report.Peak)
		for name, n := range report.Accepted {
			accepted[name] += n
		}
	}
	t.Logf("highest costs of a step: %s\naccepted requests: %v", peak, accepted)
	if *seeds >= defaultSeeds {
		for _, name := range operations {
			require.Positive(t, accepted[name], "no %s was accepted", name)
		}
	}
}
