package zk

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// A reader must not put the entries of an older journal that has grown again on top of those that it has lost.
func TestLeadAfterFollowStartsOverIfEntriesWereReplaced(t *testing.T) {
	t.Parallel()
	chroot := server.Chroot(t)
	c := connect(t, chroot)
	first := openOn(t, c)
	at := fill(t, first, lead(t, first), 3)
	standby, k := openOn(t, connect(t, chroot)), new(recorder)
	stop := follow(t, standby, k)
	waitFor(t, k, 3)
	require.ErrorIs(t, stop(), context.Canceled)

	s, err := c.Session(t.Context())
	require.NoError(t, err)
	require.NoError(t, s.Multi(zookeeper.Delete(logPath(3))))
	require.ErrorIs(t, first.Append(t.Context(), []*record.Entry{entryAt(at, 10)}), journal.ErrFenced)
	fill(t, first, lead(t, first), 3)

	again := new(recorder)
	_, err = standby.Lead(t.Context(), again)
	require.NoError(t, err)
	require.Equal(t, upTo(5), again.seen())
}
