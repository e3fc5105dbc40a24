package devcluster

import (
	"strconv"
	"strings"

	mesos "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/devcluster/model"
	"github.com/perigee-sched/perigee/devcluster/wire"
)

// state returns the response to /state. Clients use it to find sandbox directories.
func (a *agentProcess) state() wire.Object {
	a.c.mu.Lock()
	defer a.c.mu.Unlock()
	id := a.c.model.AgentID(a.name)
	frameworks, order := map[string]wire.Object{}, []any{}
	for _, e := range a.c.model.Executors(a.name) {
		f := frameworks[e.Framework]
		if f == nil {
			f = wire.Object{"id": e.Framework, "executors": []any{}, "completed_executors": []any{}}
			frameworks[e.Framework] = f
			order = append(order, f)
		}
		f["executors"] = append(f["executors"].([]any), a.executorState(id, e))
	}
	attributes := wire.Object{}
	for _, attr := range a.spec.Attributes {
		if attr.Text != nil {
			attributes[attr.Name] = attr.Text.GetValue()
		}
	}
	return wire.Object{"id": id, "hostname": a.spec.Hostname, "pid": "slave(1)@" + a.addr(), "version": model.Version,
		"frameworks": order, "completed_frameworks": []any{}, "attributes": attributes,
		"resources": legacyResources(a.spec.Resources)}
}

func (a *agentProcess) executorState(agentID string, e model.ExecutorView) wire.Object {
	tasks, queued, completed := []any{}, []any{}, []any{}
	for _, t := range e.Launched {
		tasks = append(tasks, taskState(t))
	}
	for _, t := range e.Queued {
		queued = append(queued, wire.Object{"id": t.TaskID.Value, "name": t.Name, "slave_id": agentID})
	}
	for _, t := range e.Completed {
		completed = append(completed, taskState(t))
	}
	role := ""
	if len(e.Used) > 0 {
		role = e.Used[0].GetAllocationInfo().GetRole()
	}
	return wire.Object{"id": e.Info.ExecutorID.Value, "name": e.Info.GetName(), "source": e.Info.GetSource(),
		"container": e.Container, "role": role, "resources": legacyResources(e.Used),
		"directory": a.sandboxDir(agentID, e.Framework, e.Info.ExecutorID.Value, e.Container),
		"tasks":     tasks, "queued_tasks": queued, "completed_tasks": completed}
}

func taskState(t *mesos.Task) wire.Object {
	return wire.Object{"id": t.TaskID.Value, "name": t.Name, "framework_id": t.FrameworkID.Value,
		"slave_id": t.AgentID.Value, "state": t.GetState().String(), "resources": legacyResources(t.Resources)}
}

// legacyResources returns resources in the format of endpoints older than the v1 API, which add up all reservations.
func legacyResources(resources []mesos.Resource) wire.Object {
	out := wire.Object{}
	ranges := map[string]mesos.Ranges{}
	for i := range resources {
		if r := &resources[i]; r.Scalar != nil {
			sum, _ := out[r.Name].(float64)
			out[r.Name] = sum + r.Scalar.Value
		} else if r.Ranges != nil {
			ranges[r.Name] = append(ranges[r.Name], r.Ranges.Range...)
		}
	}
	for name, all := range ranges {
		var parts []string
		for _, x := range all.Sort().Squash() {
			parts = append(parts, strconv.FormatUint(x.Begin, 10)+"-"+strconv.FormatUint(x.End, 10))
		}
		out[name] = "[" + strings.Join(parts, ", ") + "]"
	}
	return out
}
