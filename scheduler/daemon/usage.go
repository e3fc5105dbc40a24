package daemon

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/discovery/directory"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
)

func (p *process) openUsage(registry *prometheus.Registry, agents http.RoundTripper) error {
	p.usage = usage.New(usage.Options{
		Interval: p.Config.Mesos.UsageInterval.Std(), IsLeader: p.leadsSettled, Transport: agents,
		Log: p.Log.With("part", "usage"), OnMeasurement: p.recorder.AddMeasurement,
		Agents: func() []*usage.Agent {
			known := map[string]*usage.Agent{}
			p.engine.View().Tasks("", func(t *record.Task) bool {
				if !isOnAgent(t) || t.State == record.TaskState_TASK_STATE_UNREACHABLE {
					return true
				}
				a := known[t.AgentUrl]
				if a == nil {
					a = &usage.Agent{URL: t.AgentUrl, Host: t.Host, CurrentTasks: map[string]string{}}
					known[t.AgentUrl] = a
				}
				a.Tasks++
				if executor := t.Executor(); executor != t.Id {
					a.CurrentTasks[executor] = t.Id
				}
				return true
			})
			return slices.Collect(maps.Values(known))
		},
		Running: func(task string) *record.Task {
			t := p.engine.View().Task(task)
			if t == nil || !isOnAgent(t) {
				return nil
			}
			return t
		},
	})
	failures := counter("perigee_usage_failures_total",
		"Times that an agent did not report the usage of its tasks.", p.usage.Failed.Load)
	measured := gauge("perigee_usage_measured_tasks", "Tasks whose usage this leader has measured.",
		func() float64 { return float64(p.usage.Measured()) })
	unsaved := counter("perigee_usage_write_errors_total",
		"Attempts to record the usage of jobs in the history that failed.", p.recorder.Failed.Load)
	err := errors.Join(registry.Register(failures), registry.Register(measured), registry.Register(unsaved))
	if err != nil {
		return fmt.Errorf("register metrics: %w", err)
	}
	return nil
}

// settlePerTask is how long a new leader waits for each task before it measures and records usage. Both begin with a
// pass over all tasks, which would compete with its first launches.
const settlePerTask = 3 * time.Microsecond

// leadsSettled reports whether this scheduler leads, and that wait is over.
func (p *process) leadsSettled() bool {
	if !p.leads() {
		return false
	}
	v := p.engine.View()
	led := time.Duration(p.recorder.Archive.Now()-v.Leader().GetElectedAt()) * time.Millisecond
	return led.Abs() >= (time.Duration(v.NumTasks()) * settlePerTask).Truncate(time.Second) // the clock may be set back
}

const (
	// usageSizeDivisor gives past usage a quarter of history.size at most.
	usageSizeDivisor = 4
	// maxUsageInMemory limits past usage on a scheduler without a history.
	maxUsageInMemory = 32 << 20
)

// newRecorder returns the recorder of past usage. It uses the engine and the API only once it runs.
func (p *process) newRecorder() *usage.Recorder {
	now, specs := time.Now, directory.NewSpecs()
	if p.Now != nil {
		now = p.Now
	}
	o := usage.RecorderOptions{
		Archive: &rollup.Archive{
			Store: new(rollup.Memory), MaxBytes: maxUsageInMemory, Now: func() int64 { return now().UnixMilli() },
		},
		Interval: p.Config.Mesos.UsageInterval.Std(), IsLeader: p.leadsSettled, Log: p.Log.With("part", "usage"),
		Peers: func() []rollup.Source { return p.api.UsagePeers() },
		Tasks: func() iter.Seq[*record.Task] {
			v := p.engine.View()
			return func(yield func(*record.Task) bool) { v.Tasks("", yield) }
		},
		Requested: func(t *record.Task) (cpus, memory uint32) {
			if t.Memory != 0 {
				return t.Cpus, t.Memory
			}
			spec := specs.Get(p.engine.View().Deploy(t.Job, t.Deploy)) // an early version launched the task
			if spec == nil {
				return 0, 0
			}
			needs := spec.Spec.Needs()
			return uint32(math.Round(needs.CPUs * 1000)), uint32(math.Ceil(needs.Memory.Mebi()))
		},
	}
	if h := p.history; h != nil {
		o.Archive.Store, o.Archive.MaxBytes = h, int64(p.Config.History.Size)/usageSizeDivisor
		o.PastTasks = h.TasksSince
		_, o.Shared = h.Through()
	}
	o.Services = p.serviceInstances
	return usage.NewRecorder(o)
}

// serviceInstances yields the instances of the services that want any.
func (p *process) serviceInstances(yield func(usage.Instances) bool) {
	for f := range p.api.JobStats {
		if f.Wanted > 0 && !yield(usage.Instances{Job: f.Job, Ready: f.Tasks.Ready, Wanted: f.Wanted}) {
			return
		}
	}
}

// accountFinished passes the tasks that have ended to the recorder.
func (p *process) accountFinished(d engine.Durable) {
	p.recorder.AddFinished(d.Finished)
	if p.history != nil {
		return
	}
	// Without a history, the last tasks of a removed job leave only their events.
	for _, published := range d.Events {
		if e := published.Event; e.Type == "task.killed" && p.engine.View().Task(e.Task) == nil {
			p.recorder.AddFinished([]record.Message{
				&record.Task{Id: e.Task, State: record.TaskState_TASK_STATE_KILLED, EndedAt: e.At},
			})
		}
	}
}

// accountEnds wraps deliver, and passes the timestamps of terminal updates to the recorder. The record of a task has
// only the time at which the update arrived, which is much later after an outage.
func accountEnds(r *usage.Recorder, deliver engine.Deliver) engine.Deliver {
	var subscribedAt atomic.Int64
	return func(ctx context.Context, inputs ...core.Input) error {
		for _, input := range inputs {
			switch in := input.(type) {
			case core.Subscribed:
				subscribedAt.Store(r.Archive.Now())
			case core.Update:
				ends := in.State == core.MesosFinished || in.State == core.MesosFailed || in.State == core.MesosKilled
				if ends && len(in.UUID) > 0 { // the response to a reconciliation has its own time
					r.AddEnd(in.Task, in.Timestamp, subscribedAt.Load())
				}
			}
		}
		return deliver(ctx, inputs...)
	}
}

// isOnAgent reports whether a task is placed on an agent and has not ended.
func isOnAgent(t *record.Task) bool { return t.AgentUrl != "" && !t.State.Terminal() }
