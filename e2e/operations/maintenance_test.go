package operations

import (
	"errors"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
)

// The restart delay after a failure is longer than this test.
const (
	leaving = `
job: JOB
kind: service
instances: 5
command: exec sleep 3600
env: {VERSION: v1}
resources: {cpus: 0.02, memory: 16MiB, disk: 16MiB}
spread: host
ready: {after: 0s}
restart: {min: 5m, max: 5m}
update: {strategy: canary, steps: [{name: half, instances: 50%, manual: true}], batch: 1, retries: 0, deadline: 2m}
`
	patientRun = `
job: JOB
kind: batch
command: |
  trap 'sleep 1; echo ends >> "$PARAM_GATE.log"; exit 1' TERM
  echo begins >> "$PARAM_GATE.log"
  until test -e "$PARAM_GATE"; do sleep 0.2; done
parameters: {gate: {description: file to wait for}}
resources: {cpus: 0.02, memory: 16MiB, disk: 16MiB}
stop: {grace: 10s}
`
)

// Operators remove agents in every way that Mesos supports. Their tasks immediately run elsewhere: a
// service, a run without retries, and a deploy that a single failure would end.
func TestMaintenance_AgentsLeave(t *testing.T) {
	o := startOperators(t)
	web, shop, report := o.JobName("web"), o.JobName("shop"), o.JobName("report")
	o.Must("deploy", o.JobFile("web", leaving))
	o.Must("deploy", o.JobFile("shop", leaving))
	o.Must("deploy", o.JobFile("report", patientRun))
	gate := filepath.Join(e2e.Built.Dir, program.UniqueName("gate"))
	require.NoError(t, os.WriteFile(gate+".log", nil, 0o666))
	require.NoError(t, os.Chmod(gate+".log", 0o666)) // runs have another user
	o.Must("run", report, "-p", "gate="+gate)
	o.Must("deploy", "--detach", o.JobFile("shop", strings.Replace(leaving, "v1", "v2", 1)))
	o.AwaitPhase(shop, 2, api.PhasePromotion, 1)

	quiesce := func() {
		t.Helper()
		o.AwaitReady(web, 5)
		o.AwaitReady(shop, 5)
		o.Await(report, "it runs", func() bool { return o.GetJob(report).Tasks.Running == 1 })
	}
	// busy returns the agent of the run. Most agents have instances.
	busy := func() string {
		t.Helper()
		quiesce()
		return o.tasksOn("", report)[0].Agent
	}
	empties := func(agent string) {
		t.Helper()
		o.Await(report, "nothing is left on the agent", func() bool { return len(o.tasksOn(agent, "")) == 0 })
		quiesce()
	}

	// Services move before planned maintenance, while runs may continue until it starts.
	agent := busy()
	machine := o.machine(agent)
	o.scheduleMaintenance(machine)
	o.Await(web, "services have left the agent", func() bool {
		return len(o.tasksOn(agent, web))+len(o.tasksOn(agent, shop)) == 0
	})
	quiesce()
	require.Contains(t, o.inverseOfferResponses(), "ACCEPT")
	require.NotEmpty(t, o.tasksOn(agent, report))
	o.operate("START_MAINTENANCE", map[string]any{"machines": []any{machine}})
	empties(agent)
	o.operate("STOP_MAINTENANCE", map[string]any{"machines": []any{machine}})
	returning := machine["hostname"]
	o.restartAgent(returning)
	require.Eventually(t, func() bool {
		all, err := o.Agents(o.Ctx)
		return err == nil && slices.ContainsFunc(all, func(a api.Agent) bool {
			return a.Host == returning && a.Barred == "" && !a.Gone
		})
	}, e2e.Timeout, 50*time.Millisecond, "%s is not used again after its maintenance", returning)

	agent = busy()
	o.mustAgentCall("DRAIN_AGENT", agent, nil)
	empties(agent)
	require.Eventually(t, func() bool { return o.agentCall("REACTIVATE_AGENT", agent, nil) == nil }, e2e.Timeout,
		50*time.Millisecond, "it stays in the state DRAINING")

	agent = busy()
	stays := o.tasksOn(agent, report)
	o.mustAgentCall("DEACTIVATE_AGENT", agent, nil)
	o.Must("bounce", web)
	o.AwaitReady(web, 5)
	require.Empty(t, o.tasksOn(agent, web), "nothing new starts there")
	require.Equal(t, stays[0].ID, o.tasksOn(agent, report)[0].ID, "what ran there runs on")
	o.mustAgentCall("REACTIVATE_AGENT", agent, nil)

	agent = busy()
	require.NoError(t, os.Truncate(gate+".log", 0))
	o.mustAgentCall("DRAIN_AGENT", agent, map[string]any{"mark_gone": true})
	empties(agent)
	require.Eventually(t, func() bool {
		output, err := os.ReadFile(gate + ".log")
		return err == nil && string(output) == "ends\nbegins\n"
	}, e2e.Timeout, 50*time.Millisecond, "the run does not start again before it has ended")
	agent = busy()
	o.mustAgentCall("MARK_AGENT_GONE", agent, nil)
	empties(agent)

	o.Must("promote", shop)
	o.AwaitDeployEnd(shop, 2, api.DeploySucceeded)
	require.NoError(t, os.WriteFile(gate, nil, 0o644))
	o.Await(report, "the run is over", func() bool { return o.GetJob(report).Tasks.Running == 0 })
	runs, err := o.Runs(o.Ctx, report, client.RunFilter{})
	require.NoError(t, err)
	require.Equal(t, "succeeded", runs.Items[0].State, runs.Items[0].Reason)
	require.Zero(t, runs.Items[0].Failures)
	require.Greater(t, runs.Items[0].Attempts, 1)
	for _, job := range []string{web, shop, report} {
		for _, task := range o.AllTasks(job) {
			require.NotEqual(t, "failed", task.State, "%s: %s", task.ID, task.Message)
		}
	}
}

