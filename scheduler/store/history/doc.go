// Package history stores finished tasks, runs and deploys, all events, and the usage of jobs, in SQLite or
// PostgreSQL.
//
// The package owns the database: schema and migrations, the mark (the journal position up to which entries are stored),
// gaps, retention and queries. The engine decides which records a history receives and in which order; core decides
// when the journal may drop a record; package httpapi authorizes reads. See DESIGN.md.
//
// Record queues an entry without blocking, and Run writes the queue in batches. By default each scheduler
// has its own SQLite file. A PostgreSQL history is shared by all schedulers, and the leader writes it.
package history
