package api

import (
	"fmt"
	"strconv"
)

// Port returns the name or number of the port that a check connects to; "" for a command, or if h is nil.
func (h *Health) Port() string {
	switch {
	case h == nil:
	case h.HTTP != nil:
		return h.HTTP.Port
	case h.TCP != nil:
		return h.TCP.Port
	case h.GRPC != nil:
		return h.GRPC.Port
	}
	return ""
}

// PortNumber returns the port of a check that gives it as a number, and otherwise 0.
func (h *Health) PortNumber() int {
	n, _ := strconv.Atoi(h.Port())
	return n
}

// CheckFailure describes the failing health or readiness check of a running task. It returns "" if there is none.
func (t Task) CheckFailure() string {
	switch {
	case t.State != "running":
	case t.Check != "" && t.CheckFailures > 0:
		return describeFailure("health", t.CheckFailures, t.Check)
	case t.ReadyCheck != "":
		return describeFailure("readiness", t.ReadyFailures, t.ReadyCheck)
	}
	return ""
}

// CheckFailure describes the failing health check of a sidecar. It returns "" if there is none.
func (p Process) CheckFailure() string {
	if p.Check == "" {
		return ""
	}
	return describeFailure("health", p.CheckFailures, p.Check)
}

// describeFailure gives the count as a lower bound, since executors do not report every failure.
func describeFailure(kind string, count int, message string) string {
	if count <= 1 {
		return fmt.Sprintf("its %s check fails: %s", kind, message)
	}
	return fmt.Sprintf("its %s check fails (at least %d times in a row): %s", kind, count, message)
}
