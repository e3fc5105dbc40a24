package devcluster_test

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/devcluster"
)

func TestSimulated_TasksFinishOrAreKilled(t *testing.T) {
	t.Parallel()
	c := start(t, devcluster.Options{Dir: t.TempDir(), Listen: "127.0.0.1:0", AllocationInterval: 10 * time.Millisecond,
		Agents: []devcluster.AgentOptions{{Simulated: &devcluster.Simulation{Starting: true}}}})
	f := subscribe(t, "http://"+c.MasterAddr(), "")
	f.launchAs("short", map[string]any{"data": "MTBtcw=="}) // 10ms
	f.awaitState("short", "TASK_STARTING")
	f.awaitState("short", "TASK_RUNNING")
	f.awaitState("short", "TASK_FINISHED")
	f.launch("long", "whatever")
	f.awaitState("long", "TASK_RUNNING")
	f.call("KILL", map[string]any{"task_id": map[string]any{"value": "long"}})
	killed := f.awaitState("long", "TASK_KILLED")
	require.Equal(t, "SOURCE_EXECUTOR", text(killed, "update", "status", "source"))
	f.launch("torn-down", "whatever")
	f.awaitState("torn-down", "TASK_RUNNING")
	f.call("TEARDOWN", nil)
}

func TestSimulated_AgentsShareAPort(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := start(t, devcluster.Options{Dir: dir, Listen: "127.0.0.1:0",
		Agents: slices.Repeat([]devcluster.AgentOptions{{Simulated: &devcluster.Simulation{}}}, 300)})
	f := subscribe(t, "http://"+c.MasterAddr(), "")
	f.launch("task", "whatever")
	f.awaitState("task", "TASK_RUNNING")
	require.NoDirExists(t, filepath.Join(dir, "agents"))

	containers := func(agent string) (all []map[string]any, err error) {
		resp, err := http.Get("http://" + c.AgentAddr(agent) + "/containers")
		if err != nil {
			return nil, err
		}
		defer resp.Body.Close()
		err = json.NewDecoder(resp.Body).Decode(&all)
		return all, err
	}
	var busy []string
	for _, agent := range c.Agents() {
		all, err := containers(agent)
		require.NoError(t, err)
		for _, x := range all {
			busy = append(busy, agent)
			require.Equal(t, "task", x["executor_id"])
			require.Positive(t, object(x, "statistics")["mem_rss_bytes"])
		}
	}
	require.Len(t, busy, 1, "each agent reports only its own containers")

	require.NoError(t, c.StopAgent("agent2"))
	_, err := containers("agent2")
	require.Error(t, err, "a stopped agent does not respond")
	_, err = containers("agent3")
	require.NoError(t, err)
	require.NoError(t, c.NewAgent("agent2"))
	_, err = containers("agent2")
	require.NoError(t, err)
}
