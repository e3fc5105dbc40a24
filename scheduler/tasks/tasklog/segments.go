package tasklog

import (
	"bytes"
	"context"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/internal/logpath"
)

const (
	logDir = "logs"
	// segmentDir holds hard links to the log files, with names that rotation does not change:
	// stdout.POSITION.
	segmentDir = logpath.Segments
	// agentPage is the number of bytes that an agent returns per read, if there are that many.
	agentPage = 64 << 10
	// maxListings bounds the attempts to find a position while the log is being rotated.
	maxListings = 10
)

// segment is one file of a log. Positions count all bytes ever written to the log.
type segment struct {
	file  string
	begin int64
	size  int64
	// modTime is when the file was last written. hasTimes reports whether there is a file with the times of its lines.
	// Both are zero for files without permanent names.
	modTime  time.Time
	hasTimes bool
}

func (seg segment) end() int64 { return seg.begin + seg.size }

// listSegments lists the files of a log by their permanent names, oldest first. Agents list a directory
// before they read the sizes of its files, so the size of a file is final if a later file exists.
func listSegments(ctx context.Context, files Files, stream string) ([]segment, error) {
	list, err := files.List(ctx, segmentDir)
	var segments []segment
	timed := map[string]bool{}
	for _, f := range list {
		number, ok := strings.CutPrefix(path.Base(f.Path), stream+".")
		begin, err := strconv.ParseInt(number, 10, 64)
		if name, times := strings.CutSuffix(f.Path, timesSuffix); times {
			timed[name] = true
		}
		if ok && err == nil && begin >= 0 && !f.Directory {
			segments = append(segments, segment{file: f.Path, begin: begin, size: f.Size, modTime: f.Modified})
		}
	}
	for i := range segments {
		segments[i].hasTimes = timed[segments[i].file]
	}
	slices.SortFunc(segments, func(a, b segment) int { return int(min(1, max(-1, a.begin-b.begin))) })
	return segments, err
}

// segmentLog reads a log by the permanent names of its files.
type segmentLog struct {
	stream   string
	pos      int64     // position of the next read
	segments []segment // as last listed
	// rewoundFrom is the position before a truncation, until more is read. The executor moves a truncated file behind
	// its lost bytes, of which this reader has those up to here.
	rewoundFrom int64
}

// next implements source.
func (l *segmentLog) next(ctx context.Context, files Files) (data []byte, missing int64, err error) {
	for listings := 0; ; listings++ {
		for i := l.find(); len(l.segments) > 0; i++ {
			if i >= 0 && l.pos < l.segments[i].end() {
				if data, err = l.read(ctx, files, l.segments[i]); err != nil || len(data) > 0 {
					l.pos += int64(len(data))
					l.rewoundFrom = 0
					return data, missing, err
				}
				break // it is gone or was truncated
			}
			if i == len(l.segments)-1 {
				if listings > 0 {
					return nil, missing, nil
				}
				break
			}
			// Everything before the next segment was read or deleted by rotation.
			readThrough := max(l.pos, l.rewoundFrom)
			missing += max(0, l.segments[i+1].begin-readThrough)
			l.pos = l.segments[i+1].begin
		}
		if listings == maxListings {
			return nil, missing, newError(Rotating, "the log is rotated faster than it can be read")
		}
		l.segments, err = listSegments(ctx, files, l.stream)
		if err != nil || len(l.segments) == 0 {
			return nil, missing, err
		}
		if i := l.find(); i == len(l.segments)-1 && l.pos > l.segments[i].end() {
			l.rewoundFrom = l.pos
			l.pos = l.segments[i].begin // the file was truncated, so restart at its beginning
		}
	}
}

// find returns the index of the segment that contains or will contain the next byte, or -1 if that segment is gone.
func (l *segmentLog) find() int {
	i := len(l.segments) - 1
	for i >= 0 && l.segments[i].begin > l.pos {
		i--
	}
	return i
}

// read returns no data if the segment is gone or was truncated.
func (l *segmentLog) read(ctx context.Context, files Files, seg segment) ([]byte, error) {
	data, _, err := files.Read(ctx, seg.file, l.pos-seg.begin, -1)
	if isMissing(err) {
		return nil, nil
	}
	return data, err
}

func (l *segmentLog) cursor(back int) string { return strconv.FormatInt(l.pos-int64(back), 10) }

// findLastLines returns the position where the last n lines of consecutive files start. If one of the files
// has just been deleted, the result is the start of the next one.
func findLastLines(ctx context.Context, files Files, segments []segment, n int) (int64, error) {
	if len(segments) == 0 {
		return 0, nil
	}
	pos := segments[len(segments)-1].end()
	if n == 0 {
		return pos, nil
	}
	n++ // include the newline before them
	last := true
	for _, seg := range slices.Backward(segments) {
		for end := seg.size; end > 0; {
			from := max(0, end-agentPage)
			data, _, err := files.Read(ctx, seg.file, from, end-from)
			if isMissing(err) || err == nil && int64(len(data)) < end-from {
				return pos, nil
			}
			if err != nil {
				return 0, err
			}
			if last && data[len(data)-1] != '\n' {
				n-- // the last line is incomplete
			}
			last = false
			for i := len(data); ; n-- {
				if i = bytes.LastIndexByte(data[:i], '\n'); i < 0 {
					break
				}
				if n == 1 {
					return seg.begin + from + int64(i) + 1, nil
				}
			}
			end = from
			pos = seg.begin + from
		}
	}
	return pos, nil
}
