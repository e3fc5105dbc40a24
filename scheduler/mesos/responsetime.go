package mesos

import (
	"context"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// overdueInterval is how long a call may wait before core is told, and how often that is repeated.
const overdueInterval = time.Second

// complete finishes a call, and reports it to core's flow control. Prompt responses to calls without load are not
// worth a step.
func (s *session) complete(c *call) {
	if took := time.Since(c.queuedAt); c.load != (core.CallLoad{}) || took >= overdueInterval {
		s.driver.outbox.putResponded(core.Responded{Load: c.load, Took: took.Milliseconds()})
	}
	s.driver.queue.complete(c)
}

// reportOverdue tells core how long the oldest call has waited, until ctx ends. Otherwise core would learn of a stall
// only after it, when its timeouts have fired.
func (s *session) reportOverdue(ctx context.Context, lanes []*lane) error {
	ticker := time.NewTicker(overdueInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
		var longest time.Duration
		for _, l := range lanes {
			if c := l.peek(); c != nil {
				longest = max(longest, time.Since(c.queuedAt))
			}
		}
		if longest >= overdueInterval {
			s.driver.outbox.putResponded(core.Responded{Took: longest.Milliseconds()})
		}
	}
}
