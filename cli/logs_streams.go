package cli

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// selectStreams applies --stdout and --stderr. Without either, a task's stderr goes to ours, as with `docker logs`, so
// that a pipe still gets only its stdout. All matches of a search go to stdout.
func (r *logReader) selectStreams(stdout, stderr, searches bool) {
	switch {
	case stdout && !stderr:
		r.streams = []string{api.LogStdout}
	case stderr && !stdout:
		r.streams = []string{api.LogStderr}
	default:
		r.streams, r.splits = []string{api.LogStdout, api.LogStderr}, !stdout && !searches
	}
}

func (r *logReader) streamNames() string { return strings.Join(r.streams, " or ") }

func (r *logReader) goesToStderr(stream string) bool { return r.splits && stream == api.LogStderr }

// streamWriter returns a copy of a task's writer for one of its streams.
func (r *logReader) streamWriter(task *logWriter, stream string) *logWriter {
	w := *task
	w.stream = stream
	if r.goesToStderr(stream) {
		w.terminal = isTerminal(r.Err)
	}
	return &w
}

// firstPosition returns where a job's log starts to read a stream.
func (r *logReader) firstPosition() string {
	if r.lines < 0 {
		return "0"
	}
	return "-" + strconv.Itoa(r.lines)
}

// route appends the output for a line to out, the pending text for stdout, or writes both if it belongs on stderr. A nil
// line flushes w.
func (r *logReader) route(out []byte, w *logWriter, l *api.LogLine) []byte {
	pending := len(out)
	if l == nil {
		out = w.flush(out)
	} else {
		out, w.pos = w.add(out, l), l.Place
	}
	if !r.goesToStderr(w.stream) {
		return out
	}
	if _, err := r.Out.Write(out[:pending]); err != nil {
		return out[:pending] // the caller's own write reports it
	}
	_, _ = r.Err.Write(out[pending:])
	return out[:0]
}

// printTask prints the selected streams of one task, and reports whether they had any output.
func (r *logReader) printTask(ctx context.Context, task *logWriter) (found bool, err error) {
	var writers []*logWriter
	for _, stream := range r.streams {
		writers = append(writers, r.streamWriter(task, stream))
	}
	if len(writers) > 1 {
		if err := r.printInOrder(ctx, writers); err != nil {
			return false, err
		}
	}
	var mu sync.Mutex
	readers, ctx := errgroup.WithContext(ctx)
	for _, w := range writers {
		dst := lockedWriter{&mu, r.Out}
		if r.goesToStderr(w.stream) {
			dst.w = r.Err
		}
		read := func() error { return r.print(ctx, w, dst) }
		if r.follow {
			readers.Go(func() error { return withReconnect(ctx, read) })
		} else if err == nil {
			err = read()
		}
	}
	err = cmp.Or(readers.Wait(), err)
	return slices.ContainsFunc(writers, func(w *logWriter) bool { return w.pos != "" }), err
}

// printInOrder prints what a task has written so far, merged by time. Only a job's log has times. It leaves the rest of
// each stream to print, which also says why one cannot be read.
func (r *logReader) printInOrder(ctx context.Context, writers []*logWriter) error {
	task := writers[0]
	o := r.jobReader(target{job: task.job, rest: task.source}, client.JobLogOptions{Lines: -1}).options
	for _, w := range writers {
		o.After = append(o.After, w.task+":"+w.stream+":"+r.firstPosition())
	}
	log, err := r.client.ReadJobLog(ctx, task.job, o)
	if err != nil {
		return nil
	}
	err = copyLines(r.Out, log, func(out []byte, l *api.JobLogLine) []byte {
		if i := slices.Index(r.streams, l.Stream); i >= 0 && l.Task == task.task {
			return r.route(out, writers[i], &l.LogLine)
		}
		return out
	}, func(out []byte) []byte { return out })
	if r.follow && client.IsTransient(err) {
		return nil
	}
	return err
}

type lockedWriter struct {
	mu *sync.Mutex
	w  io.Writer
}

func (l lockedWriter) Write(text []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(text)
}
