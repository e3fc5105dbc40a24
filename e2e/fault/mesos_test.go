package fault

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/fault/exchange"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
)

// cluster is a Mesos cluster on this machine for one test: devcluster in its own process, or real Mesos.
type cluster struct {
	runner
	t            *testing.T
	master       string // host:port
	exchangeFile string // file with the recorded messages
}

// runner kills the cluster's processes with SIGKILL and restarts them. Executors keep running.
type runner interface {
	kill() // the master and all agents
	start()
	restartMaster() // agents are left as they are
	SignalMaster(os.Signal) error
	killAgent(host string)
	startAgent(host string)
}

func startCluster(t *testing.T) *cluster {
	t.Helper()
	dir, err := os.MkdirTemp(built.dir, "mesos-")
	require.NoError(t, err)
	require.NoError(t, os.Chmod(dir, 0o755))
	if mesostest.Enabled() {
		return startReal(t, dir)
	}
	own := startDevCluster(t, dir)
	return &cluster{runner: own, t: t, master: own.master, exchangeFile: filepath.Join(dir, "exchanges")}
}

// exchanges returns the messages between schedulers and the master so far.
func (c *cluster) exchanges() ([]exchange.Line, error) {
	return exchange.Read(c.exchangeFile)
}

// killedTasks returns the tasks for which the master received a KILL.
func (c *cluster) killedTasks() (map[string]bool, error) {
	lines, err := c.exchanges()
	if err != nil {
		return nil, err
	}
	all := map[string]bool{}
	for _, l := range lines {
		if l.Kind == "KILL" && l.IsAccepted() {
			all[l.Tasks[0].ID] = true
		}
	}
	return all, nil
}

// operate calls the master's operator API.
func (c *cluster) operate(call map[string]any, response any) error {
	body, err := json.Marshal(call)
	if err != nil {
		return err
	}
	req, err := http.NewRequest(http.MethodPost, "http://"+c.master+"/api/v1", bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Accept", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode > 299 {
		return errors.Join(fmt.Errorf("operator call %s: %s %s", call["type"], resp.Status, text), err)
	}
	if response == nil {
		return nil
	}
	return json.Unmarshal(text, response)
}

// runningTasks returns the states of all tasks that have not ended according to the master.
func (c *cluster) runningTasks() (map[string]string, error) {
	type task struct {
		State string
		ID    struct{ Value string } `json:"task_id"`
	}
	var response struct {
		GetTasks struct {
			Pending     []task `json:"pending_tasks"`
			Tasks       []task
			Unreachable []task `json:"unreachable_tasks"`
			Orphan      []task `json:"orphan_tasks"`
		} `json:"get_tasks"`
	}
	if err := c.operate(map[string]any{"type": "GET_TASKS"}, &response); err != nil {
		return nil, err
	}
	running := map[string]string{}
	g := response.GetTasks
	for _, tasks := range [][]task{g.Pending, g.Tasks, g.Unreachable, g.Orphan} {
		for _, t := range tasks {
			if !terminalStates[t.State] {
				running[t.ID.Value] = t.State
			}
		}
	}
	return running, nil
}

// knownAgents returns the hosts of the master's agents by id, including those that may reregister.
func (c *cluster) knownAgents() (map[string]string, error) {
	type info struct {
		ID       struct{ Value string }
		Hostname string
	}
	var response struct {
		GetAgents struct {
			Agents []struct {
				Info info `json:"agent_info"`
			}
			Recovered []info `json:"recovered_agents"`
		} `json:"get_agents"`
	}
	if err := c.operate(map[string]any{"type": "GET_AGENTS"}, &response); err != nil {
		return nil, err
	}
	known := map[string]string{}
	for _, a := range response.GetAgents.Agents {
		known[a.Info.ID.Value] = a.Info.Hostname
	}
	for _, a := range response.GetAgents.Recovered {
		known[a.ID.Value] = a.Hostname
	}
	return known, nil
}

// hosts returns the agents' hosts in order.
func (c *cluster) hosts() []string {
	c.t.Helper()
	known, err := c.knownAgents()
	require.NoError(c.t, err)
	return slices.Sorted(maps.Values(known))
}

// terminalStates has Mesos's terminal states.
var terminalStates = map[string]bool{"TASK_FINISHED": true, "TASK_FAILED": true, "TASK_KILLED": true, "TASK_LOST": true,
	"TASK_ERROR": true, "TASK_DROPPED": true, "TASK_GONE": true}

// framework is a framework that was not torn down.
type framework struct {
	Connected bool
	Active    bool
	Info      struct {
		ID    struct{ Value string }
		WebUI string `json:"webui_url"`
	} `json:"framework_info"`
}

func (c *cluster) frameworks() ([]framework, error) {
	var response struct {
		GetFrameworks struct{ Frameworks []framework } `json:"get_frameworks"`
	}
	err := c.operate(map[string]any{"type": "GET_FRAMEWORKS"}, &response)
	return response.GetFrameworks.Frameworks, err
}

// subscriber returns the URL of the subscribed scheduler, or "".
func (c *cluster) subscriber() (string, error) {
	all, err := c.frameworks()
	if err != nil {
		return "", err
	}
	if len(all) > 1 {
		return "", fmt.Errorf("the schedulers made %d frameworks of one", len(all))
	}
	for _, f := range all {
		if f.Connected && f.Active {
			return f.Info.WebUI, nil
		}
	}
	return "", nil
}
