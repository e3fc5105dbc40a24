package daemon

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/preflight"
	"github.com/perigee-sched/perigee/scheduler/discovery/serverset"
)

const (
	// maxQueuedPreflights is how many checks may wait for a worker. Core repeats those that are dropped.
	maxQueuedPreflights = 1024
	// preflightWorkers is the number of concurrent checks of each system.
	preflightWorkers = 16
)

// preflightQueues has a queue for each system, so that one that hangs delays no other.
type preflightQueues [preflight.NumSystems]chan core.Preflight

func newPreflightQueues() (q preflightQueues) {
	for system := range q {
		q[system] = make(chan core.Preflight, maxQueuedPreflights)
	}
	return q
}

func (q preflightQueues) enqueue(all []core.Preflight) {
	for _, request := range all {
		select {
		case q[request.System] <- request:
		default:
		}
	}
}

// runPreflights makes the checks that core requests, until ctx ends.
func (p *process) runPreflights(ctx context.Context) error {
	var workers sync.WaitGroup
	for _, queue := range p.preflights {
		for range preflightWorkers {
			workers.Go(func() { p.servePreflights(ctx, queue) })
		}
	}
	workers.Wait()
	return nil
}

func (p *process) servePreflights(ctx context.Context, queue <-chan core.Preflight) {
	for {
		select {
		case <-ctx.Done():
			return
		case request := <-queue:
			report := core.ReportPreflight{Preflight: request, Failures: p.runPreflight(ctx, request)}
			if ctx.Err() == nil {
				_, _, _ = p.engine.Do(ctx, core.Request{Op: report}) // core repeats a request without a result
			}
		}
	}
}

func (p *process) runPreflight(ctx context.Context, request core.Preflight) []preflight.Failure {
	ctx, cancel := context.WithTimeout(ctx, preflight.Timeout*time.Millisecond)
	defer cancel()
	if request.System == preflight.Registry || request.System == preflight.Artifacts {
		return p.api.Sources().Preflight(ctx, request)
	}
	if err := p.checkSystem(ctx, request); err != nil {
		isRefused := request.System == preflight.ServerSet && !errors.Is(err, serverset.ErrUnavailable)
		return []preflight.Failure{{Problem: err.Error(), IsFault: isRefused}}
	}
	return nil
}

// checkSystem checks a system that the scheduler itself uses for a new task. No agent could do better, so every failure
// holds a stop.
func (p *process) checkSystem(ctx context.Context, request core.Preflight) error {
	switch request.System {
	case preflight.Vault:
		if p.vault == nil {
			return errors.New("the scheduler has no access to Vault: set secrets.vault.url")
		}
		return p.vault.Probe(ctx, request.Job)
	case preflight.Secrets:
		return p.api.ProbeSecrets(request.DeployOf)
	case preflight.ServerSet:
		return p.announcer.Probe(ctx, request.Job, request.Number)
	default:
		return p.balancers.Probe(ctx)
	}
}
