package daemon_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/store/storage"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// startupError starts a scheduler that is expected to fail, and returns its error.
func (s *schedulerGroup) startupError(timeout time.Duration, change ...func(*daemon.Options)) string {
	s.Helper()
	o := daemon.Options{Config: s.config(s.zooKeeperAddress()), Log: slog.New(slog.DiscardHandler)}
	for _, c := range change {
		c(&o)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	err := daemon.Run(ctx, o)
	require.Error(s, err)
	return err.Error()
}

// A mistyped path does not create a new cluster.
func TestStart_AtAMistypedPath(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "ZooKeeper")
	s := beginGroup(t, 0)
	s.chroot += "/prod"
	s.leader(s.start())
	mistyped := func(o *daemon.Options) {
		o.Config.Journal.URL = strings.TrimSuffix(o.Config.Journal.URL, "prod") + "prdo"
	}
	for range 2 { // the first attempt must not create anything either
		output := s.startupError(bubble.Timeout, mistyped)
		require.Contains(t, output, "/prdo is empty")
		require.Contains(t, output, "there is a journal nearby, in "+s.chroot)
		require.Contains(t, output, "perigee state create")
	}

	o := daemon.Options{Config: s.config(s.zooKeeperAddress()), Log: slog.New(slog.DiscardHandler)}
	mistyped(&o)
	for _, made := range []bool{true, false} {
		got, err := storage.CreateCluster(t.Context(), o.Config, o.Log)
		require.NoError(t, err)
		require.Equal(t, made, got)
	}
	s.start(mistyped)
}

// write scales a job, and returns the error, or nil on success.
func (p *process) write(instances int) *api.Problem {
	p.Helper()
	impatient, err := client.New(p.Base(), client.WithPatience(0))
	require.NoError(p, err)
	_, err = impatient.ScaleJob(context.Background(), "web/prod/shop", instances, client.WriteOptions{})
	if problem, ok := errors.AsType[*api.Problem](err); ok {
		return problem
	}
	require.NoError(p, err)
	return nil
}

// shop deploys a service without instances.
func (p *process) shop() {
	p.Helper()
	spec, err := api.DecodeSpec([]byte(`{"job":"web/prod/shop","kind":"service","command":"./serve","instances":0,"resources":{"cpus":0.1,"memory":"64MiB"}}`))
	require.NoError(p, err)
	_, err = p.PutJob(context.Background(), spec, client.PutOptions{})
	require.NoError(p, err)
}

// awaitWriteError waits until a write fails with these words, and requires that reads still work.
func (p *process) awaitWriteError(words ...string) {
	p.Helper()
	p.eventually("writes are refused: "+strings.Join(words, ", "), func() bool {
		problem := p.write(1)
		if problem == nil {
			return false
		}
		require.Equal(p, http.StatusServiceUnavailable, problem.Status)
		for _, w := range words {
			if !strings.Contains(problem.Detail, w) {
				return false
			}
		}
		return true
	})
	_, err := p.Job(context.Background(), "web/prod/shop")
	require.NoError(p, err)
}

// awaitWritable waits until writes work again.
func (p *process) awaitWritable() {
	p.Helper()
	p.eventually("writes are done again", func() bool { return p.write(0) == nil })
	p.eventually("it is ready", func() bool { return p.Ready(context.Background()) == nil })
}

// Without a quorum, ZooKeeper is read-only: the state can be read, and writes fail with the reason until
// the quorum is back. A scheduler that starts meanwhile reports why it cannot.
func TestZooKeeper_InReadOnlyMode(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "ZooKeeper")
	s := beginGroup(t, 0)
	servers, err := zktest.StartEnsemble(t.TempDir(), 2, zktest.Options{ReadOnly: true})
	testenv.Require(t, err)
	for _, z := range servers {
		t.Cleanup(z.Close)
	}
	whole := func(o *daemon.Options) {
		o.Config.Journal.URL = "zk://" + strings.Join(zktest.Addresses(servers), ",") + s.chroot
		withShortSession(o)
	}
	leader, standby := s.start(whole), s.start(whole)
	leader, standbys := s.leader(leader, standby)
	standby = standbys[0]
	leader.shop()
	leader.awaitWritable()
	standby.eventually("it knows the job", func() bool {
		_, err := standby.Job(context.Background(), "web/prod/shop")
		return err == nil
	})
	servers[1].Kill()
	const reason = " is in read-only mode"
	leader.awaitWriteError(servers[0].Address+reason, servers[1].Address+": connection refused")
	standby.awaitWriteError("the leader is unknown", servers[0].Address+reason)
	standby.eventually("it shows why", func() bool { return strings.Contains(standby.status().NotWritable, reason) })
	s.eventually("one that starts says so", func() bool { // a busy server may take a while
		output := s.startupError(3*time.Second, whole)
		require.Contains(t, output, "journal.url")
		return strings.Contains(output, servers[0].Address+reason)
	})
	require.NoError(t, servers[1].Restart())
	leader.awaitWritable()
	standby.awaitWritable()
	require.NoError(t, standby.end()) // while ZooKeeper is still available
	require.NoError(t, leader.end())
}

// If ZooKeeper's access lists permit only reads, the scheduler reports that at startup, and rejects writes with the
// reason until they are corrected.
func TestZooKeeper_ThatMayOnlyBeRead(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "ZooKeeper")
	s := beginGroup(t, 0)
	leader := s.start()
	s.leader(leader)
	leader.shop()
	leader.awaitWritable()
	permit := zktest.Permit(t, zooKeeper.Server(t).Address, s.chroot, "perigee:hush")
	permit(zk.PermRead)
	leader.awaitWriteError("not permitted")
	output := s.startupError(bubble.Timeout)
	require.Contains(t, output, s.chroot+" is readable but not writable with these credentials")
	permit(zk.PermAll)
	leader.awaitWritable()
}
