package tasklog

import (
	"bytes"
	"context"
	"strconv"
)

// tail follows a file that is rotated by renaming: file becomes file.1, file.1 becomes file.2, and so on.
// The agent's file endpoints do not show inodes, so tail recognizes a file by the last bytes that it read
// from it. If they are no longer at the same place, the file has been renamed to a higher number. tail
// finds it there, and reads the rest of it and the files after it before the current one.
type tail struct {
	read func(ctx context.Context, file string, offset, length int64) ([]byte, int64, error)
	file string

	n           int    // number of the current file: 0 is file, 1 is file.1 …
	off         int64  // offset of the next read
	fingerprint []byte // the bytes just before off
	// prev is the previous file, which was read to its end. It is set until the current file yields data, and serves to
	// find the current file after a rotation.
	prev *fileEnd
	// fresh means that nothing was read yet and no file had been rotated, so all files rotated later must
	// be read.
	fresh bool
}

// fileEnd identifies the end of a file that was read completely.
type fileEnd struct {
	size        int64
	fingerprint []byte
}

const (
	// fingerprintSize is the number of bytes that identify a file.
	fingerprintSize = 256
	// maxRotated bounds the search for a renamed file.
	maxRotated = 100
)

func (t *tail) name(n int) string {
	if n == 0 {
		return t.file
	}
	return t.file + "." + strconv.Itoa(n)
}

// start goes to an offset; a negative one counts from the end of the file.
func (t *tail) start(ctx context.Context, offset int64) error {
	_, size, err := t.read(ctx, t.file, -1, -1)
	if err != nil && !isMissing(err) {
		return err
	}
	t.off, _ = Range(offset, -1, size)
	t.off = min(t.off, size)
	if t.off == 0 {
		return t.startAfter(ctx, 1)
	}
	t.fingerprint, err = t.fingerprintAt(ctx, 0, t.off)
	if isMissing(err) {
		return nil
	}
	return err
}

// startAfter starts with whatever follows the current content of file n.
func (t *tail) startAfter(ctx context.Context, n int) error {
	_, size, err := t.read(ctx, t.name(n), -1, -1)
	if err == nil {
		t.prev = &fileEnd{size: size}
		t.prev.fingerprint, err = t.fingerprintAt(ctx, n, size)
	}
	if isMissing(err) {
		t.prev, t.fresh = nil, true
		return nil
	}
	return err
}

// fingerprintAt reads the bytes before off that identify file n.
func (t *tail) fingerprintAt(ctx context.Context, n int, off int64) ([]byte, error) {
	from := max(0, off-fingerprintSize)
	data, _, err := t.read(ctx, t.name(n), from, off-from)
	return data, err
}

func (t *tail) exists(ctx context.Context, n int) (bool, error) {
	_, _, err := t.read(ctx, t.name(n), -1, -1)
	if isMissing(err) {
		return false, nil
	}
	return err == nil, err
}

// next returns the bytes that follow, or nothing if there are none yet.
func (t *tail) next(ctx context.Context) ([]byte, error) {
	for range 2 * maxRotated {
		data, same, err := t.readMore(ctx)
		if err != nil {
			return nil, err
		}
		if !same {
			if err := t.relocate(ctx); err != nil {
				return nil, err
			}
			continue
		}
		if len(data) > 0 {
			t.advance(data)
			return data, nil
		}
		if t.n == 0 {
			return nil, nil
		}
		// A rotated file no longer grows.
		*t = tail{read: t.read, file: t.file, n: t.n - 1, prev: &fileEnd{t.off, t.fingerprint}}
	}
	return nil, nil // rotation is faster than reading; the next call continues
}

func (t *tail) advance(data []byte) {
	t.off += int64(len(data))
	t.fingerprint = append(t.fingerprint, data...)
	t.fingerprint = bytes.Clone(t.fingerprint[max(0, len(t.fingerprint)-fingerprintSize):])
	t.prev, t.fresh = nil, false
}

// readMore reads more data, and reports whether the file is still the same one.
func (t *tail) readMore(ctx context.Context) (data []byte, same bool, err error) {
	data, _, err = t.read(ctx, t.name(t.n), t.off-int64(len(t.fingerprint)), -1)
	switch {
	case isMissing(err) && len(t.fingerprint) == 0:
		data = nil // does not exist yet
	case isMissing(err):
		return nil, false, nil
	case err != nil:
		return nil, false, err
	case !bytes.HasPrefix(data, t.fingerprint):
		return nil, false, nil
	}
	data = data[len(t.fingerprint):]
	// An unread file has no fingerprint. So check after the read that it is the right one, even if it is empty: the
	// wanted file may have been renamed meanwhile.
	switch {
	case t.fresh:
		rotated, err := t.exists(ctx, 1)
		return data, !rotated, err
	case t.prev != nil:
		follows, err := t.matchesAt(ctx, t.n+1, t.prev.size, t.prev.fingerprint)
		return data, follows, err
	}
	return data, true, nil
}

// matchesAt reports whether file n contains fingerprint right before off.
func (t *tail) matchesAt(ctx context.Context, n int, off int64, fingerprint []byte) (bool, error) {
	data, _, err := t.read(ctx, t.name(n), off-int64(len(fingerprint)), int64(len(fingerprint)))
	if isMissing(err) {
		return false, nil
	}
	return bytes.Equal(data, fingerprint), err
}

// relocate finds the position to continue at after a rotation: the same position in the same file, or the
// start of the file after the one that was read completely. If that is gone, it continues with the oldest
// file.
func (t *tail) relocate(ctx context.Context) error {
	off, fingerprint, shift := t.off, t.fingerprint, 0
	if t.prev != nil {
		off, fingerprint, shift = t.prev.size, t.prev.fingerprint, 1
	}
	for n := t.n + 1 + shift; n <= maxRotated && !t.fresh; n++ {
		ok, err := t.matchesAt(ctx, n, off, fingerprint)
		if err != nil {
			return err
		}
		if ok && len(fingerprint) > 0 {
			t.n = n - shift
			return nil
		}
		exists, err := t.exists(ctx, n)
		if err != nil {
			return err
		}
		if !exists {
			break
		}
	}
	return t.startOldest(ctx)
}

// startOldest starts with the oldest existing file.
func (t *tail) startOldest(ctx context.Context) error {
	oldest := 0
	for n := 1; n <= maxRotated; n++ {
		exists, err := t.exists(ctx, n)
		if err != nil {
			return err
		}
		if !exists {
			break
		}
		oldest = n
	}
	*t = tail{read: t.read, file: t.file, n: oldest, fresh: oldest == 0}
	return nil
}
