// Package file stores a journal in a local directory: a write-ahead log that is synced with every append, and
// snapshots.
//
// Only one process can have a journal open at a time. DESIGN.md in the parent directory describes the file
// format and the effect of each disk failure. Package journal defines the contract, and package
// journaltest tests it.
package file

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/perigee-sched/perigee/internal/dirowner"
	"github.com/perigee-sched/perigee/internal/lockfile"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// segmentBytes is the size at which a new segment starts. Each segment is read into memory whole and
// deleted whole.
const segmentBytes = 16 << 20

// Options has settings that rarely need changing. The zero value is ready to use.
type Options struct {
	// Logger receives warnings about truncated torn writes and skipped damaged snapshots. Nil disables them.
	Logger *slog.Logger

	// Restore opens a journal to erase and rewrite it, even if an earlier restore did not finish. Open
	// then creates no journal: Erase does.
	Restore bool

	segmentBytes int64
	disk         disk
}

// Journal implements journal.Journal in a directory.
type Journal struct {
	dir          string
	disk         disk
	log          *slog.Logger
	segmentBytes int64
	restore      bool
	lockFile     *os.File
	stat         atomic.Pointer[journal.Stat]

	// compactMu excludes operations that must not run during a Compact. Lock it before mu.
	compactMu sync.Mutex

	// mu guards the fields below. Compact holds it only briefly, not while it writes.
	mu       sync.Mutex
	closed   bool
	leading  bool
	pos      journal.Position
	segments []*segment // oldest first; appends go to the last
	active   handle     // the last segment
	marks    handle     // the mark file
	manifest manifest
	size     logSize
	buf      []byte

	// pending is a copy of the group whose outcome is unknown. syncFailed is set if a sync failed while the group was
	// in the last segment. The page cache may then show data that never reaches the disk, so the group is rewritten to
	// another file.
	pending    []*record.Entry
	syncFailed bool
}

// Open opens the journal in dir, and creates it if dir is missing or has none. It returns
// *InUseError if another process has the journal open, and an error if a newer version wrote it. The
// lock is held until Close.
func Open(dir string, o Options) (*Journal, error) {
	j := &Journal{
		dir: filepath.Clean(dir), disk: o.disk, log: o.Logger, segmentBytes: o.segmentBytes, restore: o.Restore,
	}
	if j.disk == nil {
		j.disk = realDisk{}
	}
	if j.log == nil {
		j.log = slog.New(slog.DiscardHandler)
	}
	if j.segmentBytes == 0 {
		j.segmentBytes = segmentBytes
	}
	j.stat.Store(new(journal.Stat))
	if err := j.open(); err != nil {
		_ = j.Close()
		return nil, fmt.Errorf("open journal: %w", err)
	}
	return j, nil
}

func (j *Journal) open() error {
	if err := dirowner.MkdirAll(j.dir, 0o700); err != nil {
		return err
	}
	var err error
	j.lockFile, err = lock(j.dir)
	if err != nil {
		return err
	}
	if j.restore {
		return nil
	}
	if err := checkRestoreFinished(j.dir); err != nil {
		return err
	}
	exists, err := checkLayout(j.dir)
	if err != nil {
		return err
	}
	if exists {
		return nil
	}
	return j.create()
}

// create makes an empty journal. It writes the layout file last: without that file there is no journal
// yet, and the next Open replaces what a crash left behind.
func (j *Journal) create() error {
	logs, err := listFiles(j.dir, segmentPattern)
	if err != nil {
		return err
	}
	snapshots, err := listFiles(j.dir, snapshotPattern)
	if err != nil {
		return err
	}
	for _, path := range append(logs, snapshots...) {
		if info, err := os.Stat(path); err != nil || info.Size() > segmentHeaderBytes {
			return corruptf(filepath.Join(j.dir, layoutFile), 0, "the file is missing, but %s is there",
				filepath.Base(path))
		}
		if err := j.disk.remove(path); err != nil {
			return err
		}
	}
	if err := writeEpoch(j.disk, j.dir, 0); err != nil {
		return err
	}
	if err := (manifest{}).write(j.disk, j.dir); err != nil {
		return err
	}
	_, active, err := createSegment(j.disk, j.dir, 1, 1)
	if err != nil {
		return err
	}
	if err := active.Close(); err != nil {
		return err
	}
	if err := syncAncestors(j.disk, j.dir); err != nil {
		return err
	}
	return j.writeLayout()
}

// Stat implements journal.Journal.
func (j *Journal) Stat() journal.Stat { return *j.stat.Load() }

// publishStat updates the result of Stat. The caller holds mu.
func (j *Journal) publishStat() {
	s := journal.Stat{Index: j.pos.Index - 1, LogBytes: j.size.bytes()}
	if len(j.manifest.Snapshots) > 0 {
		s.Snapshot, s.SnapshotBytes = j.manifest.Snapshots[0].Index, j.manifest.Snapshots[0].Bytes
	}
	j.stat.Store(&s)
}

// Close implements journal.Journal. It waits for a running Compact; cancel its context first.
func (j *Journal) Close() error {
	j.compactMu.Lock()
	defer j.compactMu.Unlock()
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.closed {
		return nil
	}
	j.closed = true
	err := j.release()
	if j.lockFile != nil {
		if closeErr := lockfile.Release(j.lockFile); err == nil {
			err = closeErr
		}
	}
	if err != nil {
		return fmt.Errorf("close journal: %w", err)
	}
	return nil
}

// release closes the files that Lead opened.
func (j *Journal) release() error {
	var err error
	for _, f := range []handle{j.active, j.marks} {
		if f == nil {
			continue
		}
		if closeErr := f.Close(); err == nil {
			err = closeErr
		}
	}
	j.active, j.marks, j.leading = nil, nil, false
	return err
}
