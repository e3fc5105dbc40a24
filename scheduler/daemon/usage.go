package daemon

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage"
)

func (p *process) openUsage(registry *prometheus.Registry, agents http.RoundTripper) error {
	p.usage = usage.New(usage.Options{
		Interval: p.Config.Mesos.UsageInterval.Std(), IsLeader: p.leads, Transport: agents,
		Log: p.Log.With("part", "usage"),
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
		Running: func(task string) (time.Time, bool) {
			t := p.engine.View().Task(task)
			if t == nil || !isOnAgent(t) {
				return time.Time{}, false
			}
			return time.UnixMilli(t.LaunchedAt), true
		},
	})
	failures := counter("perigee_usage_failures_total",
		"Times that an agent did not report the usage of its tasks.", p.usage.Failed.Load)
	measured := gauge("perigee_usage_measured_tasks", "Tasks whose usage this leader has measured.",
		func() float64 { return float64(p.usage.Measured()) })
	if err := errors.Join(registry.Register(failures), registry.Register(measured)); err != nil {
		return fmt.Errorf("register metrics: %w", err)
	}
	return nil
}

// isOnAgent reports whether a task is placed on an agent and has not ended.
func isOnAgent(t *record.Task) bool { return t.AgentUrl != "" && !t.State.Terminal() }
