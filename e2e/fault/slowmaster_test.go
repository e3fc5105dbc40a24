package fault

import (
	"fmt"
	"io"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
)

// TestSlowMaster withholds the CPU from the master while tasks should start, for longer than a deploy's
// deadline. Perigee says why they wait, stays subscribed, and loses no task.
func TestSlowMaster(t *testing.T) {
	t.Parallel()
	const deadline = 10 * time.Second
	w, s := newSingleScheduler(t, startCluster(t))
	w.put(sleeper(elastic, 3))
	w.awaitReady(elastic, 3)
	huge := sleeper(idle, 1) // stays pending, so that the scheduler holds offers
	huge.Resources.CPUs = 1000
	w.put(huge)
	awaitMetric(t, s, "perigee_mesos_offers", 3)

	require.NoError(t, w.mesos.SignalMaster(syscall.SIGSTOP))
	resume := func() { require.NoError(t, w.mesos.SignalMaster(syscall.SIGCONT)) }
	defer resume()
	w.put(sleeper(lone, 6)) // uses all offers
	late := sleeper(web, 1)
	late.Update = &api.Update{Deadline: api.Duration(deadline)}
	w.put(late)
	awaitMetric(t, s, "perigee_mesos_response_seconds", (deadline + time.Second).Seconds())
	require.NoError(t, s.shows("explain "+web, "waits for the Mesos master, which takes"))
	require.NoError(t, s.shows("explain "+idle, "fits on none of 3 agents"))
	require.Contains(t, startPage(t, s), "Mesos is slow")
	metrics, err := s.metrics()
	require.NoError(t, err)
	require.EqualValues(t, 16, metrics[launchWindow])
	require.EqualValues(t, 6, metrics[launchesInFlight])

	resume()
	w.awaitDeployed(web, 1)
	w.awaitReady(lone, 6)
	requireNoLoss(t, s, 3+6+1)
}

// TestStarvedMaster starts more tasks than the initial window while a real master runs for 0.3% of the time. The
// scheduler's calls do not pass the recording proxy, which would end their pipelining.
func TestStarvedMaster(t *testing.T) {
	const instances = 80
	agent := mesostest.AgentOptions{Resources: "cpus:80;mem:16384;disk:204800"}
	mesos := mesostest.New(t, mesostest.Options{Agents: []mesostest.AgentOptions{agent, agent},
		AgentFlags: []string{"--executor_registration_timeout=5mins"}})
	w, s := newSingleScheduler(t, &cluster{runner: realMesos{mesos, t}, t: t, master: mesos.Master()})
	awaitMetric(t, s, "perigee_agents", 2)

	require.NoError(t, mesos.SignalMaster(syscall.SIGSTOP))
	w.put(sleeper(web, instances))
	w.put(sleeper(elastic, instances))
	for start := time.Now(); time.Since(start) < time.Minute; {
		<-time.After(1500 * time.Millisecond)
		require.NoError(t, mesos.SignalMaster(syscall.SIGCONT))
		<-time.After(5 * time.Millisecond)
		require.NoError(t, mesos.SignalMaster(syscall.SIGSTOP))
		m, err := s.metrics()
		require.NoError(t, err)
		t.Logf("%2.0f s: %v launched, %v in flight, window %v, response %v s, %v disconnects",
			time.Since(start).Seconds(),
			m["perigee_launches_total"], m[launchesInFlight], m[launchWindow], m["perigee_mesos_response_seconds"],
			m["perigee_mesos_disconnects_total"])
	}
	require.NoError(t, mesos.SignalMaster(syscall.SIGCONT))
	awaitMetric(t, s, "perigee_launches_total", 2*instances)
	w.awaitReady(web, instances)
	w.awaitReady(elastic, instances)
	requireNoLoss(t, s, 2*instances)
}

const (
	launchWindow     = `perigee_mesos_window_tasks{kind="launch"}`
	launchesInFlight = `perigee_mesos_in_flight_tasks{kind="launch"}`
)

func newSingleScheduler(t *testing.T, mesos *cluster) (*world, *scheduler) {
	t.Helper()
	s := newScheduler(t,
		schedulerOptions{name: t.Name(), cluster: "slow", directory: t.TempDir(), master: mesos.master})
	s.start()
	return &world{T: t, whole: t, mesos: mesos, schedulers: []*scheduler{s},
		responses: &responses{at: map[string]time.Time{}}}, s
}

func sleeper(job string, instances int) *api.Spec {
	return &api.Spec{Job: job, Kind: api.KindService, Instances: &instances, Resources: small(),
		Command: "exec sleep 1000000", Ready: &api.Ready{After: new(api.Duration(0))}}
}

func requireNoLoss(t *testing.T, s *scheduler, tasks int) {
	t.Helper()
	metrics, err := s.metrics()
	require.NoError(t, err)
	require.EqualValues(t, 1, metrics["perigee_mesos_subscriptions_total"])
	require.EqualValues(t, tasks, metrics["perigee_launches_total"], "no task was replaced")
}

func awaitMetric(t *testing.T, s *scheduler, name string, atLeast float64) {
	t.Helper()
	eventually(t, fmt.Sprintf("%s reaches %v", name, atLeast), func() error {
		metrics, err := s.metrics()
		switch {
		case err != nil:
			return err
		case metrics["perigee_mesos_disconnects_total"] > 0:
			return violation{fmt.Errorf("the subscription ended:\n%s", lastLines(s.Stderr.String(), 3))}
		case metrics[name] < atLeast:
			return fmt.Errorf("it is %v", metrics[name])
		}
		return nil
	})
}

func startPage(t *testing.T, s *scheduler) string {
	t.Helper()
	resp, err := http.Get(s.url + "/ui")
	require.NoError(t, err)
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return string(page)
}
