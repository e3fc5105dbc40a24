package executor

import (
	"log"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/agent"
)

// healthSkip is the time in which a failing health check does not end the task.
type healthSkip struct {
	until int64     // api.HealthSkip.Until, for reports
	end   time.Time // by this machine's monotonic clock
}

func newHealthSkip(s api.HealthSkip) healthSkip {
	return healthSkip{until: s.Until, end: time.Now().Add(s.For.Std())}
}

func (t *task) isHealthSkipped() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Now().Before(t.healthSkip.end)
}

// handleHealthSkip handles a framework message that begins, changes or ends a skip, and reports whether it was one.
func (t *task) handleHealthSkip(data []byte) bool {
	if t.definition == nil {
		return false
	}
	skip, ok := api.VerifyHealthSkip(data, t.definition.ExecKey)
	if !ok {
		return false
	}
	log.Printf("the health check is skipped for %s", skip.For)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.healthSkip = newHealthSkip(skip)
	if t.lastStatus.State == agent.Running { // otherwise the next update confirms it
		t.sendLocked(t.lastStatus, t.lastReport)
	}
	return true
}
