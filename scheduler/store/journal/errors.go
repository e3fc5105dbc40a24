package journal

import (
	"errors"
	"fmt"
)

var (
	// ErrFenced means that a newer epoch leads. It is final: suppress all effects of the append.
	ErrFenced = errors.New("fenced: a newer epoch leads the journal")

	// ErrUnknown means that a group may or may not be durable; see Journal.Resolve.
	ErrUnknown = errors.New("outcome of the append is unknown")

	// ErrRejected means that the group is invalid or that Append was called at the wrong time.
	ErrRejected = errors.New("rejected")

	// ErrBehind means that a follower was too slow: entries that it had not read were compacted away.
	ErrBehind = errors.New("behind: entries not yet read were compacted away")

	// ErrClosed is returned by all calls after Close.
	ErrClosed = errors.New("journal is closed")
)

// CorruptError locates damage in a journal. Acknowledged data is lost there, so an operator must restore the file or a
// backup.
type CorruptError struct {
	File   string // path of the file or znode
	Offset int64  // of the first unreadable byte
	Reason string
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("journal is corrupt: %s at offset %d: %s", e.File, e.Offset, e.Reason)
}

// LayoutError means that a newer release has upgraded the journal.
type LayoutError struct {
	Where            string // path of the file or znode
	Found, Supported int
}

func (e *LayoutError) Error() string {
	return fmt.Sprintf("%s: the journal was written by a newer Perigee (layout %d, this version reads up to %d): "+
		"use that version, or restore the backup from before its upgrade into a new journal",
		e.Where, e.Found, e.Supported)
}

// UnfinishedError means that a restore did not finish. The journal may hold only part of the backup or
// some of the earlier content.
type UnfinishedError struct{ Where string }

func (e *UnfinishedError) Error() string {
	return fmt.Sprintf("%s: a restore into this journal did not finish, so its contents are incomplete: "+
		"run `perigee state restore` again and let it finish", e.Where)
}

// ErrNotRestoring means that the journal was not opened for a restore.
var ErrNotRestoring = errors.New("the journal was not opened to be restored")

// Unknown returns an ErrUnknown that wraps its cause.
func Unknown(cause error) error { return fmt.Errorf("%w: %w", ErrUnknown, cause) }

// Rejected returns an ErrRejected with the reason.
func Rejected(format string, args ...any) error {
	return fmt.Errorf("append %w: %s", ErrRejected, fmt.Sprintf(format, args...))
}
