package sources

import (
	"context"
	"log/slog"
	"slices"

	"golang.org/x/sync/semaphore"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/verify/resolve"
)

// maxJobsPerWrite bounds the work of one step of the engine.
const maxJobsPerWrite = 20

// Engine is the part of engine.Engine that a Checker uses.
type Engine interface {
	View() *engine.View
	WaitIndex(ctx context.Context, index uint64) (*engine.View, error)
	Do(ctx context.Context, r core.Request) (core.Result, *engine.View, error)
}

// Checker checks sources while its scheduler leads. Its methods are safe for concurrent use.
type Checker struct {
	engine Engine
	prober prober
	queue  *queue
	log    *slog.Logger
	cancel context.CancelFunc
	saving *semaphore.Weighted // held from reading the records until their successors are durable
}

// New returns a Checker. It checks only on request until Run is called.
func New(e Engine, resolver *resolve.Resolver, log *slog.Logger) *Checker {
	ctx, cancel := context.WithCancel(context.Background())
	c := &Checker{engine: e, prober: prober{resolver}, log: log, cancel: cancel, saving: semaphore.NewWeighted(1)}
	c.queue = newQueue(ctx, func(ctx context.Context, t target) (result, bool) {
		return c.prober.probeIfCurrent(ctx, e.View(), t)
	})
	return c
}

// close cancels all checks, and waits for them.
func (c *Checker) close() {
	c.queue.mu.Lock()
	c.cancel()
	c.queue.mu.Unlock()
	c.queue.running.Wait()
}

// jobTargets has the targets of a job's current deploys.
type jobTargets struct {
	job     string
	deploys [2]deployID
	targets []target
}

// deployID tells deploys apart, even if a job was removed and created again.
type deployID struct {
	number    uint32
	createdAt int64
}

func deployIDs(v *engine.View, job *record.Job) (ids [2]deployID) {
	for i, d := range currentDeploys(v, job) {
		ids[i] = deployID{d.GetNumber(), d.GetCreatedAt()}
	}
	return ids
}

func (c *Checker) targetsOf(v *engine.View, job *record.Job) jobTargets {
	out := jobTargets{job: job.Key, deploys: deployIDs(v, job)}
	for _, s := range sourcesOf(v, c.prober.Specs, job) {
		out.targets = append(out.targets, c.prober.targetOf(v, job.Key, s))
	}
	return out
}

// isChecked reports whether a job, which may be nil, has records of sources. A workflow has those of its tasks.
func isChecked(v *engine.View, job *record.Job) bool {
	if job == nil || job.Workflow != "" || job.OneOff != "" || job.Removing {
		return false
	}
	return v.Quarantine(api.QuarantineJob, job.Key) == nil // core changes no quarantined job
}

// save records the latest results for some jobs.
func (c *Checker) save(ctx context.Context, jobs []jobTargets) error {
	for len(jobs) > 0 {
		if err := c.saving.Acquire(ctx, 1); err != nil {
			return err
		}
		var err error
		jobs, err = c.saveBatch(ctx, jobs)
		c.saving.Release(1)
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *Checker) saveBatch(ctx context.Context, jobs []jobTargets) (rest []jobTargets, err error) {
	v, op := c.engine.View(), core.ReportSources{}
	for ; len(jobs) > 0 && len(op.Jobs) < maxJobsPerWrite; jobs = jobs[1:] {
		job := v.Job(jobs[0].job)
		if !isChecked(v, job) || deployIDs(v, job) != jobs[0].deploys {
			continue
		}
		checks := c.judgeAll(job, jobs[0].targets)
		stores := readableStores(job, jobs[0].targets, checks)
		if !slices.Equal(checks, job.Sources) || !slices.Equal(stores, job.ReadableStores) {
			op.Jobs = append(op.Jobs, core.JobSources{Job: job.Key, Checks: checks, ReadableStores: stores})
		}
	}
	if len(op.Jobs) > 0 {
		_, _, err = c.engine.Do(ctx, core.Request{Op: op})
	}
	return jobs, err
}

// judgeAll returns the records that a job should have.
func (c *Checker) judgeAll(job *record.Job, targets []target) (checks []*record.SourceCheck) {
	for _, t := range targets {
		last, _ := c.queue.last(t)
		if check := judge(t.source, recorded(job.Sources, t.id()), last); check != nil {
			checks = append(checks, check)
		}
	}
	return checks
}
