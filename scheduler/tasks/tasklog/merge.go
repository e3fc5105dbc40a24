package tasklog

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// maxReads bounds the concurrent reads for one client, maxAgentReads those of one
	// agent.
	maxReads, maxAgentReads = 32, 4
	// pagesMemory bounds the bytes that all streams together buffer, unless that leaves
	// less than minLogPage for each.
	pagesMemory, minLogPage = 8 << 20, 4 << 10
	// maxSkew is the assumed maximum difference between the clocks of agents and schedulers.
	maxSkew = time.Minute
	// logTimeout bounds one request to an agent.
	logTimeout = 5 * time.Second
	// maxAttempts is how often reading the log of a finished task is tried.
	maxAttempts = 2
	// intervalPerStream times the number of streams is the shortest polling interval, so the
	// rate of requests does not grow with the job.
	intervalPerStream = 2500 * time.Microsecond
	// joinInterval is the interval between checks for new tasks.
	joinInterval = 500 * time.Millisecond
	// maxLogBatch is the size of a write, in bytes.
	maxLogBatch = 256 << 10
)

// merge merges the logs of tasks by time. One loop owns all state. It
// hands a stream to a goroutine to read the next page, and gets it back with the
// lines. A stream reads its next page only after its lines are sent, so a slow
// client slows the reads down, and memory holds one page of each stream.
type merge struct {
	*JobLog
	streams     []*taskStream
	known       map[string]bool // IDs of all tasks seen so far
	send        func([]byte) bool
	out         bytes.Buffer
	encoder     *json.Encoder // to out
	flushedAt   time.Time     // time of the last write to the client
	clientGone  bool
	results     chan *taskStream
	readers     sync.WaitGroup
	reads       int             // in progress, without those of hanging agents
	agentReads  map[string]int  // reads in progress, by agent
	hanging     map[string]bool // agents that the merge does not wait for
	reported    map[string]bool // agents that a note has reported as failing
	abandoned   map[string]bool // agents whose logs are left out
	joinedAt    time.Time       // last check for new tasks
	noMoreTasks bool            // no more tasks can start
}

// run writes the merged log. It returns false if write fails or ctx ends before
// the log does.
func (m *merge) run(ctx context.Context, write func([]byte) bool) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer m.readers.Wait()
	defer cancel()
	m.send, m.flushedAt = write, time.Now()
	for {
		for more := true; more; { // these finished while the client was slow, so their agents are not hanging
			select {
			case s := <-m.results:
				m.handleRead(s)
			default:
				more = false
			}
		}
		m.joinNewTasks()
		m.findHanging()
		m.queueEndNotes()
		m.emitReady()
		m.writeNextNote()
		if time.Since(m.flushedAt) >= m.Heartbeat {
			m.out.WriteByte('\n')
		}
		if !m.flush() {
			return false
		}
		next := m.startReads(ctx)
		if len(m.streams) == 0 && (!m.Follow || m.noMoreTasks) {
			return true
		}
		select {
		case s := <-m.results:
			m.handleRead(s)
		case <-time.After(min(next, m.Heartbeat)):
		case <-ctx.Done():
			return false
		}
	}
}

// flush sends the buffered output; it returns false if the client is gone.
func (m *merge) flush() bool {
	if m.out.Len() > 0 && !m.clientGone {
		m.clientGone = !m.send(m.out.Bytes())
		m.out.Reset()
		m.flushedAt = time.Now()
	}
	return !m.clientGone
}

// add includes a task, and returns its streams.
func (m *merge) add(t *record.Task) []*taskStream {
	m.known[t.Id] = true
	streams := m.openStreams(t, !m.joinedAt.IsZero())
	m.streams = append(m.streams, streams...)
	return streams
}

