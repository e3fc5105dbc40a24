package daemon_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/staleness"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
	"github.com/perigee-sched/perigee/scheduler/store/history/pgtest"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

func withJournalIn(dir string) func(*daemon.Options) {
	return func(o *daemon.Options) {
		o.Config.Journal.URL, o.Config.Journal.Credentials = "file://"+filepath.Join(dir, "journal"), ""
		o.Config.History.URL, o.NewCluster = "sqlite://"+filepath.Join(dir, "history.db"), false
	}
}

// serve deploys a service with one instance, and waits until it serves. It returns the deploy's number.
func (p *process) serve(name, version string) uint32 {
	p.Helper()
	spec, err := api.DecodeSpec(fmt.Appendf(nil, `{"job":"web/prod/%s","kind":"service","command":"./%s",
		"ports":["http"],"ready":{"after":"1s"},"resources":{"cpus":0.1,"memory":"64MiB"}}`, name, version))
	require.NoError(p, err)
	_, err = p.PutJob(p.Context(), spec, client.PutOptions{})
	require.NoError(p, err)
	var last api.Deploy
	p.eventually(name+" is deployed", func() bool {
		page, err := p.Deploys(p.Context(), "web/prod/"+name, 1, "")
		require.NoError(p, err)
		last = page.Items[0]
		return last.State == "succeeded"
	})
	return last.Number
}

// tasksInMesos returns the number of live tasks of all frameworks.
func (s *schedulerGroup) tasksInMesos() int {
	s.Helper()
	var state struct {
		GetTasks struct{ Tasks []struct{ State string } } `json:"get_tasks"`
	}
	resp, err := http.Post("http://"+s.master+"/api/v1", "application/json", strings.NewReader(`{"type":"GET_TASKS"}`))
	require.NoError(s, err)
	defer resp.Body.Close()
	require.NoError(s, json.NewDecoder(resp.Body).Decode(&state))
	return len(state.GetTasks.Tasks)
}

func (p *process) awaitRefusal() (older *api.OlderJournal) {
	p.Helper()
	p.eventually("it reports an older journal", func() bool {
		older = p.status().OlderJournal
		return older != nil
	})
	require.ErrorContains(p, p.Ready(p.Context()), "the journal is older")
	require.Empty(p, p.status().Leader)
	require.EqualValues(p, 1, p.metricValue("perigee_journal_older"))
	return older
}

// awaitStaleCause waits until a read is marked as stale for a cause.
func (p *process) awaitStaleCause(cause staleness.Cause) {
	p.Helper()
	p.eventually("reads are marked", func() bool {
		resp, err := http.Get(p.Base() + "/v1/jobs")
		require.NoError(p, err)
		require.NoError(p, resp.Body.Close())
		return resp.Header.Get(staleness.Header) != "" && resp.Header.Get(staleness.CauseHeader) == string(cause)
	})
}

func (p *process) awaitStored() {
	p.Helper()
	index := p.status().Index
	p.eventually("the history is complete", func() bool {
		h := p.history()
		return h.Through >= index && h.Problem == ""
	})
}

// pastDeployEvents returns the IDs of the history's events about successful deploys of a service.
func (p *process) pastDeployEvents(name string) (ids []string) {
	p.Helper()
	p.awaitStored()
	page, err := p.PastEvents(p.Context(), api.HistoryFilter{Job: "web/prod/" + name, Limit: 1000})
	require.NoError(p, err)
	for _, e := range page.Items {
		if e.Type == "dev.perigee.deploy.succeeded" {
			ids = append(ids, e.ID)
		}
	}
	return ids
}

func TestOlderJournal_InADirectory(t *testing.T) { bubble.Run(t, testOlderJournalInADirectory) }
func testOlderJournalInADirectory(t *testing.T) {
	s, dir := beginGroupWithTaskTime(t, 0, 0), t.TempDir()
	journal, copied := filepath.Join(dir, "journal"), filepath.Join(dir, "copy")
	p := s.start(withJournalIn(dir))
	p.serve("first", "v1")
	_, err := p.AcceptJournal(t.Context())
	require.ErrorContains(t, err, "nothing to accept")
	require.NoError(t, p.end())
	require.NoError(t, os.CopyFS(copied, os.DirFS(journal)))
	p = s.start(withJournalIn(dir))
	lostDeploy := p.serve("first", "v2")
	p.serve("second", "v1")
	p.eventually("the first version has stopped", func() bool { return s.tasksInMesos() == 2 })
	require.NoError(t, p.end())
	require.NoError(t, os.RemoveAll(journal))
	require.NoError(t, os.Rename(copied, journal))

	started := make(chan struct{})
	p = s.launch(withJournalIn(dir), func(o *daemon.Options) { o.Ready = func() { close(started) } })
	<-started // or systemd would restart it
	older := p.awaitRefusal()
	require.Equal(t, api.SeenInHistory, older.Missing.In)
	p.awaitStaleCause(staleness.OlderJournal)
	bubble.Advance(5 * time.Minute)
	require.Equal(t, 2, s.tasksInMesos())

	accepted, err := p.AcceptJournal(t.Context())
	require.NoError(t, err)
	require.NotEqual(t, older.Incarnation, accepted.Incarnation)
	s.leader(p)
	require.Greater(t, p.serve("first", "v3"), lostDeploy)
	p.eventually("the unknown tasks are killed", func() bool { return s.tasksInMesos() == 1 })
	events := p.pastDeployEvents("first")
	require.Len(t, events, 3)
	require.Contains(t, events[0], accepted.Incarnation+"-")
	audit, err := p.Audit(t.Context(), api.HistoryFilter{})
	require.NoError(t, err)
	isAcceptance := func(e api.AuditEntry) bool { return e.Operation == "accept-journal" }
	require.True(t, slices.ContainsFunc(audit.Items, isAcceptance))

	require.NoError(t, p.end())
	p = s.start(withJournalIn(dir), withHistory("sqlite://"+filepath.Join(dir, "new.db")))
	require.Equal(t, events[:1], p.pastDeployEvents("first"), "earlier events do not return under new IDs")
}

