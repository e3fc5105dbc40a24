package fault

import (
	"context"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
)

// A leader that stops on request releases its lease, so that its successor need not wait for it to
// expire.
func handedOver(w *world) {
	w.atOnce("SIGTERM", func() time.Duration {
		leader := w.leader()
		begun := time.Now()
		leader.signal(syscall.SIGTERM)
		took := w.awaitWrite(w.awaitLeader(leader)).Sub(begun)
		select {
		case <-leader.Ended:
		case <-time.After(patience):
			require.FailNow(w, "the old leader does not exit", "%s", leader.Stderr)
		}
		require.Zero(w, leader.Cmd.ProcessState.ExitCode(), leader.Stderr)
		leader.start()
		return took
	})
	w.atOnce("step-down", func() time.Duration { return w.stepDown(w.leader()) })
}

// atOnce checks that a handover does not wait for the session timeout. It allows three attempts: a handover
// that waits is always too slow, while one that does not is fast at least once, even on a busy machine.
func (w *world) atOnce(what string, handOver func() time.Duration) {
	w.Helper()
	for try := 1; ; try++ {
		took := handOver()
		w.Logf("%s to the next leader's first write: %v", what, took)
		if took < sessionTimeout {
			return
		}
		require.Less(w, try, 3, "each hand-over took longer than a session")
	}
}

// stepDown asks the leader to step down through a standby. It returns the time until the next leader
// acknowledged a write.
func (w *world) stepDown(leader *scheduler) time.Duration {
	w.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	c := exec.CommandContext(ctx, built.perigee, "scheduler", "step-down")
	c.Env = program.Environment(w.others(leader)[0].url) // the standby forwards the request
	begun := time.Now()
	said, err := c.CombinedOutput()
	require.NoError(w, err, string(said))
	took := w.awaitWrite(w.awaitLeader(leader)).Sub(begun)
	w.awaitStandby(leader)
	return took
}

func rollingRestart(w *world) {
	before, pids := w.living(web)
	for _, s := range w.schedulers {
		w.roll(s)
	}
	w.leader()
	after, _ := w.living(web)
	require.Equal(w, before, after, "tasks were replaced")
	require.NoError(w, pids())
}

// roll restarts a scheduler as an operator would.
func (w *world) roll(s *scheduler) {
	w.Helper()
	s.end(os.Interrupt)
	require.Zero(w, s.Cmd.ProcessState.ExitCode(), s.Stderr)
	s.start()
	eventually(w.T, s.name+" is ready", func() error {
		ctx, cancel := quickly()
		defer cancel()
		return s.Ready(ctx)
	})
}