// joinNewTasks adds new tasks.
func (m *merge) joinNewTasks() {
	if !m.Follow || time.Since(m.joinedAt) < joinInterval {
		return
	}
	m.joinedAt = time.Now()
	var tasks []*record.Task
	tasks, m.noMoreTasks = m.Tasks.Now()
	for _, t := range tasks {
		switch {
		case m.known[t.Id] || t.AgentUrl == "":
		case m.isReadingPredecessor(t):
			m.noMoreTasks = false
		case len(m.add(t)) > 0:
			line := newNote(t, t.LaunchedAt, "task %s started on %s", t.Id, t.Host)
			line.Lifecycle = true
			m.encode(&line)
		}
	}
}

// isReadingPredecessor reports whether lines are still to come from a task of the same run or instance that had ended
// when t was launched. A hanging agent does not count.
func (m *merge) isReadingPredecessor(t *record.Task) bool {
	return slices.ContainsFunc(m.streams, func(s *taskStream) bool {
		old := s.task.record
		if old.Run != t.Run || old.Instance != t.Instance || m.hanging[old.AgentUrl] {
			return false
		}
		old = m.Tasks.State(old)
		return old.State.Terminal() && old.EndedAt <= t.LaunchedAt
	})
}

// findHanging marks the agents with a failed or overdue read as hanging, and recounts the active reads.
func (m *merge) findHanging() {
	clear(m.hanging)
	m.reads = 0
	for _, s := range m.streams {
		if s.reading && time.Since(s.readStart) < s.timeout {
			m.reads++
		}
		if s.reading && time.Since(s.readStart) >= s.timeout || s.failures > 0 {
			m.hanging[s.task.record.AgentUrl] = true
		}
	}
}

// queueEndNotes adds a last line to each task whose streams are complete, so that the note about its end is merged by
// time like its output.
func (m *merge) queueEndNotes() {
	if !m.Follow {
		return
	}
	isOpen := func(s *taskStream) bool { return s.reading || !s.ended }
	for _, s := range m.streams {
		task := s.task
		if task.isEndQueued || slices.ContainsFunc(task.streams, isOpen) {
			continue
		}
		task.isEndQueued = true
		task.record = m.Tasks.State(task.record)
		at := time.UnixMilli(min(task.record.EndedAt, time.Now().UnixMilli()))
		for _, stream := range task.streams { // the agent's clock may be ahead
			at = later(at, stream.last.Add(time.Nanosecond))
		}
		s.lines = append(s.lines, timedLine{at: at, isEnd: true})
	}
}

// emitReady writes the lines that no unread line can precede.
func (m *merge) emitReady() {
	until, waiting := time.Now().Add(time.Hour), 0
	for _, s := range m.streams {
		from := s.floor
		if !s.reading {
			waiting += len(s.lines)
			if s.ended {
				continue
			}
			from = s.from
		}
		if hangs := m.hanging[s.task.record.AgentUrl]; from.Before(until) &&
			(!hangs || !s.reading && len(s.lines) > 0) {
			until = from
		}
	}
	if waiting == 0 {
		m.removeFinished()
		return
	}
	type streamLine struct {
		*taskStream
		*timedLine
	}
	var lines []streamLine
	for _, s := range m.streams {
		if s.reading {
			continue
		}
		for i := range s.lines {
			if s.lines[i].at.After(until) {
				break
			}
			lines = append(lines, streamLine{s, &s.lines[i]})
		}
	}
	slices.SortStableFunc(lines, func(a, b streamLine) int { return a.at.Compare(b.at) })
	for _, l := range lines {
		m.write(l.taskStream, l.timedLine)
		l.sent++
		if m.out.Len() >= maxLogBatch && !m.flush() {
			return
		}
	}
	for _, s := range m.streams {
		if s.sent > 0 {
			s.lines, s.sent = s.lines[s.sent:], 0
		}
		if !s.reading && len(s.lines) == 0 {
			s.lines = nil
		}
	}
	m.removeFinished()
}

