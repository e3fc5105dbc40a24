package daemon_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/staleness"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/scheduler/daemon"
)

func TestHistory_Deleted(t *testing.T) { bubble.Run(t, testHistoryDeleted) }
func testHistoryDeleted(t *testing.T) {
	s, dir := beginGroup(t, 0), t.TempDir()
	deleteHistory := func() {
		for _, suffix := range []string{"", "-wal", "-shm"} {
			require.NoError(t, os.RemoveAll(filepath.Join(dir, "history.db"+suffix)))
		}
	}
	p := s.start(withJournalIn(dir))
	p.load()
	p.awaitSuccess(p.run(3))
	bubble.Advance(time.Minute)
	require.Empty(t, p.history().Gaps)

	deleteHistory()
	runs := p.run(3)
	p.awaitSuccess(runs)
	p.eventually("it reports the gap", func() bool { return len(p.history().Gaps) == 1 })
	require.EqualValues(t, 1, p.metricValue("perigee_history_errors_total"))
	require.NoError(t, p.end())
	p = s.start(withJournalIn(dir))
	for _, id := range runs {
		_, err := p.PastRun(t.Context(), "etl/prod/load", id)
		require.NoError(t, err, "later runs survive a restart")
	}
	require.Len(t, p.history().Gaps, 1)

	require.NoError(t, p.end())
	deleteHistory()
	p = s.start(withJournalIn(dir))
	p.awaitStored()
	require.Len(t, p.history().Gaps, 1, "a deletion between two starts")
}

func TestJournal_FullDisk(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "a mount")
	testenv.RequireMounts(t)
	dir := t.TempDir()
	require.NoError(t, unix.Mount("tmpfs", dir, "tmpfs", 0, "size=4m"))
	t.Cleanup(func() { require.NoError(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	s := beginGroupWithTaskTime(t, 0, 0)
	p := s.start(withJournalIn(dir))
	p.load()
	p.serve("first", "v1")
	filler := filepath.Join(dir, "filler")
	fillDisk := func() { require.ErrorIs(t, os.WriteFile(filler, make([]byte, 5<<20), 0o600), unix.ENOSPC) }
	stall := func() {
		impatient, err := client.New(p.Base(), client.WithPatience(0))
		require.NoError(t, err)
		s.eventually("the last block is full", func() bool {
			_, _ = impatient.PauseJob(t.Context(), "etl/prod/load", time.Now().String(), client.WriteOptions{})
			return p.status().NotWritable != ""
		})
		p.awaitStaleCause(staleness.UnwritableJournal)
		require.ErrorContains(t, p.Ready(t.Context()), "no space left on device")
		p.requireEndpoint("first")
	}
	fillDisk()
	stall()

	_ = p.end() // it may report the write that has failed
	p.err = nil
	fillDisk()
	started := make(chan struct{})
	p = s.launch(withJournalIn(dir), func(o *daemon.Options) { o.Ready = func() { close(started) } })
	<-started
	stall()
	require.NoError(t, os.Remove(filler))
	s.leader(p)
	p.serve("second", "v1")
}
