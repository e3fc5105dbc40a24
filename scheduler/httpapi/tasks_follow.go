package httpapi

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/tasklog"
)

// maxFollowFailures is the number of consecutive read failures that ends a stream.
const maxFollowFailures = 10

// outputSource provides the data of an outputStream.
type outputSource interface {
	// next returns new data, or nothing if there is none yet.
	next(ctx context.Context, box tasklog.Files) ([]byte, error)
	// rest returns the remaining output once no more data can follow.
	rest() []byte
}

// follow streams the output of a task until the task has ended and everything was sent.
func (s fileHandlers) follow(t *record.Task, kind, contentType string, src outputSource) *huma.StreamResponse {
	return stream(func(ctx context.Context, w *responseWriter) {
		defer s.metrics.trackStream(w, kind)()
		ctx, cancel := s.streamContext(ctx)
		defer cancel()
		setBinaryHeaders(w)
		w.Header().Set("Content-Type", contentType)
		w.WriteHeader(http.StatusOK)
		f := outputStream{s: s, w: w, control: http.NewResponseController(w), task: t, source: src}
		if w.head {
			return
		}
		if !f.run(ctx) {
			panic(http.ErrAbortHandler)
		}
	})
}

// outputStream is one stream of a task's output.
type outputStream struct {
	s          fileHandlers
	w          *responseWriter
	control    *http.ResponseController
	task       *record.Task // as last seen
	source     outputSource
	finalFiles tasklog.Files // cached once the task has ended
	failures   int
}

// refreshTask reloads the task from a view, and reports whether it has ended.
func (f *outputStream) refreshTask(v *engine.View) (done bool) {
	t := v.Task(f.task.Id)
	if t == nil {
		return true // no longer retained, so it has ended
	}
	f.task = t
	return t.State.Terminal()
}

// run polls the source and sends its data until the task has ended. It reports whether the whole file was sent.
func (f *outputStream) run(ctx context.Context) bool {
	if !f.flush() || !f.waitForPlacement(ctx) {
		return false
	}
	backoff, emptyPolls := retry.Backoff{Min: tasklog.MinPollInterval, Max: tasklog.MaxPollInterval}, 0
	for ctx.Err() == nil {
		// Check whether the task has ended before reading: then nothing can follow the data read below.
		v := f.s.Scheduler.View()
		done := f.refreshTask(v)
		box, err := f.files(v, done)
		var data []byte
		if err == nil {
			data, err = f.source.next(ctx, box)
		}
		switch {
		case err != nil:
			f.failures++
			if f.failures >= maxFollowFailures {
				f.s.Log.Info("stopped following a task's output", "task", f.task.Id, "error", err)
				return false
			}
		case len(data) > 0:
			if _, err := f.w.Write(data); err != nil || !f.flush() {
				return false
			}
			f.failures, emptyPolls = 0, 0
			continue
		case done:
			if data = f.source.rest(); len(data) > 0 {
				_, err = f.w.Write(data)
			}
			return err == nil
		default:
			f.failures = 0
		}
		emptyPolls++
		_ = retry.Sleep(ctx, backoff.Delay(emptyPolls))
	}
	return false
}

// files returns the files of the task. If its agent disappears, the rest of its log may come from elsewhere.
func (f *outputStream) files(v *engine.View, done bool) (_ tasklog.Files, err error) {
	if _, isFile := f.source.(*fileSource); isFile && !done {
		return f.s.browse(v, f.task)
	}
	if !done {
		return f.s.sandboxOf(v, f.task)
	}
	if f.finalFiles == nil {
		f.finalFiles, err = f.s.logsOf(v, f.task)
	}
	return f.finalFiles, err
}

// waitForPlacement waits until the task is on an agent. It returns false if that can no longer happen, or if ctx
// ended.
func (f *outputStream) waitForPlacement(ctx context.Context) bool {
	for v := f.s.Scheduler.View(); ; {
		if done := f.refreshTask(v); done || f.task.AgentUrl != "" {
			return f.task.AgentUrl != ""
		}
		var err error
		if v, err = f.s.Scheduler.WaitIndex(ctx, v.Index+1); err != nil {
			return false
		}
	}
}

// fileSource streams an arbitrary file of a sandbox.
type fileSource struct{ file tasklog.File }

func (f *fileSource) rest() []byte { return nil }

func (f *fileSource) next(ctx context.Context, box tasklog.Files) ([]byte, error) {
	return f.file.Next(ctx, box)
}

// flush sends the buffered output, and sets a deadline for the client to read it.
func (f *outputStream) flush() bool {
	extendDeadline(f.w)
	return f.control.Flush() == nil
}
