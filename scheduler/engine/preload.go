package engine

import (
	"context"
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// preloadInterval is the shortest pause between two updates of a standby's preload.
	preloadInterval = 2 * time.Second
	// preloadPauseFactor is how many times as long as an update the next pause is, at least.
	preloadPauseFactor = 5
)

// preload keeps a core.Preloader in step with the view.
type preload struct {
	*core.Preloader
	memos map[string]*atomic.Value // by job, as of its Add; a job's memo is replaced whenever it changes
}

func newPreload(cfg core.Config) *preload {
	return &preload{core.NewPreloader(cfg), map[string]*atomic.Value{}}
}

func (p *preload) dropChanged(v *View) {
	for job, memo := range p.memos {
		if v.Memo(job) != memo {
			p.Drop(job)
			delete(p.memos, job)
		}
	}
}

// update reloads the jobs that have changed, until ctx ends.
func (p *preload) update(ctx context.Context, v *View) {
	p.dropChanged(v)
	v.Jobs("", func(j *record.Job) bool {
		if p.memos[j.Key] == nil && v.Quarantine(api.QuarantineJob, j.Key) == nil {
			deploys := slices.Collect(func(yield func(*record.Deploy) bool) { v.Deploys(j.Key, yield) })
			p.Add(j, deploys, func(yield func(*record.Task) bool) { v.JobTasks(j.Key, "", yield) })
			p.memos[j.Key] = v.Memo(j.Key)
		}
		return ctx.Err() == nil
	})
}

// load completes a core with the state of a view.
func (p *preload) load(v *View, tracer core.Tracer) (*core.Core, error) {
	p.dropChanged(v)
	if len(p.memos) == 0 {
		return p.Load(v.scan(""), tracer) // in this order, tasks need no sorting
	}
	return p.Load(v.withoutTasksOf(p.Has), tracer)
}

// withoutTasksOf yields all records, except the tasks of some jobs, which it skips without reading them.
func (v *View) withoutTasksOf(skips func(job string) bool) iter.Seq2[string, record.Message] {
	return func(yield func(string, record.Message) bool) {
		for key, m := range v.records.All() {
			if !yield(key, m) {
				return
			}
		}
		for from := new(record.Task); from != nil; {
			var afterSkipped *record.Task
			for t := range v.byJob.Ascend(from) {
				if skips(t.Job) {
					afterSkipped = &record.Task{Job: t.Job + "\x00"}
					break
				}
				if !yield(record.TaskKey(t.Id), t) {
					return
				}
			}
			from = afterSkipped
		}
	}
}

// updatePreload updates a standby's preload. If core fails, it discards the preload, and leaves it to a leadership to
// find and quarantine the cause.
func (e *Engine) updatePreload(ctx context.Context, v *View) (ok bool) {
	defer func() {
		if value := recover(); value != nil {
			e.log.Error("cannot preload the state; a takeover will be slower", "error", value)
			e.preload = newPreload(e.opts.Core)
		}
	}()
	e.preload.update(ctx, v)
	return true
}

// preloadLoop keeps a standby's preload up to date until ctx ends.
func (e *Engine) preloadLoop(ctx context.Context) {
	for pause := preloadInterval; retry.Sleep(ctx, pause) == nil; {
		start, changed := time.Now(), e.viewChanged()
		if !e.updatePreload(ctx, e.View()) {
			return
		}
		pause = max(preloadInterval, preloadPauseFactor*time.Since(start))
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}
