package sim

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// requestTimeout is how long a user waits for a reply before retrying a request.
const requestTimeout = 30 * time.Second

// send sends a request to a scheduler that considers itself the leader, but may be deposed.
func (u *users) send(r *request) {
	s := u.w.apparentLeader()
	if s == nil {
		u.waiting = append(u.waiting, r)
		return
	}
	u.w.trace("%s: %T to scheduler %d", r.name, r.Op, s.number)
	r.target = s
	u.requests[r.ID], u.byID[r.ID], u.byName[r.name] = r, r, r
	s.inbox = append(s.inbox, r.Request)
	u.w.after(requestTimeout, func() {
		if u.requests[r.ID] == r && r.target == s && s.paused {
			delete(u.requests, r.ID)
			u.waiting = append(u.waiting, r)
		}
	})
}

// handleReply handles a reply, which may be a duplicate.
func (u *users) handleReply(reply core.Reply) {
	r := u.byID[reply.To]
	delete(u.requests, reply.To)
	if reply.Err != nil {
		u.w.trace("%s: error: %s", r.name, reply.Err.Detail)
		u.w.cover("request rejected")
		if reply.Err.Kind == core.Stale {
			u.w.cover("stale revision rejected")
		}
		return
	}
	u.w.trace("%s: done", r.name)
	u.w.generated.operations[reflect.TypeOf(r.Op).Name()] = true
	if reply.Result.Repeated {
		u.w.cover("retried request gets the stored response")
	}
	reply.Result.Repeated, reply.Result.Planned = false, nil // which are not stored
	switch {
	case r.result == nil:
		r.result = &reply.Result
	case !reflect.DeepEqual(*r.result, reply.Result):
		u.w.checks.fail("an answer is given once: %s got the response %+v, and then %+v",
			r.name, *r.result, reply.Result)
	}
	u.w.checks.checkReply(r, reply.Result)
	u.w.checks.checkReplyStored(r)
}

// requeue queues for retry the requests that are in flight to a scheduler.
func (u *users) requeue(s *schedulerProcess) {
	for _, id := range slices.Sorted(maps.Keys(u.requests)) {
		if r := u.requests[id]; r.target == s {
			u.waiting = append(u.waiting, r)
			delete(u.requests, id)
		}
	}
}

// retry resends the requests that got no reply.
func (u *users) retry() {
	if len(u.waiting) == 0 || u.w.leader() == nil {
		return
	}
	waiting := u.waiting
	u.waiting = nil
	for _, r := range waiting {
		u.send(r)
	}
}

// checkReplyStored checks that the reply to a request is durable. Replies are retained for a day.
func (c *checks) checkReplyStored(r *request) {
	if c.w.journal.decoded[record.IdempotencyKey(r.IdempotencyKey)] == nil {
		c.fail("durable before visible: %s was acknowledged, and the journal does not know it", r.name)
	}
}

// checkRepliesStored rechecks all replies.
func (c *checks) checkRepliesStored() {
	for _, name := range slices.Sorted(maps.Keys(c.w.users.byName)) {
		if r := c.w.users.byName[name]; r.result != nil {
			c.checkReplyStored(r)
		}
	}
}
