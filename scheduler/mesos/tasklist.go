package mesos

import (
	"context"
	"strings"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/master"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/core"
)

func isListTasks(c core.Call) bool {
	_, ok := c.(core.ListTasks)
	return ok
}

// listTasksLoop responds to each ListTasks until ctx ends. Failures are logged, and retried with increasing delay.
func (s *session) listTasksLoop(ctx context.Context) error {
	d := s.driver
	ctx = withRequestTimeout(ctx, d.o.StallTimeout)
	backoff := retry.Backoff{Min: d.o.MinAgentsInterval, Max: d.o.MaxAgentsInterval}
	for failures := 0; ; {
		select {
		case <-d.tasksDue:
		case <-ctx.Done():
			return ctx.Err()
		}
		list, err := s.listTasks(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err == nil {
			failures = 0
			d.outbox.put(list)
			continue
		}
		d.log.Warn("cannot list tasks", "error", err)
		failures++
		if retry.Sleep(ctx, backoff.Delay(failures)) != nil {
			return ctx.Err()
		}
		signal(d.tasksDue)
	}
}

// listTasks lists the agents first, so that it has the tasks of each one.
func (s *session) listTasks(ctx context.Context) (core.Tasks, error) {
	agents, err := s.driver.operatorCall(ctx, s.master, master.Call_GET_AGENTS)
	if err != nil {
		return core.Tasks{}, err
	}
	tasks, err := s.driver.operatorCall(ctx, s.master, master.Call_GET_TASKS)
	if err != nil {
		return core.Tasks{}, err
	}
	return s.driver.coreTasks(agents.GetGetAgents(), tasks.GetGetTasks(), s.launcher.framework.Value), nil
}

func (d *Driver) coreTasks(
	agents *master.Response_GetAgents, tasks *master.Response_GetTasks, framework string,
) core.Tasks {
	list, urls := core.Tasks{Agents: map[string]string{}}, map[string]string{}
	for i := range agents.GetAgents() {
		a := &agents.Agents[i]
		id := a.AgentInfo.GetID().GetValue()
		list.Agents[id], urls[id] = a.AgentInfo.Hostname, d.withAgentScheme(listedURL(a))
	}
	for _, group := range [][]mesos.Task{tasks.GetTasks(), tasks.GetUnreachableTasks(), tasks.GetCompletedTasks()} {
		for i := range group {
			if t := &group[i]; t.FrameworkID.Value == framework {
				list.Tasks = append(list.Tasks, listedTask(t, urls[t.AgentID.Value]))
			}
		}
	}
	return list
}

func listedTask(t *mesos.Task, agentURL string) core.ListedTask {
	listed := core.ListedTask{
		ID: t.TaskID.Value, Name: t.Name, Agent: t.AgentID.Value, AgentURL: agentURL, State: states[t.GetState()],
	}
	if n := len(t.Statuses); n > 0 {
		listed.Healthy = t.Statuses[n-1].Healthy
	}
	for i := range t.Resources {
		if id := volumeOf(&t.Resources[i]); id != "" {
			listed.Volume = id
			break
		}
	}
	if ports := t.GetDiscovery().GetPorts().GetPorts(); len(ports) > 0 {
		listed.Ports = make(map[string]uint32, len(ports))
		for _, p := range ports {
			listed.Ports[strings.TrimSuffix(p.GetName(), traefikSuffix(t.Discovery.GetName()))] = p.Number
		}
	}
	return listed
}