// operators is a world with a Mesos cluster whose agents are removed.
type operators struct {
	*e2e.World
	mesos *e2e.Cluster
}

// startOperators starts a separate cluster, because other tests' tasks would have to move, too.
func startOperators(t *testing.T) *operators {
	t.Helper()
	t.Parallel()
	c := e2e.StartCluster(t, "maintenance", mesostest.Options{Agents: e2e.Agents(5)})
	s, err := c.StartScheduler(t.Context(), "maintenance")
	require.NoError(t, err)
	return &operators{e2e.NewWorld(t, s.URL), c}
}

// restartAgent starts an agent that Mesos has shut down, as a service manager would. devcluster does that by itself.
func (o *operators) restartAgent(host string) {
	o.Helper()
	if o.mesos.Real == nil {
		return
	}
	agent := o.mesos.Real.Agent(host)
	require.NoError(o, agent.AwaitExit())
	require.NoError(o, agent.Start())
}

// tasksOn returns a job's tasks on an agent, or those of all jobs if job is "".
func (o *operators) tasksOn(agent, job string) []api.Task {
	o.Helper()
	page, err := o.Tasks(o.Ctx, client.TaskFilter{Agent: agent, Job: job, Limit: 1000})
	require.NoError(o, err)
	return page.Items
}

// machine returns an agent's machine, as used in maintenance calls.
func (o *operators) machine(agent string) map[string]string {
	o.Helper()
	var response struct {
		GetAgents struct {
			Agents []struct {
				PID  string
				Info struct {
					ID       struct{ Value string }
					Hostname string
				} `json:"agent_info"`
			}
		} `json:"get_agents"`
	}
	require.NoError(o, o.mesos.Operate(map[string]any{"type": "GET_AGENTS"}, &response))
	for _, a := range response.GetAgents.Agents {
		if a.Info.ID.Value == agent {
			_, address, _ := strings.Cut(a.PID, "@")
			ip, _, err := net.SplitHostPort(address)
			require.NoError(o, err)
			return map[string]string{"hostname": a.Info.Hostname, "ip": ip}
		}
	}
	require.FailNow(o, "the master does not list "+agent)
	return nil
}

// scheduleMaintenance sets the maintenance schedule to one machine, in ten minutes.
func (o *operators) scheduleMaintenance(machine map[string]string) {
	o.Helper()
	start := map[string]any{"nanoseconds": time.Now().Add(10 * time.Minute).UnixNano()}
	window := map[string]any{"machine_ids": []any{machine}, "unavailability": map[string]any{"start": start}}
	o.operate("UPDATE_MAINTENANCE_SCHEDULE", map[string]any{"schedule": map[string]any{"windows": []any{window}}})
}

// inverseOfferResponses returns the frameworks' responses to planned maintenance.
func (o *operators) inverseOfferResponses() (all []string) {
	o.Helper()
	var response struct {
		GetMaintenanceStatus struct {
			Status struct {
				DrainingMachines []struct{ Statuses []struct{ Status string } } `json:"draining_machines"`
			}
		} `json:"get_maintenance_status"`
	}
	require.NoError(o, o.mesos.Operate(map[string]any{"type": "GET_MAINTENANCE_STATUS"}, &response))
	for _, m := range response.GetMaintenanceStatus.Status.DrainingMachines {
		for _, s := range m.Statuses {
			all = append(all, s.Status)
		}
	}
	return all
}

// operate sends a call whose arguments are in a field named after it.
func (o *operators) operate(call string, arguments map[string]any) {
	o.Helper()
	require.NoError(o, o.mesos.Operate(map[string]any{"type": call, strings.ToLower(call): arguments}, nil))
}

// agentCall sends an operator's call about an agent.
func (o *operators) agentCall(call, agent string, more map[string]any) error {
	about := map[string]any{"agent_id": map[string]any{"value": agent}}
	maps.Copy(about, more)
	return o.mesos.Operate(map[string]any{"type": call, strings.ToLower(call): about}, nil)
}

func (o *operators) mustAgentCall(call, agent string, more map[string]any) {
	o.Helper()
	err := o.agentCall(call, agent, more)
	if errors.Is(err, e2e.ErrUnknownCall) {
		o.Skipf("the rest of this test needs %s, which came with Mesos 1.9", call)
	}
	require.NoError(o, err)
}
