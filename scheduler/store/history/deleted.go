package history

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/perigee-sched/perigee/scheduler/engine"
)

// isDeleted reports whether the open file is no longer at its path. SQLite would go on writing to it.
func (f *sqliteFile) isDeleted() bool {
	current, err := os.Stat(f.path)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	return !os.SameFile(f.opened, current)
}

// closeIfDeleted closes a deleted file and returns an error. The next round opens a new one, and fills it with all that
// the scheduler still has.
func (h *History) closeIfDeleted() error {
	f, ok := h.dialect.(*sqliteFile)
	if !ok || !f.isDeleted() {
		return nil
	}
	h.Close()
	if d := h.Held(); d.Incarnation != "" {
		h.queue.refill(d)
	}
	return fmt.Errorf("%s was deleted or replaced; continuing in a file at that path, with a gap", f.path)
}

// recordLostHistory records a gap in an empty history that replaces one which had stored entries. The journal has
// dropped finished records that only the other one had, even if it still has all events.
func (b *batch) recordLostHistory(d *engine.Durable) error {
	if d.Recorded == 0 {
		return nil
	}
	_, err := b.exec(`INSERT INTO gaps (incarnation, after_index, after_ordinal, through_index, through_ordinal, after_at, noted_at)
		VALUES (?, 0, 0, ?, ?, 0, ?)`, b.mark.incarnation, d.Before.Index, d.Before.Ordinal, b.now().UnixMilli())
	if err != nil {
		return fmt.Errorf("record a gap in history: %w", err)
	}
	return nil
}
