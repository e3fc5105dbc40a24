package tasklog

import (
	"bytes"
	"cmp"
	"context"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// JobLog is the output of many tasks, ordered by time.
type JobLog struct {
	Tasks Tasks
	// Initial are the tasks to begin with. They may include some that Tasks no longer has.
	Initial []*record.Task
	// Note is a message before the first line; "" is none.
	Note string
	// NextNote, unless it is nil, is polled for later messages about the whole log; "" is none.
	NextNote func() string

	Stream string // api.LogStdout or api.LogStderr; "" is both
	Grep   string // only lines that contain this text, ignoring case
	// Lines starts the log with the last Lines lines across all tasks; -1 means all retained lines.
	Lines int
	// From and To limit the log to lines written in [From, To). A zero value is no limit.
	From, To time.Time
	// After maps TASK:STREAM to the cursor to resume after. "0" is the beginning of a log, and "-100" its last 100
	// lines. For other tasks, the log has only lines since From, or else only new lines. If After is not empty, Lines
	// is ignored.
	After map[string]string
	// Follow continues the log as the tasks write more, also with new tasks.
	Follow bool
	// Timeout is how long to wait for a slow agent before the log continues without it; 0 is MaxTimeout.
	Timeout time.Duration
	// Heartbeat is the longest time without output. After it, an empty line is written.
	Heartbeat time.Duration
}

// Tasks provides the tasks of a JobLog.
type Tasks interface {
	// Now returns the current tasks, and whether no more can start.
	Now() (tasks []*record.Task, last bool)
	// State returns the present state of a task.
	State(*record.Task) *record.Task
	// Sandbox returns the files of a task.
	Sandbox(*record.Task) (Files, error)
}

// MaxTimeout is the longest wait for a slow agent.
const MaxTimeout = 2 * time.Second

// Write passes the log to write, with an api.JobLogLine as JSON in each line. It returns false if write does, or if
// ctx ends before the log.
func (l *JobLog) Write(ctx context.Context, write func([]byte) bool) bool {
	m := &merge{JobLog: l, known: map[string]bool{}, agentReads: map[string]int{}, hanging: map[string]bool{},
		reported: map[string]bool{}, abandoned: map[string]bool{}, results: make(chan *taskStream)}
	for _, t := range l.Initial {
		m.add(t)
	}
	if l.Note != "" {
		m.writeNote(&record.Task{}, 0, "%s", l.Note)
	}
	if l.Lines >= 0 && len(l.After) == 0 {
		if searched := seekLastLines(ctx, m.streams, l.Lines, l.Tasks.Sandbox); !searched.IsZero() {
			m.writeNote(&record.Task{}, 0,
				"only lines since %s were searched: pass that time as to= to search older ones",
				searched.UTC().Format(time.RFC3339))
		}
	}
	return m.run(ctx, write)
}

// openStreams returns the streams of a task to include; joined means that the task is new.
func (l *JobLog) openStreams(t *record.Task, joined bool) (streams []*taskStream) {
	task := &mergedTask{record: t, list: &listingCache{sem: make(chan struct{}, 1)}}
	startedAt := time.UnixMilli(max(t.LaunchedAt, t.CreatedAt))
	for _, name := range []string{api.LogStdout, api.LogStderr} {
		cursor := l.After[t.Id+":"+name]
		if l.Stream != "" && l.Stream != name {
			continue
		}
		s := &taskStream{
			task:    task,
			match:   grepPattern(l.Grep),
			until:   l.To,
			from:    startedAt.Add(-maxSkew),
			timeout: cmp.Or(l.Timeout, MaxTimeout),
		}
		s.log = Log{Stream: name, Lines: -1, Snapshot: !l.Follow}
		s.files.list, s.times.taskStart = task.list, startedAt
		last, isCount := strings.CutPrefix(cursor, "-")
		switch {
		case isCount:
			s.log.Lines, _ = strconv.Atoi(last) // validated by the caller
		case cursor != "":
			s.log.After = cursor
		case joined || len(l.After) > 0 && !l.From.IsZero() && !startedAt.Before(l.From): // the whole log
		case !l.From.IsZero():
			s.since = l.From
		case len(l.After) > 0:
			s.log.Lines = 0
			if t.State.Terminal() {
				continue
			}
		}
		streams = append(streams, s)
	}
	task.streams = streams
	return streams
}

// grepPattern returns a case-insensitive filter for a text; nil for "".
func grepPattern(text string) *regexp.Regexp {
	if text == "" {
		return nil
	}
	return regexp.MustCompile("(?i)" + regexp.QuoteMeta(string(bytes.ToValidUTF8([]byte(text), nil))))
}
