package client

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// LogOptions select part of a task's log.
type LogOptions struct {
	Stream string // api.LogStdout, which is also "", or api.LogStderr
	// Process is the name of a sidecar or hook; "" is the main process.
	Process string
	Lines   int    // start with this many last lines; -1 for everything that is kept
	After   string // or continue after the line with this Place
	Follow  bool   // continue as the log grows, until the task ends
}

// ReadLog reads the log of a task line by line, across rotated files, in constant memory. With Follow, it
// also waits for a task that has yet to be placed and for its first line. The caller must close it.
func (c *Client) ReadLog(ctx context.Context, task string, o LogOptions) (*Log, error) {
	ctx, cancel := context.WithCancel(ctx)
	l := &Log{client: c, ctx: ctx, task: task, options: o}
	l.body = closerFunc(cancel)
	if err := l.connect(); err != nil {
		cancel()
		return nil, err
	}
	return l, nil
}

// Log reads the log of a task.
type Log struct {
	logLines
	client  *Client
	ctx     context.Context // ends with Close
	task    string
	options LogOptions // for the rest of the log
	// disconnect closes the current response.
	disconnect func()
}

type closerFunc func()

func (f closerFunc) Close() error {
	f()
	return nil
}

// errReconnect ends a silent response, so that a new one shows whether a scheduler still serves the log. Unlike a
// separate request, that also replaces a frozen scheduler behind a load balancer.
var errReconnect = errors.New("the log is silent")

func (l *Log) connect() error {
	o := l.options
	path := "/v1/tasks/" + url.PathEscape(l.task) + "/log"
	q := url.Values{"lines": {strconv.Itoa(o.Lines)}}
	setParam(q, "stream", o.Stream)
	setParam(q, "process", o.Process)
	setParam(q, "after", o.After)
	var body io.ReadCloser
	var err error
	if o.Follow {
		q.Set("follow", "true")
		body, err = l.client.followQuiet(l.ctx, path, q, l.checkSilence)
	} else {
		body, err = l.client.getBody(l.ctx, path, q)
	}
	if err != nil {
		return err
	}
	detach := context.AfterFunc(l.ctx, func() { body.Close() })
	l.disconnect = func() { detach(); body.Close() }
	l.lines = bufio.NewReaderSize(body, 64<<10)
	return nil
}

func (l *Log) reconnect() error {
	l.disconnect()
	err := l.connect()
	if err != nil && !isPermanent(err) {
		return fmt.Errorf("%w: %w", io.ErrUnexpectedEOF, err)
	}
	return err
}

// checkSilence is a silenceCheck. It runs only while Next waits.
func (l *Log) checkSilence(ctx context.Context) error {
	if startsAtEnd := l.options.Lines == 0 && l.options.After == ""; startsAtEnd { // a new response could skip lines
		return l.client.checkResponds(ctx)
	}
	return errReconnect
}

// Next returns the next line. It returns io.EOF at the end of the log, and io.ErrUnexpectedEOF when the
// connection or the scheduler is lost. In that case, the log can be resumed after the last line's Place.
// It waits for a quiet task without a limit, but notices a frozen scheduler within two minutes.
func (l *Log) Next() (*api.LogLine, error) {
	line := new(api.LogLine)
	err := l.next(line)
	for errors.Is(err, errReconnect) {
		if err = l.reconnect(); err == nil {
			err = l.next(line)
		}
	}
	if err != nil {
		return nil, cmp.Or(l.ctx.Err(), err)
	}
	l.options.After = line.Place
	return line, nil
}

// JobLogOptions select part of a job's log. Empty fields match everything, except for Lines.
type JobLogOptions struct {
	Instances []int    // only these instances
	Runs      []string // only these runs
	Stream    string   // api.LogStdout or api.LogStderr; "" for both
	Process   string   // name of a sidecar or hook; "" for the main process
	Grep      string   // only lines with this text, ignoring case
	Lines     int      // start with this many last lines across all tasks; -1 for everything that is kept
	// From and To limit when the lines were written: at or after From, and before To.
	From, To time.Time
	// After lists positions to continue after, as TASK:STREAM:PLACE, one for each log read so far. Tasks
	// that are not listed start at From, or with new lines only.
	After  []string
	Follow bool // continue as the logs grow, including those of new tasks
}

// ReadJobLog reads the logs of all tasks of a job, merged by time. The caller must close it.
func (c *Client) ReadJobLog(ctx context.Context, job string, o JobLogOptions) (*JobLog, error) {
	path, err := jobPath(job)
	if err != nil {
		return nil, err
	}
	q := url.Values{"lines": {strconv.Itoa(o.Lines)}}
	var instances []string
	for _, n := range o.Instances {
		instances = append(instances, strconv.Itoa(n))
	}
	setParam(q, "instance", strings.Join(instances, ","))
	setParam(q, "run", strings.Join(o.Runs, ","))
	setParam(q, "stream", o.Stream)
	setParam(q, "process", o.Process)
	setParam(q, "grep", o.Grep)
	setParam(q, "after", strings.Join(o.After, ","))
	for name, t := range map[string]time.Time{"from": o.From, "to": o.To} {
		if !t.IsZero() {
			q.Set(name, t.UTC().Format(time.RFC3339Nano))
		}
	}
	if o.Follow {
		q.Set("follow", "true")
	}
	body, err := c.getBody(ctx, path+"/log", q)
	if err != nil {
		return nil, err
	}
	return &JobLog{logLines{body: body, lines: bufio.NewReaderSize(body, 64<<10)}}, nil
}

// JobLog reads the log of a job.
type JobLog struct{ logLines }

// Next returns the next line or note. It returns io.EOF at the end of the log, and io.ErrUnexpectedEOF
// when the connection or the scheduler is lost.
func (l *JobLog) Next() (*api.JobLogLine, error) {
	line := new(api.JobLogLine)
	if err := l.next(line); err != nil {
		return nil, err
	}
	return line, nil
}

// logLines decodes one JSON object per line.
type logLines struct {
	body     io.Closer
	lines    *bufio.Reader
	longLine []byte // a line longer than the buffer
}

func (l *logLines) next(line any) error {
	l.longLine = l.longLine[:0]
	for {
		chunk, err := l.lines.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) {
			l.longLine = append(l.longLine, chunk...)
			continue
		}
		if err == io.EOF && len(l.longLine)+len(chunk) > 0 {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return err
		}
		if len(l.longLine) > 0 {
			chunk = append(l.longLine, chunk...)
			l.longLine = chunk
		}
		if len(chunk) == 1 { // an empty line is a keep-alive
			continue
		}
		if err := json.Unmarshal(chunk, line); err != nil {
			return fmt.Errorf("read a line of a log: %w", err)
		}
		return nil
	}
}

// Ready reports whether more data has already arrived.
func (l *logLines) Ready() bool { return l.lines.Buffered() > 0 }

// Close stops reading.
func (l *logLines) Close() error { return l.body.Close() }
