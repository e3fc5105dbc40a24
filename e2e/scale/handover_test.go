package scale

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// handovers is how often the leader changes, as in a rolling upgrade of three schedulers.
const handovers = 3

// handover has the measurements of a handover to a new standby.
type handover struct {
	loaded time.Duration // from the start of the standby until it is ready
	// From the step-down until the next leader has accepted a run, has subscribed to Mesos, and has launched the run.
	accepted, subscribed, launched time.Duration
	formerPeakMiB                  float64
}

// handOverRepeatedly replaces the leader several times, and returns the last one, which has yet to reconcile.
func (s *scheduler) handOverRepeatedly(tasks int) (leader *scheduler, all []handover) {
	leader = s
	for i := range handovers {
		start := time.Now()
		next := s.startScheduler(fmt.Sprintf("next-%d", i))
		h := handover{loaded: time.Since(start)}
		h.accepted, h.subscribed, h.launched = leader.handOver(next)
		h.formerPeakMiB = leader.peakMiB()
		all = append(all, h)
		if testing.Verbose() {
			s.Logf("handover %d: accepted after %v, launched after %v", i+1, h.accepted, h.launched)
		}
		if len(all) < handovers {
			next.awaitReconciliation(tasks)
			next.requireNoLoss()
			require.NoError(s, leader.process.End(s.Context(), syscall.SIGTERM))
		}
		leader = next
	}
	return leader, all
}

// handOver makes a standby the leader, and returns how long it took to accept a run, to subscribe, and to launch it.
func (s *scheduler) handOver(next *scheduler) (accepted, subscribed, launched time.Duration) {
	s.await("the standby stands for election", 100*time.Millisecond, func() bool {
		status, err := next.api.Scheduler(s.Context())
		require.NoError(s, err)
		return len(status.Schedulers) == 2 && status.Lag != nil && *status.Lag == 0
	})
	start := time.Now()
	_, err := s.api.StepDown(s.Context())
	require.NoError(s, err)
	// Until then, the run would be forwarded to the former leader, and wait for a process that hardly gets the CPU.
	_, err = next.process.Stderr.Await(s.Context(), "elected leader")
	require.NoError(s, err)
	s.renice(formerLeaderNiceness)
	written, err := next.api.StartRuns(s.Context(), probeJob, make([]api.NewRun, 1), client.WriteOptions{})
	require.NoError(s, err)
	accepted = time.Since(start)
	_, err = next.process.Stderr.Await(s.Context(), "subscribed to mesos")
	require.NoError(s, err)
	subscribed = time.Since(start)
	s.await("the run is launched", 10*time.Millisecond, func() bool {
		run, err := next.api.Run(s.Context(), probeJob, written.Runs[0])
		require.NoError(s, err)
		task, err := next.api.Task(s.Context(), run.Task)
		require.NoError(s, err)
		return task.Agent != ""
	})
	return accepted, subscribed, time.Since(start)
}

// median returns the median of one of the times, in seconds.
func median(all []handover, of func(handover) time.Duration) float64 {
	times := make([]time.Duration, len(all))
	for i, h := range all {
		times[i] = of(h)
	}
	slices.Sort(times)
	return times[len(times)/2].Seconds()
}
