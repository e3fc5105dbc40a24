package daemon_test

import (
	"fmt"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

const (
	waitingRuns = 85_000
	// sizesWindow is for how long the CPU time of the other team's runs is measured.
	sizesWindow = 4 * time.Second
)

// queueSizes queues runs of which each agent fits one. The function that it returns sends nothing, and reports
// cpu-us/run: the CPU time for each run of the other team. The goal for many sizes is twice that for one.
func (t *tenant) queueSizes(sizes int) func() []byte {
	spec := program(object{"kind": "batch"})
	spec["resources"] = object{"cpus": 30, "memory": "8MiB", "max": object{"memory": "100GiB"}}
	t.startWith(heavyWork, spec)
	for first := 0; first < waitingRuns; first += api.MaxRunsPerCall {
		runs := make([]object, api.MaxRunsPerCall)
		for i := range runs {
			runs[i] = object{"resources": object{"memory": fmt.Sprintf("%dMiB", 16+(first+i)%sizes)}}
		}
		t.call("POST", heavyWork+"/runs", object{"runs": runs})
	}
	return func() []byte {
		before := t.cpuTime()
		time.Sleep(sizesWindow)
		used := t.cpuTime() - before
		t.ReportMetric(float64(used.Microseconds())/float64(sizesWindow/writeEvery), "cpu-us/run")
		return nil
	}
}

func (t *tenant) cpuTime() time.Duration {
	var usage syscall.Rusage
	require.NoError(t, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
