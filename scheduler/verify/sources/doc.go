// Package sources notices that an image or artifact of a current deploy has disappeared, while the caches of agents
// still hide that.
//
// The leader's Checker passes each distinct source and login to a queue, which owns the rate limits. judge decides what
// a result means, and core records that with the job. Attention reads only those records, so all schedulers agree, and
// a new leader knows which sources were readable and when they are due. Nothing here starts, stops or holds up a task.
package sources
