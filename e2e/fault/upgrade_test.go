package fault

import (
	"fmt"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// rollTo restarts schedulers with another binary.
func (w *world) rollTo(binary string, schedulers ...*scheduler) {
	w.Helper()
	for _, s := range schedulers {
		s.binary = binary
		w.roll(s)
	}
}

// makeLeader makes leaders step down until the given scheduler leads.
func (w *world) makeLeader(s *scheduler) {
	w.Helper()
	for range w.schedulers {
		leader := w.leader()
		if leader == s {
			return
		}
		w.awaitStandby(s)
		w.stepDown(leader)
	}
	require.Same(w, s, w.leader())
}

// edit deploys a new spec of a job, and waits until the cron has fired and another run has ended.
func (w *world) edit(reason string) {
	w.Helper()
	deploy := w.put(&api.Spec{Job: idle, Kind: api.KindBatch, Command: "true # " + reason, Resources: small()}).Deploy
	w.awaitDeployed(idle, deploy)
	w.awaitEvents(tick, "run.succeeded", 1)
	w.awaitEvents(sums, "run.succeeded", 2)
}

// awaitEvents waits for a number of further events of a type for a job.
func (w *world) awaitEvents(job, typ string, more int) {
	w.Helper()
	count := func() (n int, err error) {
		return n, w.journal.read(func() error {
			for _, e := range w.journal.events {
				if e.Job == job && e.Type == typ {
					n++
				}
			}
			return nil
		})
	}
	before, err := count()
	require.NoError(w, err)
	eventually(w.T, fmt.Sprintf("%d more of %s are told of %s", more, typ, job), func() error {
		n, err := count()
		if err == nil && n < before+more {
			err = fmt.Errorf("there were %d, and are %d", before, n)
		}
		return err
	})
}
