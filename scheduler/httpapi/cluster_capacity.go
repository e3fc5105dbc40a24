package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/query/capacity"
	"github.com/perigee-sched/perigee/scheduler/record"
)

type queueInput struct {
	ReadParams
	CPUs   float64 `query:"cpus" minimum:"0" maximum:"1024" doc:"CPUs of a new machine; by default those of the agent that it is modeled on"`
	Memory string  `query:"memory" maxLength:"32" doc:"Memory of a new machine, such as 64GiB; by default that of the agent that it is modeled on"`
	Like   string  `query:"like" maxLength:"255" doc:"Host name of an agent whose attributes and roles a new machine has; by default the newest that is open to all jobs"`
	Within string  `query:"within" maxLength:"32" doc:"Time in which the queue is to be empty, from 1m to 24h; 10m by default"`
}

type idleInput struct {
	ReadParams
	Within string `query:"within" maxLength:"32" doc:"How far ahead to look, from 1m to 24h; 10m by default"`
	Limit  int    `query:"limit" minimum:"1" maximum:"100" default:"10" doc:"How many agents to return at most"`
}

// maxQueued limits the length of each list in a queue response.
const maxQueued = 100

// capacityState returns the input of capacity estimates.
func (s *handlerDeps) capacityState(v *engine.View) *capacity.State {
	return &capacity.State{Now: time.Now().UnixMilli(), Observed: v.Observed,
		Tasks:  func(yield func(*record.Task) bool) { v.Tasks("", yield) },
		Deploy: v.Deploy, Volumes: func(yield func(*record.Volume) bool) { v.Volumes("", yield) },
		Spec: func(job string, deploy uint32) *api.Spec {
			if p := s.specs.Get(v.Deploy(job, deploy)); p != nil {
				return &p.Spec
			}
			return nil
		}}
}

// queueState is like capacityState, but has only the sum of the services whose instances are all placed. These are most
// of a large cluster, and each scrape of the metrics needs the queue.
func (s *handlerDeps) queueState(v *engine.View) *capacity.State {
	state := s.capacityState(v)
	var others []string
	isSetAside := jobsOnSetAsideAgents(v)
	v.Jobs("", func(r *record.Job) bool {
		f := s.finder.FactsOf(v, r)
		isSettled := f.Kind == api.KindService && f.Tasks.Pending+f.Tasks.Unreachable == 0
		if isSettled && !f.Pinned && !isSetAside[r.Key] {
			state.Settled = state.Settled.Plus(f.Requested).Plus(v.Observed.Overhead.Times(f.Placed))
		} else {
			others = append(others, r.Key)
		}
		return true
	})
	state.Tasks = func(yield func(*record.Task) bool) {
		more := true
		for i := 0; i < len(others) && more; i++ {
			v.JobTasks(others[i], "", func(t *record.Task) bool { more = yield(t); return more })
		}
	}
	return state
}

// jobsOnSetAsideAgents returns the jobs that may have tasks outside the shared capacity.
func jobsOnSetAsideAgents(v *engine.View) map[string]bool {
	jobs := map[string]bool{}
	for i := range v.Observed.Agents {
		if a := &v.Observed.Agents[i]; capacity.IsSetAside(a) {
			v.AgentTasks(a.ID, "", func(t *record.Task) bool {
				jobs[t.Job] = true
				return true
			})
		}
	}
	return jobs
}

// newMachine returns a hypothetical machine modeled on the agent at host or, if host is "", on the agent that joined
// last, preferring usable and shared ones. It returns nil if there is no such agent.
func newMachine(v *engine.View, host string) *placement.Status {
	lastJoined := func(matches func(*placement.Status) bool) (found *placement.Status) {
		joined := int64(-1)
		for i := range v.Observed.Agents {
			a := &v.Observed.Agents[i]
			if at := v.Agent(a.ID).GetJoinedAt(); at > joined && matches(a) {
				found, joined = a, at
			}
		}
		return found
	}
	isUsable := func(a *placement.Status) bool { return a.UnschedulableReason() == "" }
	hasSize := func(a *placement.Status) bool { return a.Total != placement.Amounts{} }
	var found *placement.Status
	if host != "" {
		found = lastJoined(func(a *placement.Status) bool { return a.Host == host })
	} else {
		found = cmp.Or(
			lastJoined(func(a *placement.Status) bool { return capacity.IsShared(a) && isUsable(a) }),
			lastJoined(func(a *placement.Status) bool { return capacity.IsShared(a) && hasSize(a) }),
			lastJoined(isUsable), lastJoined(hasSize))
	}
	if found == nil {
		return nil
	}
	machine := capacity.Emptied(found)
	machine.ID, machine.Host = "new", "new"
	machine.Dedications = dedicationsOf(v, machine) // without that of the model's host
	return machine
}

