package pexroot

import (
	"log"
	"os"
	"path"
	"strings"
	"syscall"

	"github.com/perigee-sched/perigee/executor/cachedir"
)

// pex trusts every directory that it has unpacked, so a PEX_ROOT that has lost files must not be used again. Tasks
// add to it at any time: its inventory grows with each check.

const inventorySuffix = ".dirs"

// isTransient reports whether pex or Python may remove a file or directory themselves, or can do without it.
func isTransient(base string) bool {
	const uuidDigits = 32
	suffix := strings.TrimPrefix(path.Ext(base), ".")
	isBeingUnpacked := suffix == "work" || len(suffix) == uuidDigits
	isOfSQLite := strings.HasPrefix(suffix, "db-")
	return isBeingUnpacked || isOfSQLite || suffix == "tmp" || base == "__pycache__"
}

// loadInventory reads the inventory that earlier tasks have left, and reports whether the PEX_ROOT is complete.
func (r *Root) loadInventory() bool {
	r.inventory, _ = os.ReadFile(r.dir + inventorySuffix)
	if len(r.inventory) > 0 {
		return !r.HasLostFiles()
	}
	inventory, err := r.files.Scan(nil)
	isNew := err == nil && inventory.IsEmpty() // otherwise, the inventory may not be all that was deleted
	if isNew {
		r.saveInventory(inventory)
	}
	return isNew
}

func (r *Root) saveInventory(inventory cachedir.Inventory) {
	r.inventory = inventory
	if err := inventory.Save(r.dir + inventorySuffix); err != nil {
		log.Printf("PEX_ROOT: %v", err)
	}
}

// WasEmpty reports whether the last check found no files.
func (r *Root) WasEmpty() bool { return r.inventory.IsEmpty() }

// IsUsable reports whether another task can use the PEX_ROOT.
func (r *Root) IsUsable() bool {
	locked, lockedErr := r.files.File.Stat()
	named, namedErr := os.Lstat(r.dir)
	return lockedErr == nil && namedErr == nil && os.SameFile(locked, named) && !r.HasLostFiles()
}

// HasLostFiles reports whether files are missing that an earlier check has seen.
func (r *Root) HasLostFiles() bool {
	difference, err := r.files.Compare(r.inventory)
	if err == nil && difference == cachedir.Changed {
		difference, err = r.updateInventory()
	}
	if err != nil {
		log.Printf("check PEX_ROOT: %v", err)
	}
	return err == nil && difference == cachedir.Incomplete && !r.WasEmpty()
}

// WasCleaned reports whether deletions have reached beyond the PEX_ROOT, where its tasks do not write.
func (r *Root) WasCleaned() bool {
	var stat syscall.Stat_t
	return syscall.Fstat(int(r.lock.Fd()), &stat) == nil && stat.Nlink == 0
}

// updateInventory adds new files to the inventory, unless others were deleted meanwhile.
func (r *Root) updateInventory() (cachedir.Difference, error) {
	next, err := r.files.Scan(nil)
	if err != nil {
		return cachedir.Changed, err
	}
	difference, err := r.files.Compare(r.inventory)
	if err == nil && difference != cachedir.Incomplete {
		r.saveInventory(next)
	}
	return difference, err
}

// MarkAccessed keeps cleaners away from the files that a service has not imported yet.
func (r *Root) MarkAccessed() {
	_, _ = r.files.Scan(cachedir.Entry.MarkAccessed) // HasLostFiles reports errors
}
