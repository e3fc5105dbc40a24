package file

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

const (
	// layoutVersion is the version of the whole directory. A scheduler can open its own layout and older ones. Layout 2
	// has the same files as layout 1, with records that releases up to 7f30900c would misread.
	layoutVersion = 2
	// fileVersion is the version in the headers of segments and snapshots.
	fileVersion = 1

	noLayout     = 0 // of a directory without a journal
	layoutFormat = "perigee journal, layout %d\n"
)

// readLayout returns the layout of the journal in dir, or a *journal.LayoutError if only a newer version can read it.
func readLayout(dir string) (layout int, err error) {
	path := filepath.Join(dir, layoutFile)
	b, err := os.ReadFile(path)
	if os.IsNotExist(err) {
		return noLayout, nil
	}
	if err != nil {
		return noLayout, err
	}
	if _, err := fmt.Sscanf(string(b), layoutFormat, &layout); err != nil || layout < 1 {
		return noLayout, corruptf(path, 0, "does not say which layout the journal has")
	}
	if layout > layoutVersion {
		return noLayout, &journal.LayoutError{Where: path, Found: layout, Supported: layoutVersion}
	}
	return layout, nil
}

// checkLayout reports whether dir holds a journal. It fails like readLayout.
func checkLayout(dir string) (exists bool, err error) {
	layout, err := readLayout(dir)
	return layout != noLayout, err
}

// IsAbsent reports whether dir has no trace of a journal's content, so that Open would create a new one.
func IsAbsent(dir string) bool {
	if exists, err := checkLayout(dir); exists || err != nil || checkRestoreFinished(dir) != nil {
		return false
	}
	logs, _ := listFiles(dir, segmentPattern) // Open reports what cannot be read
	return len(logs) == 0
}

func (j *Journal) writeLayout() error {
	return writeAtomic(j.disk, filepath.Join(j.dir, layoutFile), fmt.Appendf(nil, layoutFormat, layoutVersion))
}

// IsOutdated implements journal.Upgrader.
func (j *Journal) IsOutdated(context.Context) (bool, error) {
	layout, err := readLayout(j.dir)
	return layout < layoutVersion, err
}

// Upgrade implements journal.Upgrader. No earlier release has the journal open, since this process holds its lock.
func (j *Journal) Upgrade(context.Context) error {
	if err := j.writeLayout(); err != nil {
		return fmt.Errorf("upgrade journal: %w", err)
	}
	return nil
}
