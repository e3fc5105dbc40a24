// Package journal defines the contract for storing Perigee's state: an ordered, fenced log of entries and
// snapshots of the records that they produce.
//
// The package also has the code that all implementations share: validating groups of entries, and splitting large
// entries. Package file stores a journal in a local directory, package zk in ZooKeeper, and package memory in memory
// for tests. Package journaltest tests the contract. Core defines the records; the engine decides when to append and to
// compact.
package journal

import (
	"context"
	"iter"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// MaxEntryBytes limits an encoded entry in every implementation, so that a journal can move from one to
// another. It is half of ZooKeeper's 1 MB packet limit.
const MaxEntryBytes = 500 << 10

// Position is the epoch and index for the next entry.
type Position struct {
	Epoch uint64 // of this leadership; higher than in any stored entry
	Index uint64 // of the next entry
}

// Journal is a fenced log with snapshots. Only one goroutine may use it at a time, except that Compact
// and Stat may run concurrently with other calls.
//
// Call Lead first, then Append for each group and Compact from time to time. A scheduler that loses
// leadership and regains it calls Lead again.
type Journal interface {
	// Lead fences all earlier writers by raising the epoch, replays everything durable to apply, and
	// returns the position for the next append. It returns errors from apply and from storage, and a
	// *CorruptError for a damaged journal, which it neither repairs nor truncates.
	Lead(ctx context.Context, apply Applier) (Position, error)

	// Append makes a group of entries durable, all or none. The entries must have the leadership's epoch
	// and the next indices, and all but the last must be marked continued; see Split. Append does not
	// keep or change them. Only one append may be in flight. It returns:
	//
	//	nil         committed: the group is durable and part of every later Lead.
	//	ErrFenced   another scheduler leads, or this one has led again: nothing was written. Final.
	//	ErrUnknown  the group may or may not be durable. Wraps the cause, such as a full disk.
	//	            Only Resolve, Lead and Close may follow.
	//	other       the group is invalid (ErrRejected) or ctx had ended: nothing was written, and
	//	            the next append uses the same index.
	Append(ctx context.Context, group []*record.Entry) error

	// Resolve completes an Append that returned ErrUnknown. It checks whether the group was stored, and retries the
	// append if not. It returns nil once the group is committed, or immediately if none is pending. ErrFenced is final.
	// ErrUnknown means that the outcome is still unknown: call Resolve again later.
	Resolve(ctx context.Context) error

	// Compact writes a snapshot of src and deletes entries that are no longer needed. It keeps the two
	// newest snapshots and all entries after the older one, so that event consumers can resume and a
	// damaged snapshot loses nothing. It does nothing if src is not newer than the newest snapshot. After
	// an error or a cancelled ctx, the journal is as good as before.
	Compact(ctx context.Context, src Source) error

	// Stat describes the journal as of the last append. It is valid after Lead.
	Stat() Stat

	// Close releases the storage so that it can be opened again. Committed entries are durable without it.
	Close() error
}

// Follower is a Journal that a standby can read while another scheduler appends to it.
type Follower interface {
	Journal

	// Follow replays the journal to apply as Lead does, and then passes each new group until ctx ends or
	// an error occurs. A later Lead on the same Journal continues where Follow stopped. If entries that
	// it still needs were compacted away, Lead starts over by itself.
	//
	// ErrBehind means that Follow itself missed compacted entries. Discard what apply has received: the
	// next Follow or Lead starts over. Follow also starts over after an error, and after leading
	// unless apply is a Resumer.
	//
	// If apply is a Reader, Follow calls Reached after the initial read.
	Follow(ctx context.Context, apply Applier) error
}

// Upgrader is a Journal that an earlier release may have created. Its layout changes only in Upgrade, so that release
// can open it until then.
type Upgrader interface {
	Journal

	// IsOutdated reports whether the journal has the layout of an earlier release.
	IsOutdated(ctx context.Context) (bool, error)

	// Upgrade raises the layout, for good: earlier releases then refuse the journal, even if they have it open. Call it
	// after Lead, and before Append and Compact. After an error, only Lead and Close may follow.
	Upgrade(ctx context.Context) error
}

// Restorer is a Journal whose whole content can be replaced. Call Erase, Lead, Append for each group, and
// Finish. From Erase to Finish only another restore can open the journal: for all others, Open and Lead
// return *UnfinishedError.
type Restorer interface {
	Journal

	// Erase marks the journal as being restored and deletes its content. Earlier writers can no longer
	// append, and the journal has the current layout. Erase may be repeated.
	Erase(ctx context.Context) error

	// Finish removes the mark. The journal now consists of what was appended since Erase.
	Finish(ctx context.Context) error
}

// Applier receives a journal's content: first Record calls, then Past, then Apply. An error from any of
// them stops the replay. Without a snapshot there are no Record and Past calls.
type Applier interface {
	// Record receives a record of the snapshot, in ascending order of keys. The value is valid only
	// during the call.
	Record(key string, value []byte) error

	// Past receives a whole group that the snapshot already includes. Only its events matter.
	Past(group []*record.Entry) error

	// Apply receives a whole group. Apply the puts and then the deletes of each entry in turn. The
	// Applier may keep the entries.
	Apply(group []*record.Entry) error
}

// Reader is an Applier that needs to know when it has caught up, so that it does not serve a half-read state.
type Reader interface {
	Applier

	// Reached reports that all groups up to index were delivered. index was the last durable entry at the time of the
	// read, or 0 if the journal is empty. Follow calls it at least once, after the initial read.
	Reached(index uint64) error
}

// Resumer is an Applier that also has the groups that its own scheduler has appended. If it has exactly those up to the
// last append, Follow may continue from there, so that a former leader does not load a second copy of the state.
type Resumer interface {
	Applier

	// Applied returns the index of the last entry that it has.
	Applied() uint64
}

// Source is an immutable view of the records, which Compact can read at its own pace.
type Source interface {
	// Index returns the index of the last entry that the view includes. It ends a group.
	Index() uint64

	// Records yields the records whose keys are ≥ from, in ascending order. A value is valid only until the next
	// iteration.
	Records(from string) iter.Seq2[string, []byte]
}

// Stat describes a journal's size.
type Stat struct {
	Index           uint64 // of the last durable entry; 0 if there is none
	Snapshot        uint64 // index of the newest snapshot; 0 if there is none
	SnapshotBytes   int64  // size of that snapshot
	SnapshotRecords uint64 // in that snapshot, if it is compressed
	LogBytes        int64  // size of the entries after it
}

// minCompactBytes is the log size from which compaction pays off for a small state. Replaying that much
// takes about a tenth of a second.
const minCompactBytes = 16 << 20

// minRecordBytes is the size that a record counts for at least. A snapshot takes time for each record, however well
// they compress.
const minRecordBytes = 200

// CompactDue reports whether the log has outgrown the snapshot. Compacting only then writes no more bytes
// in total than the appends did.
func (s Stat) CompactDue() bool {
	return s.LogBytes > max(minCompactBytes, s.SnapshotBytes, int64(s.SnapshotRecords)*minRecordBytes)
}