// defaultHorizon is how far ahead capacity estimates reach by default.
const defaultHorizon = 10 * time.Minute

func parseHorizon(text string) (time.Duration, error) {
	d, err := parseDuration("query.within", text, 24*time.Hour)
	if err == nil && text != "" && d < time.Minute {
		err = invalidInput("query.within", text, "is %s: it must be from 1m to 24h", api.Duration(d))
	}
	return cmp.Or(d, defaultHorizon), err
}

func (s clusterHandlers) getQueue(ctx context.Context, v *engine.View, in *queueInput) (*opResponse[api.Queue], error) {
	horizon, err := parseHorizon(in.Within)
	if err != nil {
		return nil, err
	}
	var memory api.Bytes
	if in.Memory != "" {
		if err := memory.UnmarshalText([]byte(in.Memory)); err != nil {
			return nil, invalidInput("query.memory", in.Memory, "%v", err)
		}
		if memory < api.MiB || memory > 64*api.TiB {
			return nil, invalidInput("query.memory", in.Memory, "is %s: it must be from 1MiB to 64TiB", memory)
		}
	}
	machine := newMachine(v, in.Like)
	switch {
	case machine == nil && in.Like != "":
		return nil, newProblem(http.StatusNotFound, "there is no agent on %s", in.Like).withKind("not-found")
	case machine == nil && (in.CPUs == 0 || memory == 0):
		return nil, newProblem(http.StatusUnprocessableEntity,
			"there are no agents that a new machine could be like: give cpus and memory")
	case machine == nil:
		full := placement.Support{Run: true, Bridge: true}
		machine = &placement.Status{
			ID:     "new",
			Host:   "new",
			Active: true,
			Total:  placement.Amounts{Disk: 1 << 40},
			Images: placement.Images{Mesos: full, Docker: full},
		}
	}
	size := machine.Total
	if in.CPUs != 0 {
		size.CPUs = int64(in.CPUs * 1000)
	}
	if memory != 0 {
		size.Memory = int64(memory.Mebi() * 1000)
	}
	machine = capacity.Resized(*machine, size)
	q := capacity.Queue(s.queueState(v), machine, horizon.Milliseconds())
	q.Machine, q.Within, q.Like = resources(machine.Total), api.Duration(horizon), in.Like
	for i := range v.Observed.Agents {
		if v.Observed.Agents[i].UnschedulableReason() == "" {
			q.Agents++
		}
	}
	sees := callerOf(ctx).sees
	q.Waiting = slices.DeleteFunc(q.Waiting, func(w api.QueuedNeed) bool { return !sees(w.Job) })
	q.Groups = slices.DeleteFunc(q.Groups, func(g api.QueuedGroup) bool { return !sees(g.Job) })
	q.More = max(len(q.Waiting), len(q.Groups)) > maxQueued
	q.Waiting, q.Groups = q.Waiting[:min(len(q.Waiting), maxQueued)], q.Groups[:min(len(q.Groups), maxQueued)]
	return reply(*q), nil
}

func (s clusterHandlers) getIdleAgents(
	_ context.Context, v *engine.View, in *idleInput,
) (*opResponse[api.IdleAgents], error) {
	horizon, err := parseHorizon(in.Within)
	if err != nil {
		return nil, err
	}
	return reply(*capacity.Idle(s.capacityState(v), horizon.Milliseconds(), in.Limit)), nil
}

// Queue returns the waiting work, and how many more agents like the newest one would start it within ten minutes. It
// returns nil if there are no agents.
func (s *handlerDeps) Queue() *api.Queue {
	v := s.Scheduler.View()
	machine := newMachine(v, "")
	if machine == nil {
		return nil
	}
	return capacity.Queue(s.queueState(v), machine, defaultHorizon.Milliseconds())
}
