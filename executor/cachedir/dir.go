package cachedir

import (
	"errors"
	"os"
	"path"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// Dir is an open directory of the cache.
type Dir struct {
	File *os.File
	// Ignore reports whether to leave out the entries with a base name, and everything below them. It may be nil.
	Ignore func(base string) bool
}

// Entry is a file, link or directory below a Dir.
type Entry struct {
	Name   string // relative to the Dir
	Stat   unix.Stat_t
	parent int
}

// Scan calls visit for each entry, and returns their inventory. It follows no links, and skips entries that are
// deleted meanwhile. visit may be nil.
func (d Dir) Scan(visit func(Entry)) (Inventory, error) {
	var inventory Inventory
	err := d.scan(int(d.File.Fd()), ".", visit, &inventory)
	return inventory, err
}

func (d Dir) scan(parent int, name string, visit func(Entry), inventory *Inventory) error {
	dir, err := OpenAt(parent, path.Base(name))
	if err != nil {
		return err
	}
	defer dir.Close()
	fd := int(dir.Fd())
	var stat unix.Stat_t
	if err := unix.Fstat(fd, &stat); err != nil { // before the listing, so that it misses no change
		return err
	}
	record := dirRecord{name: name, ctime: settledCtime(&stat)}
	names, err := d.readNames(dir)
	if err != nil {
		return err
	}
	for _, base := range names {
		e := Entry{Name: path.Join(name, base), parent: fd}
		err := unix.Fstatat(fd, base, &e.Stat, unix.AT_SYMLINK_NOFOLLOW)
		if err == nil && visit != nil {
			visit(e)
		}
		if err == nil && e.Stat.Mode&unix.S_IFMT == unix.S_IFDIR {
			err = d.scan(fd, e.Name, visit, inventory)
		}
		if err == nil {
			record.entries++
		} else if !IsGone(err) {
			return err
		}
	}
	*inventory = record.appendTo(*inventory)
	return nil
}

func (d Dir) readNames(dir *os.File) ([]string, error) {
	names, err := dir.Readdirnames(-1)
	if d.Ignore != nil {
		names = slices.DeleteFunc(names, d.Ignore)
	}
	return names, err
}

// OpenAt opens a directory below another, unless it is a link.
func OpenAt(parent int, name string) (*os.File, error) {
	fd, err := unix.Openat(parent, name, unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: name, Err: err}
	}
	return os.NewFile(uintptr(fd), name), nil
}

// IsGone reports whether an error means that a file or one of its directories was deleted.
func IsGone(err error) bool { return errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR) }

// maxAccessAge is below one day, the smallest age for which cleaners are usually configured.
const maxAccessAge = 12 * time.Hour

// MarkAccessed renews an old access time, by which tmpreaper and tmpwatch find unused files. Reads through an overlay
// never do, and a service may need a file for the first time after weeks.
func (e Entry) MarkAccessed() {
	if time.Since(time.Unix(e.Stat.Atim.Unix())) < maxAccessAge {
		return
	}
	times := []unix.Timespec{{Nsec: unix.UTIME_NOW}, {Nsec: unix.UTIME_OMIT}}
	_ = unix.UtimesNanoAt(e.parent, path.Base(e.Name), times, unix.AT_SYMLINK_NOFOLLOW) // a deletion is still detected
}
