package core

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// UpstreamsChanged is the outcome of a ChangeUpstreams.
type UpstreamsChanged struct {
	Job, Request string
	// Done means that the load balancer confirmed the change. Otherwise it may or may not have applied
	// it.
	Done    bool
	Message string
}

func (UpstreamsChanged) isInput() {}

// handleResponse applies the outcome of a ChangeUpstreams request.
func (b *balancers) handleResponse(e UpstreamsChanged) {
	j := b.jobByKey[e.Job]
	if j == nil || j.upstreams == nil || j.upstreams.rec.Change == nil || j.upstreams.rec.Change.Id != e.Request {
		return // an earlier leader already handled the response
	}
	rec := b.edit(j)
	req := rec.Change
	rec.Change, rec.LastResponse = nil, redactedText(e.Message)
	j.upstreams.sent, j.upstreams.listAtResponse = false, b.lists
	rec.All = unchangedUpstreams(rec.All, req)
	remaining := req.Add
	if e.Done {
		rec.Restored = rec.Restored && len(req.Add) == 0
	} else { // the load balancer may or may not have them
		remaining = slices.Concat(req.Add, req.Remove)
	}
	for _, u := range remaining {
		u := proto.CloneOf(u)
		u.Unsure = !e.Done
		rec.All = append(rec.All, u)
	}
	b.touch(j)
	if !e.Done {
		b.handleFailure(j, req)
		return
	}
	rec.Failures, rec.RetryAt = 0, 0
	b.emitChange(j, "job.balanced", req)
	for _, u := range req.Remove {
		if t := b.taskByID[u.Task]; t != nil {
			b.tasks.markDeregistered(t)
		}
	}
	for _, u := range req.Add {
		if t := b.taskByID[u.Task]; t != nil {
			t.upstream = upstreamAdded
			b.tasks.maybeMarkReady(t)
		}
	}
}

// handleFailure schedules a retry of a request, and counts a failure for each instance that it should have
// added.
func (b *balancers) handleFailure(j *job, req *record.UpstreamChange) {
	rec := j.upstreams.rec
	rec.RetryAt = b.now + min(int64(balancerWaitMin)<<min(rec.Failures, 10), balancerWaitMax)
	rec.Failures++
	b.emitChange(j, "job.balancer_failed", req)
	if len(req.Add) == 0 {
		b.rollouts.countRejectedSettings(j)
	}
	for _, u := range req.Add {
		if t := b.taskByID[u.Task]; t != nil {
			b.tasks.markDeregistered(t)
			if !j.rollout.outlastsBalancer() {
				b.rollouts.countRejected(t)
			}
		}
	}
}

func (b *balancers) emitChange(j *job, typ string, c *record.UpstreamChange) {
	msg := ""
	if len(c.Add) > 0 {
		msg = "adds " + formatAddresses(c.Add)
	}
	if len(c.Remove) > 0 {
		if msg != "" {
			msg += "; "
		}
		msg += "removes " + formatAddresses(c.Remove)
	}
	b.emit(&record.Event{
		Type:    typ,
		Job:     j.rec.Key,
		Deploy:  j.rec.Deploy,
		Message: cmp.Or(msg, "changes the service"),
		Reason:  j.upstreams.rec.LastResponse,
		Actor:   byPerigee,
	})
}

func formatAddresses(all []*record.Upstream) string {
	return english.ListFunc(all, 5, func(u *record.Upstream) string {
		if u.Group != "" {
			return u.Address + " of group " + u.Group
		}
		return u.Address
	})
}
