// Package preflight decides which other systems must work before a task stops ahead of its replacement, and for how
// long a check of one counts. Core requests the checks, and the daemon makes them.
package preflight

// System is something outside Perigee and Mesos that a new task needs.
type System uint8

// The systems.
const (
	Vault System = iota
	Registry
	Balancer
	NumSystems
)

// Stop describes a working task that is to stop first, and its replacement.
type Stop struct {
	// What the replacement uses.
	UsesVault, UsesImages, UsesBalancer bool
	// HasImages means that the replacement's agent is known to have its images.
	HasImages bool
	// IsRegistered means that the load balancer sends requests to the task.
	IsRegistered bool
}

// Needs reports whether the stop must wait while a system is down.
func (s Stop) Needs(system System) bool {
	switch system {
	case Vault:
		return s.UsesVault
	case Registry:
		return s.UsesImages && !s.HasImages
	default:
		return s.UsesBalancer && s.IsRegistered
	}
}

// Times in ms.
const (
	// Timeout is how long a system may take to respond.
	Timeout = 5_000
	// Interval is how long a result counts.
	Interval = 5_000
	// lostAfter is when a request without a result is repeated.
	lostAfter = 3 * Timeout
)

// Check is the state of the checks of one system for one deploy. The zero Check has no result. Times are Unix ms.
type Check struct {
	dueAt     int64
	isPending bool
	problem   string
}

// Begin reports whether to request a check now, and assumes that the caller does.
func (c *Check) Begin(now int64) bool {
	if now < c.dueAt {
		return false
	}
	if isOutdated := now >= c.dueAt+Interval; isOutdated {
		c.problem = ""
	}
	c.isPending = true
	c.dueAt = now + lostAfter
	return true
}

// Finish records a result. problem is "" if the system works.
func (c *Check) Finish(now int64, problem string) {
	*c = Check{dueAt: now + Interval, problem: problem}
}

// Result returns the state after Begin. A problem stands while it is checked again, and a success does not.
func (c *Check) Result() (problem string, works bool) {
	return c.problem, c.problem == "" && !c.isPending
}

// DueAt returns when to call Begin again.
func (c *Check) DueAt() int64 { return c.dueAt }
