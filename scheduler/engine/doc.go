// Package engine runs the main loop around scheduler/core. It drains pending inputs, steps the core once,
// makes the core's changes durable, and only then publishes them. Steps taken during a write are written
// together (group commit).
//
// While another scheduler leads, the engine follows the journal and serves the same view and events. The
// lease decides when to lead; the journal's fence confirms that this scheduler may. A standby also keeps most of a core
// loaded (preload.go).
//
// The package owns the order of effects, the view for readers, the event log for consumers, the core's
// clock, and the start and end of leaderships. Decisions belong to the core, calls to Mesos to the
// driver, storage to the journal, and election to the lease.
//
// # Failures of core
//
// Core reports the owner (job, deploy group or repository) of its current work. If a step panics or cannot be encoded,
// the engine writes the steps before it, discards the rest, quarantines that owner, and loads a new core from the view,
// under the same lease (supervise.go). Requests of discarded steps are retried; if the owner at fault is unknown, they
// are retried one at a time, to find the faulty request. The watchdog covers failures that end the process.
//
// # An older journal
//
// Before it leads, a scheduler checks that the journal has the newest entries of its memory, its history and its peers
// (olderjournal.go). If not, it keeps the lease and its view, and does nothing until the journal is accepted.
//
// # Fairness
//
// A step takes requests up to an estimated cost. Expensive ones wait in a backlog, which cheap ones overtake
// (backlog.go). The parameters of a large request are written ahead of it, in chunks (do.go). Events are taken about a
// hundred at a time, and only as fast as the journal stores their results; requests overtake the rest (inbox.go).
//
// # Time
//
// A leadership's time starts at the wall clock. At each reading it becomes the later of two times: the
// wall clock, and its previous value plus half the time passed on the monotonic clock:
//
//   - While nobody sets the wall clock, the two agree.
//   - When the wall clock is set forward, or the machine was suspended, time follows immediately. Crons run on time.
//     With no other activity, the jump is noticed within 10 s. A timeout that spans the jump ends early by as much,
//     unless that could lose something: core.ClockJumped reports jumps of a minute or more.
//   - When the wall clock is set back, time runs at half speed until the wall clock has caught up. It never
//     stops or goes back; after a jump of one hour, the two agree again two hours later. Until then,
//     timeouts take up to twice as long, and times in records are ahead of the wall clock.
//   - Crons follow the wall clock itself, through core.ClockBehind: no instant is repeated, and the next
//     one comes when the wall clock reaches it.
//
// The lease's deadline depends on the monotonic clock alone.
package engine
