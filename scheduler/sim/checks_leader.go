package sim

import (
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// leaderChecks check that only one scheduler writes and sends calls.
type leaderChecks struct {
	lastEpoch  uint64            // of the last entry
	subscribed map[uint64]uint64 // number of SUBSCRIBEs by epoch
}

func newLeaderChecks() leaderChecks { return leaderChecks{subscribed: map[uint64]uint64{}} }

// checkAcceptedCall checks a call that Mesos accepted: it follows from durable state, and comes from the leader.
func (c *checks) checkAcceptedCall(s *schedulerProcess, call queuedCall) {
	c.checkDurableBeforeCall(s, call.Call)
	if call.bare && s.epoch != c.w.journal.epoch && !s.suspended {
		c.fail("only a leader commands: %T of epoch %d reached Mesos, and epoch %d leads",
			call.Call, s.epoch, c.w.journal.epoch)
	}
	c.checkTaskCall(s, call.Call)
}

// checkSingleWriter checks that a leader writes nothing after its successor has written.
func (c *checks) checkSingleWriter(e *entry) {
	if e.epoch < c.leaders.lastEpoch {
		c.fail("one writer: an entry of epoch %d follows one of epoch %d", e.epoch, c.leaders.lastEpoch)
	}
	c.leaders.lastEpoch = e.epoch
}

// checkSubscribe checks that each SUBSCRIBE follows an append of its own, which proves that no other
// scheduler leads.
func (c *checks) checkSubscribe(s *schedulerProcess) {
	c.leaders.subscribed[s.epoch]++
	if n, durable := c.leaders.subscribed[s.epoch], c.w.journal.subscriptions[s.epoch]; n > durable {
		c.fail("every SUBSCRIBE follows a fenced append: this is number %d of epoch %d, and %d were appended",
			n, s.epoch, durable)
	}
	if s.epoch != c.w.journal.epoch && !s.suspended {
		c.fail("nobody steals the subscription: epoch %d subscribes, and epoch %d leads", s.epoch, c.w.journal.epoch)
	}
}

// observeFenced records an entry that the journal rejected.
func (c *checks) observeFenced(e *entry) {
	if e.epoch < c.w.journal.epoch {
		c.w.cover("entry of a deposed leader rejected")
	}
}

// hasPendingAccept reports whether a scheduler is about to use an offer.
func (s *schedulerProcess) hasPendingAccept(offer string) bool {
	uses := func(call core.Call) bool {
		a, ok := call.(core.Accept)
		if !ok {
			return false
		}
		return slices.Contains(a.Offers, offer)
	}
	for _, call := range s.calls {
		if uses(call.Call) {
			return true
		}
	}
	readys := s.decided
	if s.append != nil {
		readys = append(s.append.readys[:len(s.append.readys):len(s.append.readys)], readys...)
	}
	for _, r := range readys {
		if slices.ContainsFunc(r.Calls, uses) {
			return true
		}
	}
	return false
}

// invariantOf returns the invariant that a failure message violates, without the details that vary between runs.
func invariantOf(msg string) string {
	line, _, _ := strings.Cut(msg, "\n")
	if before, _, ok := strings.Cut(line, ": "); ok && before != "panic" {
		return before
	}
	words := strings.Fields(line)
	for i, word := range words {
		if strings.ContainsAny(word, "0123456789/") {
			words[i] = "#"
		}
	}
	return strings.Join(words, " ")
}
