package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/tasklog"
)

type readLogInput struct {
	TaskPath
	ReadParams
	Stream  string `query:"stream" enum:"stdout,stderr" default:"stdout" doc:"Output stream of the task"`
	Process string `query:"process" maxLength:"32" pattern:"^[a-z0-9-]*$" doc:"Name of the sidecar or hook whose output to read; by default main, the main process"`
	Lines   int    `query:"lines" default:"-1" minimum:"-1" doc:"Begin with this many lines from the end; -1 returns all that are kept"`
	After   string `query:"after" maxLength:"1024" doc:"The place of the last line that you read; the response begins after it"`
	Follow  bool   `query:"follow" doc:"Continue as the task writes more, until it has ended"`
}

// readLog returns the lines of a task's log, one JSON object each. It buffers at most one read from the
// agent and one incomplete line.
func (s fileHandlers) readLog(ctx context.Context, in *readLogInput) (*huma.StreamResponse, error) {
	v, t, err := s.findTask(ctx, in.TaskPath, in.ReadParams)
	if err != nil {
		return nil, err
	}
	if err := s.checkProcess(v, t, in.Process); err != nil {
		return nil, err
	}
	lines := &tasklog.Log{Stream: in.Stream, Lines: in.Lines, After: in.After, Snapshot: !in.Follow}
	if in.Follow && !t.State.Terminal() {
		return s.follow(t, "logs", ndjsonType, &logSource{lines: lines, process: in.Process}), nil
	}
	// Report errors before the first byte.
	box, err := s.logsOf(v, t)
	if err != nil {
		return nil, err
	}
	files := tasklog.ForProcess(box, in.Process)
	first, err := lines.Next(ctx, files)
	if err != nil {
		return nil, err
	}
	if !lines.Exists() {
		return nil, noLogError(ctx, box, t, in.Process)
	}
	return stream(func(ctx context.Context, w *responseWriter) {
		ctx, cancel := s.streamContext(ctx)
		defer cancel()
		setBinaryHeaders(w)
		w.Header().Set("Content-Type", ndjsonType)
		w.WriteHeader(http.StatusOK)
		control := http.NewResponseController(w)
		for found := first; ; {
			done := len(found) == 0
			if done {
				found = lines.Flush()
			}
			extendDeadline(w)
			if _, err := w.Write(encodeLines(found)); err != nil || w.head || done {
				return
			}
			err := control.Flush()
			if err == nil {
				found, err = lines.Next(ctx, files)
			}
			if err != nil {
				panic(http.ErrAbortHandler) // the client must not mistake this for the end of the log
			}
		}
	}), nil
}

// checkProcess rejects the name of a process that a task does not have. If the spec of an old task is gone, it accepts
// any name.
func (s fileHandlers) checkProcess(v *engine.View, t *record.Task, process string) error {
	p := s.specs.Get(v.Deploy(t.Job, t.Deploy))
	if process == "" || p == nil {
		return nil
	}
	names := append([]string{api.MainProcess}, p.Spec.ProcessNames()...)
	if slices.Contains(names, process) {
		return nil
	}
	return newProblem(http.StatusNotFound, "task %s has no process %s: it has %s",
		t.Id, process, strings.Join(names, ", ")).withKind("no-log")
}

// noLogError returns the reason why a task has no log.
func noLogError(ctx context.Context, box tasklog.Files, t *record.Task, process string) error {
	if _, err := box.List(ctx, ""); err != nil {
		return err
	}
	if process != "" && process != api.MainProcess {
		return newProblem(http.StatusNotFound, "%s of task %s has not started: it has no output",
			process, t.Id).withKind("no-log")
	}
	if t.State.Terminal() {
		return newProblem(http.StatusNotFound, "task %s wrote nothing: it ended before its command started",
			t.Id).withKind("no-log")
	}
	return newProblem(http.StatusNotFound, "task %s has written nothing yet: its command has not started",
		t.Id).withKind("no-log")
}

// encodeLines encodes each line as JSON, followed by a newline.
func encodeLines(lines []api.LogLine) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	for i := range lines {
		if err := e.Encode(&lines[i]); err != nil {
			panic(err) // strings and numbers always encode
		}
	}
	return b.Bytes()
}

// logSource streams a log.
type logSource struct {
	lines   *tasklog.Log
	process string
}

func (f *logSource) next(ctx context.Context, box tasklog.Files) ([]byte, error) {
	lines, err := f.lines.Next(ctx, tasklog.ForProcess(box, f.process))
	return encodeLines(lines), err
}

func (f *logSource) rest() []byte { return encodeLines(f.lines.Flush()) }
