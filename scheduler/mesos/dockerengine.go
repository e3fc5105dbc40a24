package mesos

import (
	"context"
	"strings"
	"time"

	"github.com/mesos/mesos-go/api/v1/lib/master"
)

// DockerOutages returns when a launch last failed because an agent could not reach its Docker engine, by host. Agents do
// not report the engine's state, so this reads the ended tasks that the master at address remembers.
func (d *Driver) DockerOutages(ctx context.Context, address string) (map[string]time.Time, error) {
	agents, err := d.operatorCall(ctx, address, master.Call_GET_AGENTS)
	if err != nil {
		return nil, err
	}
	tasks, err := d.operatorCall(ctx, address, master.Call_GET_TASKS)
	if err != nil {
		return nil, err
	}
	survey, outages := Survey{Agents: map[string]string{}}, map[string]time.Time{}
	survey.addAgents(agents.GetGetAgents())
	for _, t := range tasks.GetGetTasks().GetCompletedTasks() {
		for _, s := range t.Statuses {
			host, at := survey.Agents[t.AgentID.Value], time.Unix(int64(s.GetTimestamp()), 0)
			if host != "" && strings.HasPrefix(s.GetMessage(), "Failed to launch container") &&
				strings.Contains(strings.ToLower(s.GetMessage()), "connect to the docker") && at.After(outages[host]) {
				outages[host] = at
			}
		}
	}
	return outages, nil
}
