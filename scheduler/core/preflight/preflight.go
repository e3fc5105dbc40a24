// Package preflight decides which other systems must work before a task stops ahead of its replacement, and for how
// long a check of one counts. Core requests the checks, and the daemon makes them.
package preflight

import "slices"

// System is something outside Mesos that a new task needs.
type System uint8

// The systems.
const (
	Vault System = iota
	Registry
	Balancer
	Artifacts // their servers
	Secrets   // what the scheduler itself hands out: stored secrets and logins, and grants of buckets
	ServerSet
	NumSystems
)

// Stop describes a working task that is to stop first, and its replacement.
type Stop struct {
	// What the replacement uses.
	UsesVault, UsesSecrets, UsesBalancer bool
	// Images and Artifacts have the digests of those that the replacement's agent is not known to have.
	Images, Artifacts []string
	// IsRegistered means that the load balancer sends requests to the task.
	IsRegistered bool
	// IsAnnounced means that the task is ready, and that its replacement has to join a ServerSet.
	IsAnnounced bool
}

// Needs reports whether the stop must wait for a check of a system.
func (s Stop) Needs(system System) bool {
	switch system {
	case Vault:
		return s.UsesVault
	case Registry:
		return len(s.Images) > 0
	case Artifacts:
		return len(s.Artifacts) > 0
	case Secrets:
		return s.UsesSecrets
	case ServerSet:
		return s.IsAnnounced
	default:
		return s.UsesBalancer && s.IsRegistered
	}
}

// Failure is a reason why a new task could not take over.
type Failure struct {
	Problem string // names the system
	// Digest is that of the image or artifact, if a copy on the agent would do.
	Digest string
	// IsFault means that the spec asks for something that is gone or refused, so a deploy waits only until its deadline.
	IsFault bool
}

func (s Stop) isHeldBy(f Failure) bool {
	return f.Digest == "" || slices.Contains(s.Images, f.Digest) || slices.Contains(s.Artifacts, f.Digest)
}

// Times in ms.
const (
	// Timeout bounds all requests of one check. Each also has the timeout of the operation that it predicts.
	Timeout = 30_000
	// Interval is how long a result counts.
	Interval = 5_000
	// lostAfter is when a request without a result is repeated.
	lostAfter = Timeout + Interval
)

// Checks is the state of the checks for one deploy. The zero value has no results. Times are Unix ms.
type Checks [NumSystems]check

type check struct {
	beganAt, dueAt int64
	isPending      bool
	failures       []Failure
}

// Verdict says whether a stop may go ahead.
type Verdict struct {
	Failure       // the first that holds the stop; it stands while it is checked again
	Works   bool  // there is no failure, and no result is missing
	DueAt   int64 // when to call Advance again, unless Works
}

// Advance returns the verdict on a stop, and the checks to request now. It assumes that the caller does.
func (cs *Checks) Advance(now int64, stop Stop) (v Verdict, requests []System) {
	failing, failure, isHeld := cs.findFailure(now, stop)
	v = Verdict{Failure: failure, Works: !isHeld, DueAt: now + lostAfter}
	for system := range NumSystems {
		if !stop.Needs(system) || isHeld && system != failing { // a check that succeeds costs a pull or a login
			continue
		}
		c := &cs[system]
		if now >= c.dueAt && !cs.awaitsOther(now, c, stop) {
			c.beganAt, c.dueAt, c.isPending = now, now+lostAfter, true
			requests = append(requests, system)
		}
		if c.isPending || isHeld {
			v.Works = false
			v.DueAt = min(v.DueAt, c.dueAt)
		}
	}
	return v, requests
}

// findFailure also forgets the failures that nobody has asked about for a while, since they explain nothing.
func (cs *Checks) findFailure(now int64, stop Stop) (system System, f Failure, ok bool) {
	for s := range NumSystems {
		c := &cs[s]
		if now >= c.dueAt+Interval {
			c.failures = nil
		}
		if i := slices.IndexFunc(c.failures, stop.isHeldBy); i >= 0 && !ok && stop.Needs(s) {
			system, f, ok = s, c.failures[i], true
		}
	}
	return system, f, ok
}

// awaitsOther reports whether a success has not expired, since it does not age while a slower system is checked.
// Otherwise two slow systems might never count at the same time.
func (cs *Checks) awaitsOther(now int64, c *check, stop Stop) bool {
	if c.isPending || slices.ContainsFunc(c.failures, stop.isHeldBy) {
		return false
	}
	for system, other := range cs {
		if stop.Needs(System(system)) && other.isPending && now < other.dueAt && other.beganAt < c.dueAt {
			return true
		}
	}
	return false
}

// Finish records a result.
func (cs *Checks) Finish(now int64, system System, failures []Failure) {
	finished := cs[system]
	for i := range cs {
		c := &cs[i]
		if hasWaited := finished.isPending && !c.isPending && finished.beganAt < c.dueAt; hasWaited && len(failures) == 0 {
			c.dueAt = min(c.dueAt+now-finished.beganAt, now+Interval)
		}
	}
	cs[system] = check{dueAt: now + Interval, failures: failures}
}

// HasFailed reports whether the last check of an image or artifact has failed.
func (cs *Checks) HasFailed(digest string) bool {
	isIt := func(f Failure) bool { return f.Digest == digest }
	return slices.ContainsFunc(cs[Registry].failures, isIt) || slices.ContainsFunc(cs[Artifacts].failures, isIt)
}
