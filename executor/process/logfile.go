package process

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"os"
	"path"
	"sync"
	"time"
)

// logFile is a rotated log. Writes never return an error: data that cannot be written is dropped and counted, so that a
// full disk neither blocks nor fails a task. A later line in the log reports how much is missing.
type logFile struct {
	LogOptions
	name string

	mu       sync.Mutex // held by write, close and checkPeriodically
	dirs     logDirs
	file     openLog     // nil after a failed rotation
	identity fs.FileInfo // of file
	offset   int64       // position of file in the whole log
	written  int64       // bytes written to file
	// lineEnded means that file ends with a newline.
	lineEnded bool
	segments  *logSegments // nil if files cannot be linked
	dropped   int64        // bytes lost since the last drop notice
	lastErr   error
	tail      logTail

	checker         *time.Timer // calls checkPeriodically; nil after close
	wasDamaged      bool        // at the last check
	hasFailedRepair bool
}

// openLog is an *os.File.
type openLog interface {
	io.WriteCloser
	io.ReaderAt
}

func openLogFile(o LogOptions, name string) (*logFile, error) {
	if o.checkDir(path.Dir(o.Dir)) == nil {
		if dir, err := o.makeDir(o.Dir); err == nil { // otherwise, the files are parked
			dir.Close()
		}
	}
	dirs, err := o.openDirs()
	if err != nil {
		return nil, fmt.Errorf("create log %s: %w", name, err)
	}
	f := &logFile{LogOptions: o, name: name, dirs: dirs, segments: new(logSegments)}
	if err = f.segments.moveTo(dirs); err == nil {
		err = f.create()
	}
	if err != nil {
		f.segments.close()
		dirs.close()
		return nil, fmt.Errorf("create log %s: %w", name, err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.checker = time.AfterFunc(logCheckInterval, f.checkPeriodically)
	return f, nil
}

// create creates a new file under the log's name. O_EXCL ensures that it does not follow a link placed
// by the task's user.
func (f *logFile) create() error {
	const flags = os.O_RDWR | os.O_CREATE | os.O_EXCL | os.O_APPEND
	file, err := f.dirs.files.OpenFile(f.name, flags, 0o644)
	if errors.Is(err, fs.ErrExist) {
		if err = f.dirs.files.RemoveAll(f.name); err == nil {
			file, err = f.dirs.files.OpenFile(f.name, flags, 0o644)
		}
	}
	if err != nil {
		return err
	}
	identity, err := file.Stat()
	if err == nil && !f.Owner.IsCurrent() {
		err = file.Chown(int(f.Owner.UID), int(f.Owner.GID))
	}
	if err != nil {
		file.Close()
		return err
	}
	f.identity = identity
	f.offset += f.written
	f.file, f.written, f.lineEnded = file, 0, false
	if f.segments != nil {
		if err := f.segments.add(f.name, f.offset, f.Keep); err != nil && !isRepairable(err) {
			log.Print(err) // without the links, readers identify files by their content
			f.segments.close()
			f.segments = nil
		}
	}
	return nil
}

// write appends b. It rotates the file at the end of a line if possible.
func (f *logFile) write(b []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.tail.write(b)
	if len(b) > 0 && f.file != nil {
		f.followOutsideRotation()
	}
	for len(b) > 0 {
		if f.file == nil {
			f.repair()
		}
		if f.file == nil && !f.try(f.create) {
			f.dropped += int64(len(b))
			return
		}
		f.writeDropNotice()
		capacity := f.Size - f.written
		if int64(len(b)) <= capacity {
			f.append(b)
			return
		}
		head := b[:max(capacity, 0)]
		if i := bytes.LastIndexByte(head, '\n'); i >= 0 || f.lineEnded {
			head = head[:i+1]
		}
		f.append(head)
		b = b[len(head):]
		f.try(f.rotate)
	}
}

func (f *logFile) quote() Quote { return f.tail.quote() }

// followOutsideRotation continues the log after another program has deleted, rotated or truncated its file.
func (f *logFile) followOutsideRotation() {
	now, err := f.dirs.files.Lstat(f.name)
	if err == nil && os.SameFile(now, f.identity) {
		f.skipTruncated(now.Size())
		return
	}
	if f.hasLostSegment() { // only the open file has the content, which repair saves
		return
	}
	wasReplaced := err == nil && now.Size() == 0 // logrotate leaves an empty file in its place
	if wasReplaced || errors.Is(err, fs.ErrNotExist) {
		old := f.file
		if f.create() == nil { // otherwise, schedulers can still read the old one
			old.Close()
		}
	}
}

// skipTruncated moves a file that has shrunk to size, as by logrotate's copytruncate, behind the lost bytes in the
// whole log. Readers then report these as missing, and do not take new lines for ones that they have read.
func (f *logFile) skipTruncated(size int64) {
	if size >= f.written {
		return
	}
	f.offset += f.written - size
	f.written = size
	f.lineEnded = f.lineEnded && size > 0
	if f.segments == nil || len(f.segments.links) == 0 {
		return
	}
	if err := f.segments.moveNewest(f.name, f.offset); err != nil {
		log.Printf("continue log %s after its truncation: %v", f.name, err)
	} else if size > 0 {
		f.segments.times.record(0, time.Now())
	}
}

// append writes b to the current file, and counts the bytes that cannot be written as dropped.
func (f *logFile) append(b []byte) {
	if f.segments != nil && len(b) > 0 {
		f.segments.times.record(f.written, time.Now())
	}
	n, err := f.file.Write(b)
	f.written += int64(n)
	if n > 0 {
		f.lineEnded = b[n-1] == '\n'
	}
	if err != nil {
		f.dropped += int64(len(b) - n)
		f.fail(err)
	}
}

// fail records why output is dropped. The log itself may never say so, so the first error goes to the executor's.
func (f *logFile) fail(err error) {
	if f.lastErr == nil {
		log.Printf("dropping the task's %s until it can be written again: %v", f.name, err)
	}
	f.lastErr = err
}

// try calls do and records its error.
func (f *logFile) try(do func() error) bool {
	err := do()
	if err != nil {
		f.fail(err)
	}
	return err == nil
}

// writeDropNotice writes a line about missing data to the log once writing works again.
func (f *logFile) writeDropNotice() {
	if f.dropped == 0 {
		return
	}
	n, err := fmt.Fprintf(f.file, "\n[perigee-executor: %d bytes are missing here: %s]\n",
		f.dropped, stripPath(f.lastErr))
	f.written += int64(n)
	if err == nil {
		f.dropped, f.lineEnded = 0, true
	}
}

// unreportedLoss describes the missing data that has no notice in the log.
func (f *logFile) unreportedLoss() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.dropped == 0 {
		return nil
	}
	return fmt.Errorf("the last %d bytes of its %s were dropped: %w", f.dropped, f.name, stripPath(f.lastErr))
}

func stripPath(err error) error {
	if at, ok := errors.AsType[*fs.PathError](err); ok {
		return at.Err
	}
	return err
}

// rotate renames each file to the next number, replaces the oldest, and creates a new one.
func (f *logFile) rotate() error {
	f.repair()
	f.file.Close()
	f.file = nil
	for i := f.Keep - 1; i > 0; i-- {
		if err := f.rename(f.rotatedName(i-1), f.rotatedName(i)); err != nil {
			return fmt.Errorf("rotate log %s: %w", f.name, err)
		}
	}
	return f.create()
}

func (f *logFile) rename(from, to string) error {
	err := f.dirs.files.Rename(from, to)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		// A directory may be in the way.
		if err = f.dirs.files.RemoveAll(to); err == nil {
			err = f.dirs.files.Rename(from, to)
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (f *logFile) rotatedName(i int) string {
	if i == 0 {
		return f.name
	}
	return fmt.Sprintf("%s.%d", f.name, i)
}

func (f *logFile) close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.checker.Stop()
	f.checker = nil
	f.repair()
	defer f.dirs.close()
	if now, err := f.dirs.files.Lstat(f.name); err == nil && os.SameFile(now, f.identity) {
		f.skipTruncated(now.Size())
	}
	if f.segments != nil {
		f.segments.close()
	}
	if f.file == nil {
		return nil
	}
	f.writeDropNotice()
	return f.file.Close()
}
