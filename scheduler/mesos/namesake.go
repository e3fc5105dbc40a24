package mesos

import (
	"context"
	"slices"

	"github.com/mesos/mesos-go/api/v1/lib/master"
)

// Namesake is a registered framework with the driver's name and role that has run tasks.
type Namesake struct {
	ID        string
	LiveTasks int
}

// FindNamesake asks the leading master for a Namesake, connected or not, and returns nil if there is none. isComplete
// is false while a new master waits for agents: it learns of a disconnected framework only from them.
func (d *Driver) FindNamesake(ctx context.Context) (found *Namesake, isComplete bool, err error) {
	address, err := d.detectLeader(ctx)
	if err != nil {
		return nil, false, err
	}
	agents, err := d.operatorCall(ctx, address, master.Call_GET_AGENTS) // first: they bring their frameworks along
	if err != nil {
		return nil, false, err
	}
	isComplete = len(agents.GetGetAgents().GetRecoveredAgents()) == 0
	frameworks, err := d.operatorCall(ctx, address, master.Call_GET_FRAMEWORKS)
	if err != nil {
		return nil, false, err
	}
	var ids []string
	for _, f := range frameworks.GetGetFrameworks().GetFrameworks() {
		info := &f.FrameworkInfo
		if info.Name == d.o.Framework.Name && slices.Contains(info.Roles, d.o.Framework.Role) {
			ids = append(ids, info.GetID().GetValue())
		}
	}
	if len(ids) == 0 {
		return nil, isComplete, nil
	}
	tasks, err := d.operatorCall(ctx, address, master.Call_GET_TASKS)
	if err != nil {
		return nil, false, err
	}
	for _, id := range ids {
		s := Survey{Ended: map[string]string{}}
		s.addTasks(tasks.GetGetTasks(), id)
		if len(s.Tasks)+len(s.Ended) > 0 {
			return &Namesake{ID: id, LiveTasks: len(s.Tasks)}, isComplete, nil
		}
	}
	return nil, isComplete, nil
}
