// Package core makes every scheduling decision: tasks, deploys, runs, crons, placement
// and offers. It is synchronous and deterministic: no goroutines, locks, clocks, random
// numbers, logging or I/O. All of that is the caller's.
//
// The caller must:
//
//  1. Load every record of the journal, then Step with Elected.
//  2. Call Step(now, inputs) and handle the Ready that it returns. now never goes back;
//     if the wall clock does, ClockBehind says by how much.
//  3. Make Ready.Writes and Ready.Events durable together, in the order of the steps.
//     Several Readys may be written at once.
//  4. Only then perform Ready.Calls and send Ready.Replies, in that order.
//  5. Step again at Ready.Wake, when the wall clock reaches Ready.Instant, or as soon as
//     there are new inputs.
//
// If a write fails, discard the Core, whose memory is now ahead of the journal, and load
// a new one. Do the same after Ready.Reload, and if a call panics. In that case, first
// quarantine the owner of the work that the Tracer was told last.
//
// Readers may keep the records in a Ready: core never modifies a record after returning
// it, but replaces it with a copy.
package core
