package process

import (
	"errors"
	"io"
	"log"
	"path"
	"time"
)

// A log outlives `rm -rf logs` and `git clean -xdf`: it is repaired before each rotation, at its end, and in between
// by a timer, since a quiet service may not write again for days.

const logCheckInterval = time.Second

// checkPeriodically repairs damage that it finds twice in a row. The first time, the task may still be deleting.
func (f *logFile) checkPeriodically() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.checker == nil {
		return
	}
	if f.wasDamaged && !f.mustStayEmpty() {
		f.repair()
	}
	f.wasDamaged = f.isDamaged()
	f.checker.Reset(logCheckInterval)
}

func (f *logFile) isDamaged() bool { return f.hasLostSegment() || f.hasLostDir() }

// hasLostSegment reports whether schedulers can no longer find the current file.
func (f *logFile) hasLostSegment() bool {
	if f.segments == nil {
		return false
	}
	name := segmentName(f.name, f.offset)
	if f.dirs.isInRefuge && f.lacksSegmentsTop() {
		return !hasFile(f.dirs.segments, name, f.identity)
	}
	return !hasFile(f.Sandbox, path.Join(f.Segments, name), f.identity)
}

// hasLostDir reports whether the files belong in another directory by now.
func (f *logFile) hasLostDir() bool {
	if f.dirs.isParked {
		return f.checkDir(f.Dir) == nil
	}
	return !f.leadsTo(f.Dir, f.dirs.files)
}

// repair gives the current file its two names again. After a failure, the next call tries again.
func (f *logFile) repair() {
	if !f.isDamaged() {
		return
	}
	err := f.reopenDirs()
	if err == nil && f.file != nil && f.segments != nil {
		err = f.restoreNames()
	}
	if err != nil && !f.hasFailedRepair {
		log.Printf("restore the task's %s, whose directory was removed: %v", f.name, err)
	}
	f.hasFailedRepair = err != nil
}

func (f *logFile) reopenDirs() error {
	dirs, err := f.openDirs()
	if err != nil {
		return err
	}
	if f.segments != nil {
		if err := f.segments.moveTo(dirs); err != nil {
			dirs.close()
			return err
		}
	}
	if f.dirs.isParked && !dirs.isParked {
		for i := range f.Keep {
			_ = f.dirs.files.Remove(f.rotatedName(i)) // the segments have their content
		}
	}
	f.dirs.close()
	f.dirs = dirs
	return nil
}

func (f *logFile) restoreNames() error {
	switch {
	case !f.hasLostSegment():
		return f.segments.linkBack(f.name, f.offset)
	case hasFile(f.dirs.files, f.name, f.identity):
		err := f.segments.add(f.name, f.offset, f.Keep)
		f.segments.times.record(0, time.Now())
		return err
	}
	return f.rewrite()
}

// rewrite copies the current file to a new one at the same position. Linux cannot link a file that has no name left.
func (f *logFile) rewrite() error {
	old, size := f.file, f.written
	f.written = 0
	if err := f.create(); err != nil {
		f.written = size
		return err
	}
	defer old.Close()
	content := io.NewSectionReader(old, 0, max(size, f.Size)) // the task can give its file any size
	buffer := make([]byte, copyBufferSize)
	for offset := int64(0); ; {
		n, err := content.ReadAt(buffer, offset)
		f.append(buffer[:n])
		offset += int64(n)
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}
