package tasklog

import (
	"bytes"
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// tailPage is the size of the first page from the end of a log. It doubles with each
	// page, up to agentPage.
	tailPage = 8 << 10
	// maxTailReads bounds concurrent reads.
	maxTailReads = 32
	// tailTimeout bounds the search for matching lines.
	tailTimeout = 10 * time.Second
)

// reverseReader reads a stream of a task's log backwards.
type reverseReader struct {
	*taskStream
	segments   []segment
	pos        int64  // everything from this position on has been read
	partial    []byte // the end of a line that begins before pos
	page       int64
	upperBound time.Time   // unread lines are not newer
	found      []foundLine // newest first
	opened     bool
	failed     bool
	empty      bool // the task has written nothing yet
	exhausted  bool // there are no more lines to include
}

type foundLine struct {
	pos       int64
	writtenAt time.Time
}

// seekLastLines positions streams at the last n lines across all of them. If that times out, it returns the earliest
// time that it has searched.
func seekLastLines(
	ctx context.Context, streams []*taskStream, n int, files func(*record.Task) (Files, error),
) (searched time.Time) {
	ctx, cancel := context.WithTimeout(ctx, tailTimeout)
	defer cancel()
	readers := make([]*reverseReader, len(streams))
	for i, s := range streams {
		readers[i] = &reverseReader{taskStream: s, page: tailPage, upperBound: time.Now()}
		s.files.Files, s.err = files(s.task.record)
		if s.err != nil {
			readers[i].exhausted, readers[i].failed = true, true
		}
		if at := s.task.record.EndedAt; at > 0 {
			readers[i].upperBound = time.UnixMilli(at).Add(maxSkew)
		}
		if !s.until.IsZero() && s.until.Before(readers[i].upperBound) {
			readers[i].upperBound = s.until
		}
	}
	slices.SortStableFunc(readers, func(a, b *reverseReader) int { return b.upperBound.Compare(a.upperBound) })
	for left := n; left > 0 && ctx.Err() == nil; {
		last := newestReader(readers)
		if more := readersToLoad(readers, last); len(more) > 0 {
			loadPages(ctx, more)
			continue
		}
		if last == nil {
			break
		}
		last.startAt(last.found[0].pos)
		last.found = last.found[1:]
		left--
	}
	for _, t := range readers {
		switch {
		case t.opened && (t.log.After != "" || t.empty):
		case t.opened || t.failed || !t.task.record.State.Terminal():
			t.log.Lines = n
		default:
			t.ended = true // the task ended before the oldest of these lines
		}
		if ctx.Err() != nil && !t.exhausted {
			searched = later(searched, t.upperBound)
		}
	}
	return searched
}

func (t *reverseReader) startAt(pos int64) {
	t.log.After, t.since = strconv.FormatInt(pos, 10), time.Time{}
}

// newestReader returns the reader with the newest line.
func newestReader(readers []*reverseReader) (last *reverseReader) {
	for _, t := range readers {
		if len(t.found) > 0 && (last == nil || t.found[0].writtenAt.After(last.found[0].writtenAt)) {
			last = t
		}
	}
	return last
}

// readersToLoad returns the readers that may have an unread line newer than that of last.
func readersToLoad(readers []*reverseReader, last *reverseReader) (more []*reverseReader) {
	for _, t := range readers {
		if !t.exhausted && len(t.found) == 0 && (last == nil || t.upperBound.After(last.found[0].writtenAt)) {
			if more = append(more, t); len(more) == maxTailReads {
				break
			}
		}
	}
	return more
}

// loadPages loads one more page for each reader, concurrently.
func loadPages(ctx context.Context, readers []*reverseReader) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, t := range readers {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, t.timeout)
			defer cancel()
			if t.load(ctx) != nil { // the merge retries and reports the agent
				t.exhausted, t.failed = true, true
				t.failures++ // so that it does not wait for this agent again
			}
		})
	}
}

// load reads the preceding page and records its matching lines.
func (t *reverseReader) load(ctx context.Context) error {
	if !t.opened {
		if err := t.open(ctx); err != nil || t.exhausted {
			return err
		}
	}
	i := len(t.segments) - 1
	for i > 0 && t.segments[i].begin >= t.pos {
		i--
	}
	p := t.segments[i]
	from := max(p.begin, t.pos-t.page)
	t.page = min(2*t.page, agentPage)
	data, _, err := t.files.Read(ctx, p.file, from-p.begin, t.pos-from)
	if err != nil || int64(len(data)) < t.pos-from { // deleted by rotation
		t.exhausted = true
		return err
	}
	t.partial, t.pos = append(data, t.partial...), from
	if _, _, err := t.times.timeAt(ctx, &t.files, t.segments, from); err != nil { // loads the times of the whole page
		return err
	}
	for end := len(t.partial); end > 0; {
		begin := bytes.LastIndexByte(t.partial[:end-1], '\n') + 1
		if begin == 0 && from > t.segments[0].begin && len(t.partial) < agentPage*4 {
			break // it begins in an earlier page
		}
		pos := from + int64(begin)
		writtenAt, _, err := t.times.timeAt(ctx, &t.files, t.segments, from+int64(end)-1)
		if err != nil {
			return err
		}
		if !t.since.IsZero() && writtenAt.Before(t.since) {
			t.exhausted = true
			break
		}
		t.upperBound = writtenAt
		text := t.partial[begin:end]
		if (t.until.IsZero() || writtenAt.Before(t.until)) &&
			(t.match == nil || t.match.Match(bytes.TrimSuffix(text, []byte("\n")))) {
			t.found = append(t.found, foundLine{pos, writtenAt})
		}
		end = begin
		t.partial = t.partial[:end]
	}
	t.exhausted = t.exhausted || from == t.segments[0].begin
	return nil
}

// open finds the end of the log.
func (t *reverseReader) open(ctx context.Context) error {
	segments, err := listSegments(ctx, &t.files, t.log.Stream)
	if err != nil && !isMissing(err) {
		return err
	}
	t.opened = true
	t.segments = segments
	if len(segments) == 0 { // the files have no permanent names, or do not exist yet
		rotated, err := listRotated(ctx, &t.files, t.log.Stream)
		t.exhausted, t.empty = true, len(rotated) == 0
		return ignoreMissing(err)
	}
	end := segments[len(segments)-1].end()
	t.pos = end
	t.exhausted = end == segments[0].begin
	if !t.until.IsZero() {
		t.pos, err = t.times.positionAt(ctx, &t.files, segments, t.until)
		if err != nil {
			return err
		}
	}
	t.startAt(end)
	return nil
}
