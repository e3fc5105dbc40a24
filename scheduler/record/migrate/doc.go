// Package migrate turns the records of every release into today's, so that no other package needs to know older ones.
//
// Decode and Unmarshal upgrade a single record or event whenever it is read, from a journal, a backup or the history.
// State covers facts that depend on other records. Its writes are stored once, by the first leader of a new
// record.Version, or by a restore.
// The history is never rewritten, so its readers also call WorkflowRun, HidePreemptor and HideVictims, which need more
// than one record.
//
// The package is pure, like core. It uses core's subpackages for today's rules, but core does not use it.
package migrate
