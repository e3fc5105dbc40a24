package fault

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// TestUnconfirmed restarts the master while an agent is down. The leader and a standby report the agent's task as
// unconfirmed until the agent returns, and the task is neither replaced nor taken out of routing.
func TestUnconfirmed(t *testing.T) {
	t.Parallel()
	w := &world{T: t, whole: t, zookeeper: sharedZooKeeper(t), mesos: startCluster(t)}
	chroot := program.UniqueName("/fault/unconfirmed")
	for i := range 2 {
		s := newScheduler(t,
			schedulerOptions{name: fmt.Sprintf("%s-scheduler-%d", t.Name(), i+1), cluster: "unconfirmed",
				zookeepers: zktest.Addresses(w.zookeeper), chroot: chroot, credentials: credentials,
				master: w.mesos.master})
		w.schedulers = append(w.schedulers, s)
		s.start()
	}
	w.awaitLeader(nil)
	w.responses = &responses{at: map[string]time.Time{}}
	w.put(&api.Spec{Job: web, Kind: api.KindService, Instances: new(1), Resources: small(),
		Command: "exec sleep 1000000",
		Ready:   &api.Ready{After: new(api.Duration(0))}})
	w.awaitReady(web, 1)
	before := w.onlyTask(web)

	w.mesos.killAgent(before.Host)
	w.mesos.restartMaster()
	explained := web + "/0 is unconfirmed: its agent " + before.Host + " has not returned"
	for _, s := range w.schedulers {
		eventually(t, s.name+" explains the task", func() error { return s.shows("explain "+web, explained) })
		output, err := s.cli("explain " + web)
		require.NoError(t, err, output)
		require.NotContains(t, output, "No task is waiting or failing")
		require.NoError(t, s.shows("status", "1/1 ready (1 unconfirmed)"))
		require.NoError(t, s.shows("status "+web, explained))
		require.Contains(t, w.jobPage(s, web), "0</a> on "+before.Host+" is unconfirmed")
	}

	w.mesos.startAgent(before.Host)
	for _, s := range w.schedulers {
		eventually(t, s.name+" has the task confirmed", func() error {
			return s.shows("explain "+web, "No task is waiting or failing")
		})
		require.NotContains(t, w.jobPage(s, web), "is unconfirmed")
	}
	after := w.onlyTask(web)
	require.Equal(t, before.ID, after.ID)
	require.True(t, after.Ready)

	// The advice for a dead machine works.
	w.mesos.killAgent(before.Host)
	w.mesos.restartMaster()
	s := w.schedulers[0]
	eventually(t, "the task is unconfirmed again", func() error { return s.shows("explain "+web, explained) })
	output, err := s.cli("agent drain " + before.Host + " --reason dead --detach")
	require.NoError(t, err, output)
	eventually(t, "a replacement is ready", func() error { return s.shows("status "+web, "stopping: replaced by") })
	w.mesos.startAgent(before.Host)
	w.awaitReady(web, 1)
}

// onlyTask returns the task of a job that has had exactly one.
func (w *world) onlyTask(job string) api.Task {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), timeout)
	defer cancel()
	page, err := w.leader().Tasks(ctx, client.TaskFilter{Job: job, Ended: true})
	require.NoError(w, err)
	require.Len(w, page.Items, 1)
	return page.Items[0]
}

// jobPage returns the HTML of a job's page.
func (w *world) jobPage(s *scheduler, job string) string {
	w.Helper()
	resp, err := http.Get(s.url + "/ui/jobs/" + job)
	require.NoError(w, err)
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	require.NoError(w, err)
	require.Equal(w, http.StatusOK, resp.StatusCode, string(page))
	return string(page)
}

// cli runs a perigee command against the scheduler, and returns its output.
func (s *scheduler) cli(command string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	c := exec.CommandContext(ctx, built.perigee, strings.Fields(command)...)
	c.Env = program.Environment(s.url)
	output, err := c.CombinedOutput()
	return string(output), err
}

// shows returns an error unless the output of a perigee command contains want.
func (s *scheduler) shows(command, want string) error {
	output, err := s.cli(command)
	if err == nil && !strings.Contains(output, want) {
		err = fmt.Errorf("no %q", want)
	}
	if err != nil {
		return fmt.Errorf("perigee %s: %w in:\n%s", command, err, output)
	}
	return nil
}
