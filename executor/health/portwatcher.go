package health

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
)

// Port is a published port of a task.
type Port struct {
	Name     string
	Protocol string // tcp or udp
	Number   uint16
}

// bindTimeout is how long a program in a bridge network may take to bind a port before that is reported.
const bindTimeout = 15 * time.Second

// The places at which a program that listens on loopback can be reached.
const (
	inContainer = "inside its container"
	onAgent     = "the loopback address of its agent"
)

// PortWatcher finds the published ports that traffic cannot reach: those that are bound only to loopback, and in a
// bridge network also those that are not bound at all. It never fails a task, since a job may rely on a local proxy.
type PortWatcher struct {
	agent  netip.Addr
	report func(problem string)
	began  time.Time

	mu       sync.Mutex
	pending  []Port // not yet reachable
	reported string
}

// NewPortWatcher returns a watcher that calls report with each new problem, and with "" when that has ended. agent is
// the address that gets the traffic of a task in the agent's network, and the zero value in a bridge network.
func NewPortWatcher(ports []Port, agent netip.Addr, report func(problem string)) *PortWatcher {
	return &PortWatcher{agent: agent, report: report, began: time.Now(), pending: ports}
}

// Run returns when all ports are reachable or ctx is done. The kernel has no event for bind(2), so it polls, less and
// less often.
func (w *PortWatcher) Run(ctx context.Context) {
	for delay := time.Second / 2; retry.Sleep(ctx, delay) == nil; delay = min(2*delay, time.Minute) {
		if w.Check() {
			return
		}
	}
}

// Check looks at the ports now, and reports whether all are reachable.
func (w *PortWatcher) Check() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	bound := map[string]listeners{}
	for _, p := range w.pending {
		if bound[p.Protocol] == nil {
			bound[p.Protocol] = readListeners(p.Protocol)
		}
	}
	w.pending = slices.DeleteFunc(w.pending, func(p Port) bool {
		return bound[p.Protocol].isReachable(p.Number, w.agent)
	})
	problem := ""
	for _, p := range w.pending {
		if err := w.diagnose(p.Number, bound[p.Protocol]); err != nil {
			problem = fmt.Sprintf("port %s (%s) is unreachable: %v", p.Name, p.Protocol, err)
			break
		}
	}
	if problem != w.reported {
		w.reported = problem
		w.report(problem)
	}
	return len(w.pending) == 0
}

// diagnose returns why a port is not reachable, or nil if that is no problem.
func (w *PortWatcher) diagnose(port uint16, bound listeners) error {
	isBound, isInBridge := len(bound[port]) > 0, !w.agent.IsValid()
	switch {
	case isBound && isInBridge:
		return bound.loopbackError(port, inContainer)
	case isBound:
		return bound.loopbackError(port, onAgent)
	case isInBridge && time.Since(w.began) > bindTimeout:
		return fmt.Errorf("nothing listens on %d inside the container", port)
	}
	return nil
}
