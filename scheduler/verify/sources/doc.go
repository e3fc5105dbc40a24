// Package sources notices that an image or artifact of a current deploy has disappeared, while the caches of agents
// still hide that. Before a task stops for its replacement, Preflight makes the same checks in full.
//
// The leader's Checker passes each distinct source and login to a queue, which owns the rate limits. Package probe
// decides what a response means, and core records that with the job. Attention reads only those records, so all
// schedulers agree, and a new leader knows which sources were readable and when they are due.
package sources
