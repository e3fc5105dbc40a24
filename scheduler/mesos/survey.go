package mesos

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/master"

	"github.com/perigee-sched/perigee/internal/libprocess"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// Survey is the state of one framework, as reported by a master's operator API.
type Survey struct {
	Master string // host:port
	// Connected means that a scheduler is subscribed as the framework now. WebUI is its URL.
	Connected bool
	WebUI     string
	// Removed means that Mesos no longer accepts the framework's id.
	Removed bool
	// IsRoleInUse means that a framework with the driver's role is registered, even if it is disconnected.
	IsRoleInUse bool
	// Tasks has the non-terminal tasks. Ended has the final states that Mesos still remembers.
	Tasks []SurveyTask
	Ended map[string]string // by id: FINISHED, FAILED …
	// Agents has the hosts of the registered agents, by id. Recovered is the number of agents that a new
	// master still waits for.
	Agents    map[string]string
	Recovered int
	// List has all of these tasks as a scheduler gets them.
	List core.Tasks
}

// SurveyTask is a task that Mesos has.
type SurveyTask struct {
	ID, Name, Agent string
	State           core.MesosState
	Healthy         *bool
}

// Survey queries the leading master for a framework's state. It changes nothing.
func (d *Driver) Survey(ctx context.Context, framework string) (*Survey, error) {
	address, err := d.detectLeader(ctx)
	if err != nil {
		return nil, err
	}
	s := &Survey{Master: address, Ended: map[string]string{}, Agents: map[string]string{}}
	var agents *master.Response_GetAgents
	var tasks *master.Response_GetTasks
	for _, query := range []struct {
		call  master.Call_Type
		apply func(*master.Response)
	}{
		{master.Call_GET_FRAMEWORKS, func(r *master.Response) {
			s.addFrameworks(r.GetGetFrameworks(), framework, d.o.Framework.Role)
		}},
		{master.Call_GET_AGENTS, func(r *master.Response) { agents = r.GetGetAgents() }},
		{master.Call_GET_TASKS, func(r *master.Response) { tasks = r.GetGetTasks() }},
	} {
		response, err := d.operatorCall(ctx, address, query.call)
		if err != nil {
			return nil, err
		}
		query.apply(response)
	}
	s.addAgents(agents)
	s.addTasks(tasks, framework)
	s.List = d.coreTasks(agents, tasks, framework)
	return s, nil
}

// detectLeader finds the leading master, once.
func (d *Driver) detectLeader(ctx context.Context) (address string, err error) {
	masters, err := d.newDetector()
	if err != nil {
		return "", err
	}
	defer masters.close()
	defer context.AfterFunc(ctx, masters.close)()
	if address, err = masters.detect(ctx); err != nil {
		return "", fmt.Errorf("find the leading mesos master: %w", err)
	}
	return address, nil
}

func (s *Survey) addFrameworks(r *master.Response_GetFrameworks, id, role string) {
	for i := range r.GetFrameworks() {
		f := &r.Frameworks[i]
		s.IsRoleInUse = s.IsRoleInUse || slices.Contains(f.FrameworkInfo.Roles, role)
		if f.FrameworkInfo.ID != nil && f.FrameworkInfo.ID.Value == id {
			s.Connected, s.WebUI = f.Connected, f.FrameworkInfo.GetWebUiURL()
		}
	}
	for i := range r.GetCompletedFrameworks() {
		if f := &r.CompletedFrameworks[i]; f.FrameworkInfo.ID != nil && f.FrameworkInfo.ID.Value == id {
			s.Removed = true
		}
	}
}

func (s *Survey) addAgents(r *master.Response_GetAgents) {
	for i := range r.GetAgents() {
		if a := &r.Agents[i].AgentInfo; a.ID != nil {
			s.Agents[a.ID.Value] = a.Hostname
		}
	}
	s.Recovered = len(r.GetRecoveredAgents())
}

func (s *Survey) addTasks(r *master.Response_GetTasks, framework string) {
	for i := range r.GetTasks() {
		s.addTask(&r.Tasks[i], framework)
	}
	for i := range r.GetUnreachableTasks() {
		s.addTask(&r.UnreachableTasks[i], framework)
	}
	for i := range r.GetCompletedTasks() {
		if t := &r.CompletedTasks[i]; t.FrameworkID.Value == framework {
			s.Ended[t.TaskID.Value] = stateName(t.GetState())
		}
	}
}

// addTask adds a task that Mesos does not list as completed. Such a task may still have ended, without being
// acknowledged.
func (s *Survey) addTask(t *mesos.Task, framework string) {
	switch {
	case t.FrameworkID.Value != framework:
		return
	case isTerminal(t.GetState()):
		s.Ended[t.TaskID.Value] = stateName(t.GetState())
		return
	}
	found := SurveyTask{ID: t.TaskID.Value, Name: t.Name, Agent: t.AgentID.Value, State: states[t.GetState()]}
	if n := len(t.Statuses); n > 0 {
		found.Healthy = t.Statuses[n-1].Healthy
	}
	s.Tasks = append(s.Tasks, found)
}

func isTerminal(state mesos.TaskState) bool {
	switch state {
	case mesos.TASK_FINISHED, mesos.TASK_FAILED, mesos.TASK_KILLED, mesos.TASK_ERROR, mesos.TASK_LOST,
		mesos.TASK_DROPPED,
		mesos.TASK_GONE, mesos.TASK_GONE_BY_OPERATOR:
		return true
	}
	return false
}

// stateName is a state without TASK_.
func stateName(state mesos.TaskState) string { return states[state].String() }

// maxOperatorResponse limits a response of the operator API, in bytes. A task takes about a kilobyte.
const maxOperatorResponse = 1 << 30

// operatorACLs has the ACLs that calls need. For most others, Mesos filters the response instead.
var operatorACLs = map[master.Call_Type]string{
	master.Call_GET_FLAGS:                "view_flags",
	master.Call_GET_MAINTENANCE_SCHEDULE: "get_maintenance_schedules",
}

// operatorCall sends a call without arguments to the operator API.
func (d *Driver) operatorCall(ctx context.Context, address string, kind master.Call_Type) (*master.Response, error) {
	call := &master.Call{Type: kind}
	if kind == master.Call_GET_METRICS {
		call.GetMetrics = &master.Call_GetMetrics{} // the master requires it
	}
	body, err := call.Marshal()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", kind, err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/api/v1", bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", kind, err)
	}
	request.Header.Set("Content-Type", protobufType)
	request.Header.Set("Accept", protobufType)
	resp, err := d.do(request)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", kind, err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, maxOperatorResponse))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", kind, err)
	}
	if resp.StatusCode != http.StatusOK {
		if r := libprocess.ParseRejection(resp, string(b), operatorACLs[kind]); r != nil {
			return nil, fmt.Errorf("the master rejects %s: %w", kind, r)
		}
		return nil, fmt.Errorf("%s returned %s: %s", kind, resp.Status, b[:min(len(b), 200)])
	}
	response := new(master.Response)
	if err := response.Unmarshal(b); err != nil {
		return nil, fmt.Errorf("%s: %w", kind, err)
	}
	return response, nil
}
