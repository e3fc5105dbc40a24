// Package endpoints keeps a file with the serving instances of services up to date, for a load balancer
// that reads it.
//
// Package render makes the content. The file is replaced atomically, and a command
// can run after each change. An adjacent state file persists removed services and a pending command across restarts.
// The endpoints come from a scheduler, through a Stream. While no scheduler is reachable, the file stays unchanged.
package endpoints
