package tasklog

import (
	"context"
	"regexp"
	"strconv"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// mergedTask is a task in a merged log.
type mergedTask struct {
	record      *record.Task // as last seen
	list        *listingCache
	streams     []*taskStream
	isEndQueued bool // the note about its end is among the lines of a stream, or was sent

	// When to poll the agent next, and the interval after that.
	due      time.Time
	interval time.Duration
}

// taskStream is stdout or stderr of a task in a merged log. While reading is true,
// the fields up to ended belong to the goroutine that reads, otherwise to the merge.
type taskStream struct {
	task  *mergedTask
	files streamFiles
	log   Log
	times writeTimes
	match *regexp.Regexp // filters lines; nil for all
	since time.Time      // where to begin; zero once the position is found
	until time.Time      // where to end, unless zero

	timeout time.Duration // how long other streams wait for this one

	skipPartial bool        // skip the rest of a line that began too early
	lines       []timedLine // read, but not sent
	last        time.Time   // of the last line
	from        time.Time   // unread lines are not older
	err         error       // of the last read
	caughtUp    bool        // the last read found nothing new
	ended       bool        // the stream is complete

	reading   bool
	taskEnded bool      // the task had ended before the read
	readStart time.Time // when the last read began
	floor     time.Time // the value of from at readStart
	sent      int       // lines sent in the present batch
	failures  int       // consecutive
}

type timedLine struct {
	api.LogLine
	at        time.Time // sort key
	writtenAt time.Time // when the line was written; zero if at is an estimate
	isEnd     bool      // it stands for the note that the task has ended
}

// read reads the next lines from the agent.
func (s *taskStream) read(ctx context.Context, follow bool) {
	s.caughtUp = false
	s.times.refresh()
	s.err = s.seek(ctx)
	if s.err != nil {
		return
	}
	found, err := s.log.Next(ctx, &s.files)
	s.err = err
	if err != nil {
		return
	}
	if len(found) == 0 {
		s.caughtUp = true
		s.ended = s.taskEnded || !follow
		if s.ended {
			found = s.log.Flush()
		}
	}
	s.add(ctx, found)
	if s.caughtUp && !s.ended {
		s.from = later(s.from, s.readStart.Add(-timesResolution))
	}
}

// timesResolution is the resolution of the write times that executors record.
const timesResolution = 100 * time.Millisecond

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// seek positions the log at the time since.
func (s *taskStream) seek(ctx context.Context) error {
	if s.since.IsZero() {
		return nil
	}
	segments, err := listSegments(ctx, &s.files, s.log.Stream)
	if err != nil && !isMissing(err) {
		return err
	}
	if len(segments) > 0 {
		at, err := s.times.positionAt(ctx, &s.files, segments, s.since)
		if err != nil {
			return err
		}
		s.skipPartial, s.log.Lines = at > segments[0].begin, -1
		if s.skipPartial { // otherwise read the whole log: deleted lines may be recent enough too
			s.log.After = strconv.FormatInt(at-1, 10) // includes the line end before it
		}
	}
	s.since = time.Time{}
	return nil
}

// add buffers the lines that match, with their times.
func (s *taskStream) add(ctx context.Context, found []api.LogLine) {
	var segments []segment
	if p, ok := s.log.source.(*segmentLog); ok {
		segments = p.segments
	}
	for i := range found {
		l := timedLine{LogLine: found[i], at: s.readStart}
		if pos, err := strconv.ParseInt(l.Place, 10, 64); err == nil && len(segments) > 0 {
			at, exact, err := s.times.timeAt(ctx, &s.files, segments, pos-1)
			if err != nil { // lines without times are better than none
				segments = nil
			} else {
				l.at = at
				if exact {
					l.writtenAt = at
				}
			}
		}
		if !s.until.IsZero() && !l.at.Before(s.until) {
			s.ended = true
			return
		}
		// If the agent's clock is ahead, the line would wait for the other streams.
		if l.at.After(s.readStart) {
			l.at = s.readStart
		}
		l.at = later(s.last, l.at)
		s.last, s.from = l.at, later(s.from, l.at)
		skip := s.skipPartial
		s.skipPartial = skip && l.Partial
		if skip && l.Missing == 0 {
			continue
		}
		if l.Missing > 0 || s.match == nil || s.match.Match(l.Text()) {
			s.lines = append(s.lines, l)
		}
	}
}
