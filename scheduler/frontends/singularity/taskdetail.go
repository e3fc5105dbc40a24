package singularity

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	migrate "github.com/perigee-sched/perigee/migrate/singularity"
)

// taskDetail is a task with its request and its placement.
type taskDetail struct {
	ID      *taskID     `json:"taskId"`
	Request taskRequest `json:"taskRequest"`
	Offer   offer       `json:"offer"`
	Mesos   mesosTask   `json:"mesosTask"`
}

type taskRequest struct {
	Request object `json:"request"`
	Pending object `json:"pendingTask"`
	Deploy  object `json:"deploy"`
}

// mesosID is an ID as Mesos writes it.
type mesosID struct {
	Value string `json:"value"`
}

type offer struct {
	Host     string  `json:"hostname"`
	Agent    mesosID `json:"agentId"`
	OldAgent mesosID `json:"slaveId"` // before version 1.5
}

type mesosTask struct {
	ID        mesosID          `json:"taskId"`
	Name      string           `json:"name"`
	Agent     mesosID          `json:"agentId"`
	OldAgent  mesosID          `json:"slaveId"`
	Resources []map[string]any `json:"resources"`
	Command   object           `json:"command,omitempty"`
	Container object           `json:"container,omitempty"`
}

// toTaskDetail converts a task of a request's job.
func (c *call) toTaskDetail(resolver idResolver, r *migrate.Request, t *api.Task) *taskDetail {
	id, agent, s := resolver.toTaskID(r.ID, t), mesosID{t.Agent}, c.specOf(t)
	out := &taskDetail{
		id, taskRequest{r.Fields, c.toPendingTask(resolver, r.ID, t), toDefinition(r.ID, id.Deploy, s)},
		offer{t.Host, agent, agent}, mesosTask{mesosID{t.ID}, r.ID, agent, agent, mesosResources(t), nil, nil},
	}
	if s == nil {
		return out
	}
	// Clients find a task's address in these.
	variables, mappings := []object{{"name": "TASK_HOST", "value": t.Host}}, []object{}
	for i, name := range s.Ports {
		port := t.Ports[name]
		variables = append(variables, object{"name": "PORT" + strconv.Itoa(i), "value": formatNumber(port)})
		mappings = append(mappings, object{"hostPort": port, "containerPort": s.ListenPort(name, port)})
	}
	out.Mesos.Command = object{"environment": object{"variables": variables}}
	if s.Image != "" {
		out.Mesos.Container = object{"type": "DOCKER", "docker": object{"image": s.Image, "portMappings": mappings}}
	}
	return out
}

// specOf returns the spec of a task, or nil if it is no longer known. Most tasks have that of the one before.
func (c *call) specOf(t *api.Task) *api.Spec {
	if d := c.lastDeploy; d == nil || d.Job != t.Job || d.Number != t.Deploy {
		c.lastDeploy, _ = c.Deploy(c.Context(), t.Job, t.Deploy)
	}
	return cmp.Or(c.lastDeploy, new(api.Deploy)).Spec
}

func (c *call) toPendingTask(resolver idResolver, request string, t *api.Task) object {
	out := object{"pendingTaskId": resolver.toPendingTaskID(request, t)}
	if t.Run != "" {
		if r, err := c.Run(c.Context(), t.Job, t.Run); err == nil {
			out["runId"] = cmp.Or(r.Group, r.ID)
		}
	}
	return out
}

// mesosResources returns a task's resources in Mesos's format. Clients read its ports from there, in order.
func mesosResources(t *api.Task) []map[string]any {
	out := []map[string]any{}
	if t.Asked != nil {
		scalar := func(name string, n float64) {
			out = append(out, map[string]any{"name": name, "type": "SCALAR", "scalar": map[string]float64{"value": n}})
		}
		scalar("cpus", t.Asked.CPUs)
		scalar("mem", float64(t.Asked.Memory)/float64(api.MiB))
	}
	if len(t.Ports) > 0 {
		ranges := []map[string]uint32{}
		for _, port := range slices.Sorted(maps.Values(t.Ports)) {
			ranges = append(ranges, map[string]uint32{"begin": port, "end": port})
		}
		out = append(out, map[string]any{"name": "ports", "type": "RANGES", "ranges": map[string]any{"range": ranges}})
	}
	return out
}

// minListed is how long the task of a RUN_ONCE request is among the active ones. Clients poll for it there every few
// seconds, and would miss one that ends at once.
const minListed = 5 * time.Second

func isListed(t *api.Task, now time.Time) bool {
	return t.LaunchedAt != nil && (t.EndedAt == nil || now.Sub(*t.LaunchedAt) < minListed)
}

func (c *call) listAllTasks() (any, error) {
	out := []*taskDetail{}
	err := c.forEachRequest(func(j *api.Job) error {
		r := toRequest(j)
		tasks, err := c.allTasks(client.TaskFilter{
			Job: j.Job, Agent: c.pathVar("agent"), Ended: r.Type == migrate.TypeRunOnce,
		})
		if err != nil || len(tasks) == 0 {
			return err
		}
		resolver, err := c.newIDResolver(j.Job)
		if err != nil {
			return err
		}
		for i := range tasks {
			if t := &tasks[i]; isListed(t, time.Now()) {
				out = append(out, c.toTaskDetail(resolver, r, t))
			}
		}
		return nil
	})
	return out, err
}

// findTask returns the task in the path, with its request and a resolver for the request's deploy IDs.
func (c *call) findTask() (t *api.Task, r *migrate.Request, resolver idResolver, err error) {
	t, err = c.Task(c.Context(), c.taskArg())
	if hasStatus(err, http.StatusNotFound) {
		return nil, nil, nil, reject(http.StatusNotFound, "Couldn't find task with id %s", c.pathVar("task"))
	}
	if err != nil {
		return nil, nil, nil, err
	}
	j, err := c.Job(c.Context(), t.Job)
	if err != nil || !c.isRequest(j) {
		return t, &migrate.Request{ID: t.Job, Document: migrate.Document{Fields: object{"id": t.Job}}}, formatNumber,
			nil //nolint:nilerr // the job was removed, or is no request
	}
	resolver, err = c.newIDResolver(t.Job)
	return t, toRequest(j), resolver, err
}

func (c *call) getTaskHistory() (any, error) {
	t, request, resolver, err := c.findTask()
	if err != nil {
		return nil, err
	}
	return map[string]any{
		"task": c.toTaskDetail(resolver, request, t), "taskUpdates": resolver.toUpdates(request.ID, t),
		"directory": t.Sandbox,
	}, nil
}

func (c *call) killTask() (any, error) {
	var body actionBody
	if err := c.decodeChecked(migrate.ActionSchema, &body); err != nil {
		return nil, err
	}
	t, request, resolver, err := c.findTask()
	if err != nil {
		return nil, err
	}
	if t.EndedAt != nil {
		return nil, reject(http.StatusNotFound, "No active task with id %s", c.pathVar("task"))
	}
	if _, err := c.KillTask(c.Context(), t.ID, body.Message, client.WriteOptions{}); err != nil {
		return nil, err
	}
	return map[string]any{
		"taskId":      resolver.toTaskID(request.ID, t),
		"cleanupType": "USER_REQUESTED",
		"timestamp":   time.Now().UnixMilli(),
		"message":     body.Message,
	}, nil
}
