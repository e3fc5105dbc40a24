package daemon_test

import (
	"errors"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/daemon"
)

// refusedStart runs a scheduler that must refuse to start a second cluster.
func (s *schedulerGroup) refusedStart(change ...func(*daemon.Options)) *daemon.SecondClusterError {
	s.Helper()
	o := daemon.Options{Config: s.config(bubble.ClosedAddress), Log: slog.New(slog.DiscardHandler)}
	for _, c := range change {
		c(&o)
	}
	err := daemon.Run(s.Context(), o)
	refusal, ok := errors.AsType[*daemon.SecondClusterError](err)
	require.True(s, ok, "%v", err)
	return refusal
}

func withoutMesos(o *daemon.Options) { o.Config.Mesos.Master = bubble.ClosedAddress }

func namesIn(t *testing.T, dir string) []string {
	names, err := filepath.Glob(filepath.Join(dir, "*"))
	require.NoError(t, err)
	return names
}

func TestFirstStart_MissingJournal(t *testing.T) { bubble.Run(t, testFirstStartMissingJournal) }
func testFirstStartMissingJournal(t *testing.T) {
	s, dir := beginGroupWithTaskTime(t, 0, 0), t.TempDir()
	journal, away := filepath.Join(dir, "journal"), filepath.Join(t.TempDir(), "journal")
	p := s.start(withJournalIn(dir))
	p.serve("first", "v1")
	require.NoError(t, p.end())
	require.NoError(t, os.Rename(journal, away))
	before := namesIn(t, dir)

	require.Contains(t, s.refusedStart(withJournalIn(dir), withoutMesos).Evidence, "the history has")
	require.Equal(t, before, namesIn(t, dir))
	empty := t.TempDir() // the history was on the same disk
	refusal := s.refusedStart(withJournalIn(empty))
	require.Contains(t, refusal.Evidence, "runs 1 task")
	require.Empty(t, namesIn(t, empty))
	for _, choice := range []string{"put the journal back", "perigee state restore", "--new-cluster"} {
		require.ErrorContains(t, refusal, choice)
	}

	require.NoError(t, os.Rename(away, journal))
	p = s.start(withJournalIn(dir))
	p.requireEndpoint("first")
	s.start(withJournalIn(t.TempDir()), func(o *daemon.Options) { o.Config.Mesos.FrameworkName = "other" })
	require.NoError(t, p.end())

	require.NoError(t, os.RemoveAll(journal))
	p = s.start(withJournalIn(dir), func(o *daemon.Options) { o.NewCluster = true })
	p.serve("second", "v1")
	require.NoError(t, p.end())
	require.Len(t, s.start(withJournalIn(dir)).pastDeployEvents("second"), 1, "the flag is needed only once")
}

func TestFirstStart_MesosRespondsLater(t *testing.T) { bubble.Run(t, testFirstStartMesosRespondsLater) }
func testFirstStartMesosRespondsLater(t *testing.T) {
	s := beginGroupWithTaskTime(t, 0, 0)
	startWithoutMesos := func(dir string) {
		p := s.launch(withJournalIn(dir), withoutMesos)
		s.eventually("it leads", func() bool { return p.status().Role == api.RoleLeader })
		resp, err := http.Get(p.Base() + "/v1/endpoints")
		require.NoError(t, err)
		resp.Body.Close()
		require.Equal(t, http.StatusServiceUnavailable, resp.StatusCode, "routers keep their backends")
		require.NoError(t, p.end())
	}
	first, second := t.TempDir(), t.TempDir()
	startWithoutMesos(first)
	p := s.start(withJournalIn(first))
	p.serve("first", "v1")
	require.NoError(t, p.end())

	startWithoutMesos(second)
	require.ErrorContains(t, s.refusedStart(withJournalIn(second)), "move the new journal away")
	require.Equal(t, 1, s.tasksInMesos())
}
