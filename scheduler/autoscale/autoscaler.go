// Package autoscale scales services by their load.
//
// The leader evaluates each autoscaled service once per interval: it reads the signals, asks package policy, and
// submits any change to core, which admits and records it. An evaluation that changes nothing writes nothing. Only the
// stabilization windows are in memory, and a new leader starts them over.
package autoscale

import (
	"context"
	"hash/crc32"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/autoscale/policy"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/discovery/directory"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage"
)

const (
	// tick is how often services that are due are looked for.
	tick = time.Second
	// queriesPerTeam limits a team's concurrent queries, so that slow ones delay no other team.
	queriesPerTeam = 8
	// planTimeout is how long a plan waits for a query.
	planTimeout = 3 * time.Second
)

// Options configure an Autoscaler. All are required.
type Options struct {
	Engine     *engine.Engine
	Interval   time.Duration // between two evaluations of a service
	Policy     admit.Policy
	Prometheus *Prometheus
	// Usage measures tasks, at its own interval.
	Usage *usage.Meter
	Log   *slog.Logger
}

// Autoscaler scales services while this scheduler leads.
type Autoscaler struct {
	Options
	// Evaluations counts all evaluations, and Incomplete those with missing, stale or invalid data.
	Evaluations, Incomplete atomic.Uint64

	specs *directory.Specs

	mu       sync.Mutex
	services map[string]*service
	queries  map[string]*semaphore.Weighted // by team
}

// New returns an Autoscaler. Call Run to start it.
func New(o Options) *Autoscaler {
	return &Autoscaler{Options: o, specs: directory.NewSpecs(), queries: map[string]*semaphore.Weighted{}}
}

// Run scales services during each leadership, until ctx ends. It returns nil.
func (a *Autoscaler) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		leading, cancel, _, err := a.Engine.LeaderContext(ctx)
		if err != nil {
			<-ctx.Done() // the engine has ended, and reports why
			break
		}
		a.lead(leading)
		cancel()
	}
	return nil
}

func (a *Autoscaler) lead(ctx context.Context) {
	var wg sync.WaitGroup
	for since := time.Now(); ctx.Err() == nil; retry.Sleep(ctx, min(tick, a.Interval)) {
		for _, s := range a.takeDue(time.Now(), since) {
			wg.Go(func() {
				defer s.busy.Store(false)
				s.evaluate(ctx)
			})
		}
	}
	wg.Wait()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.services = nil
}

// takeDue updates the set of services, and returns those to evaluate now, marked as busy.
func (a *Autoscaler) takeDue(now, leadingSince time.Time) (due []*service) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.services == nil {
		a.services = map[string]*service{}
	}
	a.Engine.View().Jobs("", func(r *record.Job) bool {
		if r.Autoscaling == nil || r.Removing {
			return true
		}
		s := a.services[r.Key]
		if s == nil || s.createdAt != r.CreatedAt {
			// The offset spreads the evaluations over the interval.
			offset := time.Duration(crc32.ChecksumIEEE([]byte(r.Key))) * time.Millisecond % a.Interval
			s = &service{Autoscaler: a, job: r.Key, createdAt: r.CreatedAt, leadingSince: leadingSince,
				next: now.Add(offset), limitedAt: now}
			a.services[r.Key] = s
		}
		s.seenAt = now
		if !now.Before(s.next) && s.busy.CompareAndSwap(false, true) {
			s.next, due = s.next.Add(now.Sub(s.next).Truncate(a.Interval)+a.Interval), append(due, s)
		}
		return true
	})
	maps.DeleteFunc(a.services, func(_ string, s *service) bool { return !s.seenAt.Equal(now) })
	return due
}

// Evaluation returns the latest evaluation of a service, or nil if this scheduler has made none.
func (a *Autoscaler) Evaluation(job string) *api.AutoscaleEvaluation {
	a.mu.Lock()
	defer a.mu.Unlock()
	if s := a.services[job]; s != nil {
		return s.latest.Load()
	}
	return nil
}

// CheckQuery runs the query of a spec with defaults, and returns why it could not scale the service, or "".
func (a *Autoscaler) CheckQuery(ctx context.Context, job string, spec *api.Autoscale) string {
	ctx, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	d, _ := policy.Decide(policy.Input{Spec: spec, Query: a.query(ctx, job, spec.Query.PromQL)}, nil)
	return d.Problem
}

// query runs a query for a job. The configuration may have changed since the job was admitted.
func (a *Autoscaler) query(ctx context.Context, job, promql string) policy.Query {
	if reason := a.Policy.CheckQuery(job); reason != "" {
		return policy.Query{Problem: reason}
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	turns := a.queriesOf(api.JobKey(job).Team())
	if err := turns.Acquire(ctx, 1); err != nil {
		return policy.Query{Problem: unreachable(err).Error()}
	}
	defer turns.Release(1)
	return a.Prometheus.query(ctx, promql)
}

func (a *Autoscaler) queriesOf(team string) *semaphore.Weighted {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.queries[team] == nil {
		a.queries[team] = semaphore.NewWeighted(queriesPerTeam)
	}
	return a.queries[team]
}
