package tasklog

import (
	"bytes"
	"context"
	"encoding/base64"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// fingerprintLog reads a log whose files have no permanent names, because its executor is old or its file system lacks
// hard links. It recovers its position from the last bytes that it read; see tail.
type fingerprintLog struct {
	tail    *tail
	seen    []byte // the last bytes read
	pending []byte // read, but not returned yet
}

// listRotated lists the files of a log by their current names, which change with rotation. The oldest
// comes first, at position 0.
func listRotated(ctx context.Context, files Files, stream string) ([]segment, error) {
	list, err := files.List(ctx, logDir)
	if err != nil {
		return nil, err
	}
	numbers := map[int]segment{}
	for _, f := range list {
		number, rotated := strings.CutPrefix(path.Base(f.Path), stream+".")
		n, err := strconv.Atoi(number)
		switch {
		case f.Directory:
		case path.Base(f.Path) == stream:
			numbers[0] = segment{file: f.Path, size: f.Size}
		case rotated && err == nil && n > 0 && n <= maxRotated:
			numbers[n] = segment{file: f.Path, size: f.Size}
		}
	}
	var segments []segment
	for n := 0; n < len(numbers); n++ {
		p, ok := numbers[n]
		if !ok {
			break
		}
		segments = append(segments, p)
	}
	slices.Reverse(segments)
	for i := 1; i < len(segments); i++ {
		segments[i].begin = segments[i-1].end()
	}
	return segments, nil
}

// openFingerprintLog starts with the last lines, or with the whole log if lines is -1.
func openFingerprintLog(
	ctx context.Context, files Files, stream string, lines int,
) (l *fingerprintLog, remaining int64, err error) {
	for range maxListings {
		segments, err := listRotated(ctx, files, stream)
		if err != nil || len(segments) == 0 {
			return nil, 0, err
		}
		pos := int64(0)
		if lines >= 0 {
			if pos, err = findLastLines(ctx, files, segments, lines); err != nil {
				return nil, 0, err
			}
		}
		l := &fingerprintLog{tail: &tail{read: files.Read, file: path.Join(logDir, stream)}}
		i := len(segments) - 1
		for i > 0 && segments[i].begin > pos {
			i--
		}
		l.tail.n, l.tail.off = len(segments)-1-i, pos-segments[i].begin
		if l.tail.off == 0 { // there is nothing before it to recognize the position by
			l.pending, _, err = files.Read(ctx, l.tail.name(l.tail.n), 0, -1)
			l.tail.fresh = len(segments) == 1
		} else {
			l.tail.fingerprint, err = l.tail.fingerprintAt(ctx, l.tail.n, l.tail.off)
		}
		if err != nil && !isMissing(err) {
			return nil, 0, err
		}
		// The result is valid only if no file was rotated meanwhile.
		relisted, err := listRotated(ctx, files, stream)
		if err != nil {
			return nil, 0, err
		}
		if n := len(segments) - 1; len(relisted) == len(segments) && slices.Equal(relisted[:n], segments[:n]) &&
			relisted[n].size >= segments[n].size {
			l.seen = bytes.Clone(l.tail.fingerprint)
			if len(l.pending) > 0 {
				l.tail.advance(l.pending)
			}
			return l, segments[n].end() - pos, nil
		}
	}
	return nil, 0, newError(Rotating, "the log is rotated faster than it can be read")
}

// resumeFingerprintLog continues at a position that an earlier fingerprintLog returned.
func resumeFingerprintLog(ctx context.Context, files Files, stream, cursor string) (*fingerprintLog, error) {
	number, fingerprint, _ := strings.Cut(cursor, cursorSeparator)
	off, parseErr := strconv.ParseInt(number, 10, 64)
	last, err := base64.RawURLEncoding.DecodeString(fingerprint)
	if parseErr != nil || err != nil {
		return nil, invalidCursorError(cursor)
	}
	l := &fingerprintLog{tail: &tail{read: files.Read, file: path.Join(logDir, stream)}, seen: last}
	if len(last) == 0 {
		return l, l.tail.startOldest(ctx)
	}
	return l, l.tail.resume(ctx, off, last)
}

// cursorSeparator separates the offset from the fingerprint in a cursor.
const cursorSeparator = "~"

func (l *fingerprintLog) next(ctx context.Context, files Files) ([]byte, int64, error) {
	l.tail.read = files.Read
	data, err := l.pending, error(nil)
	l.pending = nil
	if len(data) == 0 {
		data, err = l.tail.next(ctx)
	}
	l.seen = append(l.seen, data...)
	if len(l.seen) > 4*api.MaxLogLine {
		l.seen = bytes.Clone(l.seen[len(l.seen)-2*api.MaxLogLine:])
	}
	return data, 0, err
}

func (l *fingerprintLog) cursor(back int) string {
	seen := l.seen[:max(0, len(l.seen)-back)]
	fingerprint := base64.RawURLEncoding.EncodeToString(seen[max(0, len(seen)-fingerprintSize):])
	return strconv.FormatInt(max(0, l.tail.off-int64(back)), 10) + cursorSeparator + fingerprint
}
