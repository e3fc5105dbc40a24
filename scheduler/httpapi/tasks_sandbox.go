package httpapi

import (
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/internal/execstream"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/outputs"
	"github.com/perigee-sched/perigee/scheduler/tasks/tasklog"
)

// fileHandlers handles reads of the files and logs of tasks.
type fileHandlers struct {
	*handlerDeps
	agents *http.Client
}

// SandboxPath names a file in a task's sandbox.
type SandboxPath struct {
	TaskPath
	ReadParams
	Path string `query:"path" maxLength:"4096" doc:"Path in the sandbox; the sandbox itself by default"`
}

// findSandbox returns the sandbox of a task and the requested path in it.
func (s fileHandlers) findSandbox(ctx context.Context, in *SandboxPath) (sandboxFiles, string, error) {
	file, err := tasklog.CleanPath(in.Path)
	if err != nil {
		return nil, "", err
	}
	v, t, err := s.findTask(ctx, in.TaskPath, in.ReadParams)
	if err != nil {
		return nil, "", err
	}
	box, err := s.browse(v, t)
	return box, file, err
}

// sandboxFiles is a sandbox as the browser shows it.
type sandboxFiles interface {
	tasklog.Files
	Size(ctx context.Context, file string) (int64, error)
	Download(ctx context.Context, file string) (body io.ReadCloser, size int64, err error)
}

// browse returns the sandbox of a task, which has the files of its artifacts until it ends.
func (s fileHandlers) browse(v *engine.View, t *record.Task) (sandboxFiles, error) {
	box, err := s.sandboxOf(v, t)
	if err != nil || !t.HasOverlay() {
		return box, err
	}
	overlay := &tasklog.Overlay{Sandbox: box}
	if t.State.Terminal() {
		return overlay, nil
	}
	overlay.Executor = func(ctx context.Context, r execstream.FileRequest) (*execstream.FileResponse, error) {
		resp, err := s.browser.Browse(ctx, t, core.ExecKey(v.Cluster(), t.Id), r)
		if err != nil && hasEnded(s.Scheduler.View(), t.Id) {
			return &execstream.FileResponse{FileResult: execstream.FileResult{Failure: execstream.AskAgent}}, nil
		}
		return resp, err
	}
	return overlay, nil
}

func hasEnded(v *engine.View, task string) bool {
	t := v.Task(task)
	return t == nil || t.State.Terminal()
}

// waitForEnd returns when a task has ended, or ctx has.
func (s *handlerDeps) waitForEnd(ctx context.Context, task string) {
	for v := s.Scheduler.View(); ctx.Err() == nil && !hasEnded(v, task); {
		_ = nextView(ctx, s.Scheduler, &v, minPollInterval)
	}
}

// sandboxOf returns the sandbox of a task as its agent sees it.
func (s fileHandlers) sandboxOf(v *engine.View, t *record.Task) (*tasklog.Sandbox, error) {
	framework := ""
	if c := v.Cluster(); c != nil {
		framework = c.FrameworkId
	}
	box, err := tasklog.NewSandbox(s.agents, framework, t)
	if p := s.specs.Get(v.Deploy(t.Job, t.Deploy)); p != nil && err == nil {
		box.Volumes = p.Spec.Volumes
	}
	return box, err
}

// logsOf returns the files with the logs of a task. When the agent of an ended task no longer has them, they come from
// the store of outputs.
func (s fileHandlers) logsOf(v *engine.View, t *record.Task) (tasklog.Files, error) {
	box, err := s.sandboxOf(v, t)
	if err != nil || s.Outputs == nil || !t.State.Terminal() {
		return box, err
	}
	return &tasklog.Fallback{Agent: box, Stored: func(ctx context.Context) (tasklog.Files, error) {
		all, err := outputs.ReadIndex(ctx, s.Outputs, t)
		if errors.Is(err, outputs.ErrNotFound) || err == nil && len(all.Logs) == 0 {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		return &tasklog.Stored{Logs: all.Logs,
			Open: func(ctx context.Context, file string, from, length int64) (io.ReadCloser, error) {
				return outputs.OpenLog(ctx, s.Outputs, t, file, from, length)
			}}, nil
	}}, nil
}

// findTask returns the task whose files are requested, if the caller may read them. It also searches history, since the
// agent may retain files for longer than the live state retains the task.
func (s fileHandlers) findTask(ctx context.Context, p TaskPath, params ReadParams) (*engine.View, *record.Task, error) {
	v, err := s.view(ctx, params)
	if err != nil {
		return nil, nil, err
	}
	t, err := p.lookup(v)
	if err != nil && s.History != nil {
		past, err := s.History.FindTask(ctx, p.Task)
		if err != nil {
			return nil, nil, historyProblem(err)
		}
		t = past
	}
	c := callerOf(ctx)
	if t == nil || !c.sees(t.Job) {
		return nil, nil, p.notFound()
	}
	// Files of tasks need a role even if everybody may read.
	if problem := c.requireRole(access.Viewer, t.Job); problem != nil {
		return nil, nil, problem
	}
	return v, t, nil
}
