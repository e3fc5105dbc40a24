package file

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/perigee-sched/perigee/internal/lockfile"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// ErrNoJournal means that a directory holds no journal.
var ErrNoJournal = errors.New("there is no journal")

// Read replays the journal in dir to apply, as Lead does, but changes nothing, not even a torn write. It fails with
// *InUseError while a scheduler has the journal open, and no scheduler can open it in the meantime.
func Read(ctx context.Context, dir string, o Options, apply journal.Applier) error {
	if err := read(ctx, filepath.Clean(dir), o, apply); err != nil {
		return fmt.Errorf("read journal %s: %w", dir, err)
	}
	return nil
}

func read(ctx context.Context, dir string, o Options, apply journal.Applier) error {
	lockFile, err := lockShared(dir)
	if err != nil {
		return err
	}
	if lockFile != nil {
		defer lockfile.Release(lockFile)
	}
	if err := checkRestoreFinished(dir); err != nil {
		return err
	}
	exists, err := checkLayout(dir)
	if err == nil && !exists {
		if _, err = os.Stat(dir); err == nil {
			err = ErrNoJournal
		}
	}
	if err != nil {
		return err
	}
	j := &Journal{dir: dir, log: o.Logger}
	if j.log == nil {
		j.log = slog.New(slog.DiscardHandler)
	}
	return j.replayReadOnly(ctx, apply)
}

// Read is like the function Read, for a process that has the journal open.
func (j *Journal) Read(ctx context.Context, apply journal.Applier) error {
	exists, err := checkLayout(j.dir)
	if err == nil && !exists {
		err = ErrNoJournal
	}
	if err == nil {
		reader := &Journal{dir: j.dir, log: j.log}
		err = reader.replayReadOnly(ctx, apply)
	}
	if err != nil {
		return fmt.Errorf("read journal %s: %w", j.dir, err)
	}
	return nil
}

// replayReadOnly replays the journal as lead does, without writing.
func (j *Journal) replayReadOnly(ctx context.Context, apply journal.Applier) error {
	if _, err := readEpoch(j.dir); err != nil {
		return err
	}
	var err error
	j.manifest, err = readManifest(j.dir)
	if err != nil {
		return err
	}
	r, err := j.replaySnapshot(ctx, apply)
	if err != nil {
		return err
	}
	_, last, err := j.replayLog(ctx, r)
	if err == nil && last.torn {
		s := j.segments[len(j.segments)-1]
		j.log.Warn("ignoring an incomplete write at the end of the journal; it was never acknowledged",
			"file", s.path, "offset", s.end)
	}
	return err
}
