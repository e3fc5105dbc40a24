package cachedir

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// Inventory lists the directories of a Dir, as encoded dirRecords. Deleting a file changes the ctime of its directory,
// which no cleaner can restore. So an inventory reveals deletions with one system call for each directory, instead of
// one for each file.
type Inventory []byte

type dirRecord struct {
	name    string
	ctime   int64 // nanoseconds since 1970; 0 if a change might not show in it
	entries uint32
}

// A record is its name, a zero byte, and its numbers.
const (
	ctimeSize   = 8
	numbersSize = ctimeSize + 4
)

func (r dirRecord) appendTo(inventory Inventory) Inventory {
	inventory = append(append(inventory, r.name...), 0)
	inventory = binary.BigEndian.AppendUint64(inventory, uint64(r.ctime))
	return binary.BigEndian.AppendUint32(inventory, r.entries)
}

// cut returns the first record, unless it is truncated.
func (inv Inventory) cut() (r dirRecord, rest Inventory, ok bool) {
	name, numbers, _ := bytes.Cut(inv, []byte{0})
	if len(name) == 0 || len(numbers) < numbersSize {
		return r, nil, false
	}
	return dirRecord{
		name:    string(name),
		ctime:   int64(binary.BigEndian.Uint64(numbers)),
		entries: binary.BigEndian.Uint32(numbers[ctimeSize:]),
	}, numbers[numbersSize:], true
}

// maxClockTick is above the longest step of the clock that Linux uses for files.
const maxClockTick = 20 * time.Millisecond

// settledCtime returns a directory's ctime, or 0 if its next change could get the same one.
func settledCtime(stat *unix.Stat_t) int64 {
	hasWholeSeconds := stat.Ctim.Nsec == 0
	if hasWholeSeconds || time.Since(time.Unix(stat.Ctim.Unix())) < maxClockTick {
		return 0
	}
	return stat.Ctim.Nano()
}

// Difference is how a Dir differs from an inventory.
type Difference int

// The differences, the smallest first.
const (
	Unchanged  Difference = iota
	Changed               // but no directory has fewer entries
	Incomplete            // entries are missing, or the inventory is
)

// Compare compares the directory with an earlier inventory.
func (d Dir) Compare(inventory Inventory) (Difference, error) {
	for total := Unchanged; ; {
		record, rest, ok := inventory.cut()
		if !ok {
			return Incomplete, nil
		}
		difference, err := d.compareRecord(record)
		if IsGone(err) {
			return Incomplete, nil
		}
		total = max(total, difference)
		isLast := record.name == "."
		if err != nil || isLast {
			return total, err
		}
		inventory = rest
	}
}

func (d Dir) compareRecord(r dirRecord) (Difference, error) {
	var stat unix.Stat_t
	err := unix.Fstatat(int(d.File.Fd()), r.name, &stat, unix.AT_SYMLINK_NOFOLLOW)
	if err != nil || stat.Ctim.Nano() == r.ctime {
		return Unchanged, err
	}
	dir, err := OpenAt(int(d.File.Fd()), r.name)
	if err != nil {
		return Changed, err
	}
	defer dir.Close()
	names, err := d.readNames(dir)
	switch {
	case len(names) < int(r.entries):
		return Incomplete, err
	case len(names) == int(r.entries) && r.ctime == 0:
		return Unchanged, err
	}
	return Changed, err
}

// IsEmpty reports whether the inventory lists no entries.
func (inv Inventory) IsEmpty() bool {
	record, rest, _ := inv.cut()
	return record.entries == 0 && len(rest) == 0
}

// Save replaces a file with the inventory, atomically.
func (inv Inventory) Save(name string) error {
	file, err := os.CreateTemp(filepath.Dir(name), ".inventory-")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name()) // fails after the rename
	_, err = file.Write(inv)
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	return os.Rename(file.Name(), name)
}
