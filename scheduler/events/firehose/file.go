package firehose

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/internal/dirowner"
)

// File is a Destination that writes one event per line. Each batch is synced to disk before Send returns.
type File struct {
	Path string
	// Size is the size beyond which the file is rotated. If it is 0, the file is rotated daily at midnight UTC.
	Size int64
	// Keep is the number of rotated files to retain; 0 retains all.
	Keep int

	file *os.File // nil while closed
	size int64
	day  string // of the last line
}

// Send implements Destination. It never rejects an event.
func (f *File) Send(_ context.Context, events []Event) ([]Rejected, error) {
	var lines bytes.Buffer
	for _, e := range events {
		lines.Write(e.JSON)
		lines.WriteByte('\n')
	}
	if err := f.prepareWrite(int64(lines.Len())); err != nil {
		return nil, err
	}
	_, err := f.file.Write(lines.Bytes())
	if err == nil {
		err = f.file.Sync()
	}
	if err != nil {
		// After a failed sync the data on disk is unknown, so the whole batch must be rewritten.
		_ = f.file.Truncate(f.size) // if this fails too, reopening the file repairs it
		f.Close()
		return nil, err
	}
	f.size += int64(lines.Len())
	f.day = today()
	return nil, nil
}

// Close implements Destination.
func (f *File) Close() {
	if f.file != nil {
		_ = f.file.Close() // it was synced
		f.file = nil
	}
}

func today() string { return time.Now().UTC().Format(time.DateOnly) }

// prepareWrite opens the file if necessary, and rotates it if n more bytes would exceed Size or, without Size, the day
// has changed.
func (f *File) prepareWrite(n int64) error {
	if f.file != nil {
		// Another process may have moved or deleted the file.
		pathInfo, err := os.Stat(f.Path)
		if info, statErr := f.file.Stat(); err != nil || statErr != nil || !os.SameFile(pathInfo, info) {
			f.Close()
		}
	}
	if f.file == nil {
		if err := f.open(); err != nil {
			return err
		}
	}
	if f.size > 0 && (f.Size > 0 && f.size+n > f.Size || f.Size == 0 && f.day != today()) {
		if err := f.rotate(); err != nil {
			return err
		}
		return f.open()
	}
	return nil
}

func (f *File) open() error {
	file, err := dirowner.OpenFile(f.Path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o640)
	if err != nil {
		return err
	}
	size, day, err := repairTail(file)
	if err == nil && size == 0 {
		// Log shippers in the group may read it, whatever the umask is.
		err = errors.Join(file.Chmod(0o640), syncDir(filepath.Dir(f.Path)))
	}
	if err != nil {
		file.Close()
		return err
	}
	f.file, f.size, f.day = file, size, day
	return nil
}

// linePrefix is how each line begins, since the fields of a CloudEvent have a fixed order.
const linePrefix = `{"specversion":"`

// repairTail repairs the end of a file after a crash in the middle of a line. It truncates a partial event, which will
// be resent. Any other text is kept and terminated with a newline.
func repairTail(file *os.File) (size int64, day string, err error) {
	info, err := file.Stat()
	if err != nil {
		return 0, "", err
	}
	if !info.Mode().IsRegular() {
		return 0, "", fmt.Errorf("%s is not a regular file", file.Name())
	}
	day = info.ModTime().UTC().Format(time.DateOnly)
	end, err := lastLineEnd(file, info.Size())
	if err != nil || end == info.Size() {
		return end, day, err
	}
	rest := make([]byte, min(info.Size()-end, int64(len(linePrefix))))
	if _, err := file.ReadAt(rest, end); err != nil {
		return 0, "", err
	}
	if strings.HasPrefix(linePrefix, string(rest)) {
		return end, day, file.Truncate(end)
	}
	_, err = file.WriteString("\n")
	return info.Size() + 1, day, err
}

// lastLineEnd returns the offset after a file's last newline, or 0 if it has none.
func lastLineEnd(file io.ReaderAt, size int64) (int64, error) {
	buf := make([]byte, 64<<10)
	for end := size; end > 0; {
		n := min(end, int64(len(buf)))
		if _, err := file.ReadAt(buf[:n], end-n); err != nil {
			return 0, err
		}
		end -= n
		if i := bytes.LastIndexByte(buf[:n], '\n'); i >= 0 {
			return end + int64(i) + 1, nil
		}
	}
	return 0, nil
}

// rotate renames the full file, and deletes the oldest ones beyond Keep. events.jsonl becomes
// events-20060102T150405.000Z.jsonl, so names sort by age and keep their extension.
func (f *File) rotate() error {
	f.Close()
	times, err := f.rotationTimes()
	if err != nil {
		return err
	}
	at := time.Now().UTC().Truncate(time.Millisecond)
	if n := len(times); n > 0 && !at.After(times[n-1]) { // in the same millisecond, or the clock has gone back
		at = times[n-1].Add(time.Millisecond)
	}
	if err := os.Rename(f.Path, f.rotatedPath(at)); err != nil {
		return err
	}
	if f.Keep == 0 {
		return nil
	}
	times = append(times, at)
	for _, old := range times[:max(0, len(times)-f.Keep)] {
		if err := os.Remove(f.rotatedPath(old)); err != nil {
			return err
		}
	}
	return nil
}

// rotationLayout is the time in the name of a rotated file.
const rotationLayout = "-20060102T150405.000Z"

func (f *File) rotatedPath(at time.Time) string {
	ext := filepath.Ext(f.Path)
	return strings.TrimSuffix(f.Path, ext) + at.Format(rotationLayout) + ext
}

// rotationTimes returns the times in the names of the rotated files, oldest first.
func (f *File) rotationTimes() (times []time.Time, err error) {
	entries, err := os.ReadDir(filepath.Dir(f.Path)) // sorted
	if err != nil {
		return nil, err
	}
	ext := filepath.Ext(f.Path)
	stem := strings.TrimSuffix(filepath.Base(f.Path), ext)
	for _, e := range entries {
		at, err := time.Parse(rotationLayout, strings.TrimSuffix(strings.TrimPrefix(e.Name(), stem), ext))
		if err == nil && e.Name() == filepath.Base(f.rotatedPath(at)) {
			times = append(times, at)
		}
	}
	return times, nil
}

// syncDir makes the names in a directory durable.
func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}
