package zk

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/store/lease"
)

func TestNewerCandidateLeadsOnlyOnceOlderSchedulersAreGone(t *testing.T) {
	t.Parallel()
	chroot := server.Chroot(t)
	older := open(t, chroot, Options{Address: "older:1"})
	term := acquire(t, older)
	newer := open(t, chroot, Options{Address: "newer:1", RecordVersion: 1})
	won := acquireAsync(t, newer)
	hasCandidates := func(want int) func([]lease.Member) bool {
		return func(all []lease.Member) bool {
			return len(all) == 2 && all[0].Candidate == (want > 0) && all[1].Candidate == (want > 1)
		}
	}
	awaitMembers(t, older, "the newer scheduler queues", hasCandidates(2))

	require.NoError(t, term.Release(t.Context()))
	awaitMembers(t, older, "the newer scheduler gives up its turn", hasCandidates(0))
	term = acquire(t, older)
	awaitMembers(t, older, "the newer scheduler queues again", hasCandidates(2))
	require.Empty(t, won)

	require.NoError(t, term.Release(t.Context()))
	require.NoError(t, older.Close())
	older.client.Close()
	select {
	case <-won:
	case <-time.After(timeout):
		require.Fail(t, "the newer scheduler leads")
	}
}