// dropEntriesAfter makes ZooKeeper lose entries at once. All sessions and the epoch survive, as they do if the copy is
// younger than they are.
func (s *schedulerGroup) dropEntriesAfter(index uint64) {
	s.Helper()
	c, err := zookeeper.Connect(s.Context(), zookeeper.Options{
		Servers: []string{s.zooKeeperAddress()}, Chroot: s.chroot, Credentials: "perigee:hush",
	})
	require.NoError(s, err)
	defer c.Close()
	session, err := c.Session(s.Context())
	require.NoError(s, err)
	s.eventually("the entries are deleted", func() bool {
		names, err := session.Children("log")
		require.NoError(s, err)
		var ops []zookeeper.Op
		for _, name := range names {
			if name > fmt.Sprintf("%010d", index) {
				ops = append(ops, zookeeper.Delete("log/"+name))
			}
		}
		if len(ops) > 0 {
			require.NoError(s, session.Multi(ops...))
		}
		return len(ops) == 0 // the leader may have appended meanwhile
	})
}

func (p *process) requireEndpoint(name string) {
	p.Helper()
	p.eventually(name+" has its endpoint", func() bool {
		e, err := p.Endpoints(p.Context(), "web/prod/"+name)
		return err == nil && len(e.Endpoints) == 1
	})
}

func TestOlderJournal_UnderALeaderAndAStandby(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "ZooKeeper, PostgreSQL")
	shared := withHistory(sharedPostgres(t))
	s := beginGroupWithTaskTime(t, 0, 0)
	leader, standby := s.start(shared), s.start(shared)
	leader.serve("first", "v1")
	copied := leader.status().Index
	leader.serve("second", "v1")
	standby.requireEndpoint("second")
	s.dropEntriesAfter(copied)
	impatient, err := client.New(leader.Base(), client.WithPatience(0))
	require.NoError(t, err)
	_, err = impatient.PauseJob(t.Context(), "web/prod/first", "", client.WriteOptions{})
	require.Error(t, err)

	var elected string
	for _, p := range s.all {
		older := p.awaitRefusal()
		require.Equal(t, api.SeenInMemory, older.Missing.In)
		elected = older.Elected
		p.requireEndpoint("second")
		body, err := p.BackupState(t.Context(), 0)
		require.NoError(t, err)
		state, _, _, err := contents.Read(body)
		require.NoError(t, err)
		require.NoError(t, body.Close())
		require.NotNil(t, state.Get("job/web/prod/second"))
	}
	_, err = impatient.PauseJob(t.Context(), "web/prod/first", "", client.WriteOptions{})
	require.ErrorContains(t, err, "perigee state accept")
	require.Equal(t, 2, s.tasksInMesos())

	other := s.all[slices.IndexFunc(s.all, func(p *process) bool { return p.Base() != elected })]
	_, err = other.AcceptJournal(t.Context())
	require.NoError(t, err)
	leader, standbys := s.leader(s.all...)
	s.eventually("the unknown task is killed", func() bool { return s.tasksInMesos() == 1 })
	leader.serve("third", "v1")
	_, err = leader.StepDown(t.Context())
	require.NoError(t, err)
	standbys[0].serve("third", "v2")
	require.Len(t, standbys[0].pastDeployEvents("third"), 2, "both schedulers write the history")
}

// The scheduler with the newer state cannot reach ZooKeeper, and a new one has neither memory nor a history.
func TestOlderJournal_KnownOnlyToAPeerOutsideTheElection(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "ZooKeeper")
	s := beginGroupWithTaskTime(t, 0, 0)
	holder := s.start(withShortSession, withHistory("none"))
	holder.serve("first", "v1")
	copied := holder.status().Index
	holder.serve("second", "v1")
	holder.proxy.Cut(true)
	s.dropEntriesAfter(copied)

	first, second := s.launch(withHistory("none")), s.launch(withHistory("none"))
	for _, p := range []*process{first, second} {
		require.Equal(t, holder.Base(), p.awaitRefusal().Missing.Scheduler)
		p.requireEndpoint("second")
	}
	if first.status().OlderJournal.Elected != first.Base() {
		first, second = second, first
	}
	require.NoError(t, holder.end())
	require.NoError(t, first.end())
	s.eventually("the last one refuses too", func() bool {
		older := second.status().OlderJournal
		return older != nil && older.Elected == second.Base()
	})
	require.Equal(t, 2, s.tasksInMesos())
}

func sharedPostgres(t *testing.T) (address string) {
	pg, err := pgtest.Start()
	testenv.Require(t, err)
	t.Cleanup(pg.Close)
	address, err = pg.Database()
	require.NoError(t, err)
	return address
}
