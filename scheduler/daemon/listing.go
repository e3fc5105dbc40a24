package daemon

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/listing"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/mesos"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// listingPause lets the changes of a busy cluster accumulate.
	listingPause = 50 * time.Millisecond
	// Mesos may drop a message, so it is repeated with exponential backoff between these bounds.
	minListingRetry, maxListingRetry = time.Second, time.Minute
	// maxKnownSpecs bounds lister.routed.
	maxKnownSpecs = 100_000
)

// lister keeps the state in Mesos of routed services' tasks in line with their endpoints; see package listing.
type lister struct {
	*process
	changes *engine.JobChanges
	routed  map[string]bool // by the digest of a spec
	// requests has an entry for each routed job, with the unconfirmed messages by task.
	requests map[string]map[string]listingRequest
}

type listingRequest struct {
	isListed bool
	backoff  time.Duration
	retryAt  time.Time
}

// runLister runs a lister during each leadership, until ctx ends.
func (p *process) runLister(ctx context.Context) error {
	for ctx.Err() == nil {
		leading, cancel, _, err := p.engine.LeaderContext(ctx)
		if err != nil {
			<-ctx.Done() // the engine has ended, and reports why
			break
		}
		l := lister{p, p.engine.JobChanges(), map[string]bool{}, map[string]map[string]listingRequest{}}
		l.run(leading)
		cancel()
	}
	return nil
}

func (l *lister) run(ctx context.Context) {
	for checkedAll := time.Now(); retry.Sleep(ctx, listingPause) == nil; {
		jobs, all := l.awaitChanges(ctx)
		v := l.engine.View()
		if all {
			v.Jobs("", func(r *record.Job) bool {
				jobs = append(jobs, r.Key)
				return true
			})
		}
		if time.Since(checkedAll) >= minListingRetry { // retries and reconciliation change no job
			jobs, checkedAll = slices.AppendSeq(jobs, maps.Keys(l.requests)), time.Now()
		}
		for _, job := range jobs {
			l.sync(v, job)
		}
	}
}

// awaitChanges returns nothing if it is time to check the routed jobs, or if ctx ends.
func (l *lister) awaitChanges(ctx context.Context) (jobs []string, all bool) {
	if len(l.requests) > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, minListingRetry)
		defer cancel()
	}
	jobs, all, _ = l.changes.Next(ctx)
	return jobs, all
}

// isRouted decodes only two fields, because a new leader calls it for every deploy.
func (l *lister) isRouted(d *record.Deploy) bool {
	if d == nil {
		return false
	}
	routed, known := l.routed[d.Digest]
	if !known {
		var spec struct {
			Kind   api.Kind
			Labels map[string]string
		}
		routed = json.Unmarshal(d.Spec, &spec) == nil && mesos.IsRouted(spec.Kind, spec.Labels)
		if len(l.routed) >= maxKnownSpecs {
			clear(l.routed)
		}
		l.routed[d.Digest] = routed
	}
	return routed
}

// sync sends the messages that are due for the tasks of a job.
func (l *lister) sync(v *engine.View, job string) {
	routed := false
	v.Deploys(job, func(d *record.Deploy) bool {
		routed = l.isRouted(d)
		return !routed
	})
	l.changes.SetWatched(job, routed)
	if !routed {
		delete(l.requests, job)
		return
	}
	previous, requests := l.requests[job], map[string]listingRequest{}
	l.requests[job] = requests
	driver := l.driver.Load()
	if driver == nil || !v.Observed.Subscribed {
		return
	}
	send := func(t *record.Task, isListed bool) listingRequest {
		r := previous[t.Id]
		if r.isListed != isListed {
			r = listingRequest{isListed: isListed}
		}
		if now := time.Now(); !now.Before(r.retryAt) {
			r.backoff = min(max(2*r.backoff, minListingRetry), maxListingRetry)
			r.retryAt = now.Add(r.backoff)
			driver.Perform([]core.Call{core.MessageExecutor{
				Agent: t.Agent, Executor: t.Executor(), Data: listing.Sign(isListed, core.ExecKey(v.Cluster(), t.Id)),
			}})
		}
		requests[t.Id] = r
		return r
	}
	toList, toUnlist := l.mislisted(v, job, driver)
	isJoining := false
	for _, t := range toList {
		isJoining = send(t, true).backoff == minListingRetry || isJoining
	}
	if !isJoining { // or a router could see the service without any task, between the old one and its replacement
		for _, t := range toUnlist {
			send(t, false)
		}
	}
}

// mislisted returns the tasks of a job whose executors need a message.
func (l *lister) mislisted(v *engine.View, job string, driver *mesos.Driver) (toList, toUnlist []*record.Task) {
	r := v.Job(job)
	v.JobTasks(job, "", func(t *record.Task) bool {
		if t.State.Terminal() || !l.isRouted(v.Deploy(job, t.Deploy)) {
			return true
		}
		isRunning := t.State == record.TaskState_TASK_STATE_RUNNING
		switch isListed, serves := driver.IsListed(t.Id), v.Route(r, t).IsEndpoint; {
		case isRunning && serves && !isListed:
			toList = append(toList, t)
		case isRunning && !serves && isListed,
			// Core has this state from the master, as after a partition. The executor's response corrects it.
			t.State == record.TaskState_TASK_STATE_STARTING && !isListed:
			toUnlist = append(toUnlist, t)
		}
		return true
	})
	return toList, toUnlist
}