// removeFinished removes streams that are complete.
func (m *merge) removeFinished() {
	m.streams = slices.DeleteFunc(m.streams, func(s *taskStream) bool {
		isOver := !s.reading && (s.ended || m.abandoned[s.task.record.AgentUrl])
		return isOver && len(s.lines) == 0
	})
}

// formatOutcome describes how a task ended.
func formatOutcome(t *record.Task) string {
	text := record.StateName(t.State)
	if t.Message != "" {
		text += ", " + t.Message
	}
	return text
}

// startReads begins the reads that are due, and returns the time until the next one.
func (m *merge) startReads(ctx context.Context) time.Duration {
	now, next := time.Now(), joinInterval
	first := now.Add(time.Hour) // time of the earliest buffered line
	for _, s := range m.streams {
		if !s.reading && len(s.lines) > 0 && s.lines[0].at.Before(first) {
			first = s.lines[0].at
		}
	}
	waiting := first.Before(now)
	var due []*taskStream
	for _, s := range m.streams {
		switch at := s.task.due; {
		case s.reading || len(s.lines) > 0 || s.ended:
		case !s.caughtUp && s.failures == 0:
			if !s.from.After(first) {
				due = append(due, s)
			}
		default:
			if waiting && s.failures == 0 && !s.from.After(first) { // buffered lines are waiting for this stream
				at = s.readStart.Add(m.minInterval())
			}
			if wait := at.Sub(now); wait > 0 {
				next = min(next, wait)
			} else {
				due = append(due, s)
			}
		}
	}
	if len(due) > maxReads-m.reads {
		slices.SortStableFunc(due, func(a, b *taskStream) int { return cmp.Or(a.from.Compare(b.from)) })
	}
	for _, s := range due {
		agent := s.task.record.AgentUrl
		if m.reads >= maxReads {
			break
		}
		if m.agentReads[agent] >= maxAgentReads {
			continue
		}
		m.agentReads[agent]++
		m.reads++
		m.startRead(ctx, s, now)
	}
	return next
}

// minInterval is the shortest polling interval of a stream.
func (m *merge) minInterval() time.Duration {
	return max(MinPollInterval, intervalPerStream*time.Duration(len(m.streams)))
}

// startRead reads the next page of a stream.
func (m *merge) startRead(ctx context.Context, s *taskStream, now time.Time) {
	s.reading, s.floor, s.readStart, s.files.notBefore = true, s.from, now, now
	s.files.page = int64(max(minLogPage, min(agentPage, pagesMemory/len(m.streams))))
	t := m.Tasks.State(s.task.record)
	s.task.record, s.taskEnded = t, t.State.Terminal()
	s.files.Files, s.err = m.Tasks.Sandbox(t)
	m.readers.Go(func() {
		if s.err == nil {
			s.read(ctx, m.Follow)
		}
		select {
		case m.results <- s:
		case <-ctx.Done():
		}
	})
}

// handleRead handles the result of a read.
func (m *merge) handleRead(s *taskStream) {
	agent := s.task.record.AgentUrl
	s.reading = false
	m.agentReads[agent]--
	if m.agentReads[agent] == 0 {
		delete(m.agentReads, agent)
	}
	task := s.task
	switch {
	case s.err != nil:
		s.failures++
		task.interval = retry.Backoff{Min: 2 * time.Second, Max: 30 * time.Second}.Delay(s.failures)
		task.due = time.Now().Add(task.interval)
		if !m.reported[agent] {
			m.reported[agent] = true
			m.writeNote(task.record, 0, "%v: the output of its tasks is missing here", s.err)
		}
		s.ended = (s.taskEnded || !m.Follow) && s.failures >= maxAttempts
		if s.ended && !m.Follow {
			m.abandoned[agent] = isAgentError(s.err)
		}
		return
	case s.caughtUp:
		task.interval = min(max(2*task.interval, m.minInterval()), max(MaxPollInterval, m.minInterval()))
	default:
		task.interval = m.minInterval()
	}
	s.failures = 0
	delete(m.reported, agent)
	task.due = time.Now().Add(task.interval)
}
