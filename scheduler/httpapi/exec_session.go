package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/coder/websocket"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/taskexec"
)

const (
	// permitTimeout is how long a client may take to send its permit.
	permitTimeout = 10 * time.Second
	// closeGracePeriod is how long a client may take to read why its command ended.
	closeGracePeriod = 5 * time.Second
)

// checkUpgrade returns why a request cannot be upgraded to a WebSocket, or nil if it can. It checks the origin because
// browsers allow cross-origin WebSockets, with the visitor's cookies.
func checkUpgrade(r *http.Request) *problem {
	if !strings.EqualFold(r.Header.Get("Upgrade"), "websocket") || !r.ProtoAtLeast(1, 1) {
		p := newProblem(http.StatusUpgradeRequired, "this requires a WebSocket, over HTTP/1.1: "+
			"a reverse proxy in between has to pass on the headers Upgrade and Connection")
		p.header = http.Header{"Upgrade": {"websocket"}, "Connection": {"Upgrade"}}
		return p
	}
	if origin, err := url.Parse(r.Header.Get("Origin")); err != nil ||
		origin.Host != "" && !strings.EqualFold(origin.Host, r.Host) {
		return newProblem(http.StatusForbidden,
			"commands from another site's page are not allowed: it is at %s, and this scheduler at %s",
			r.Header.Get("Origin"), r.Host).withKind("forbidden")
	}
	return nil
}

// execution is a command that runs for a client.
type execution struct {
	*handlerDeps
	permits   *permits
	agents    *http.Client
	executors *taskexec.Executors
	run       func(*execution, context.Context, *permit) (status int, err error)
	volume    string // ID, for a one-off task. Then task is nil until it runs
	task      *record.Task
	spec      *api.Spec // of the task

	hasStarted bool
	wasPaused  bool // the volume's job, when the client connected

	conn *websocket.Conn
	// connCtx bounds reads and writes. It lasts a little longer than the request's context, so that the client learns
	// why the command ended.
	connCtx context.Context
	reader  sync.WaitGroup // the goroutine that reads until the connection is closed
}

// serve runs a command until it ends, the client disconnects, or ctx ends.
func (x *execution) serve(ctx context.Context, w *responseWriter) {
	conn, err := websocket.Accept(w, w.request, nil)
	if err != nil {
		return // Accept has sent the response
	}
	defer x.reader.Wait()
	defer conn.CloseNow()
	conn.SetReadLimit(maxSpecBody)
	connCtx, cancelConn := context.WithCancel(context.WithoutCancel(ctx))
	defer cancelConn()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(closeGracePeriod, cancelConn) })()
	x.conn, x.connCtx = conn, connCtx
	status := 0
	allowed, err := x.readPermit(callerOf(ctx))
	if err == nil {
		status, err = x.run(x, ctx, allowed)
	}
	last := api.ExecState{Status: &status}
	if err != nil {
		last = api.ExecState{Problem: &problemOf(err).truncated().Problem}
	}
	if x.sendState(last) == nil {
		conn.Close(websocket.StatusNormalClosure, "")
	}
}

// readPermit reads the client's first message and redeems the permit in it.
func (x *execution) readPermit(c *caller) (*permit, error) {
	ctx, cancel := context.WithTimeout(x.connCtx, permitTimeout)
	defer cancel()
	_, text, err := x.conn.Read(ctx)
	if err != nil {
		return nil, err
	}
	var in api.ExecInput
	if err := json.Unmarshal(text, &in); err != nil {
		return nil, newProblem(http.StatusBadRequest, "the first message is not JSON with a permit: %v", err)
	}
	return x.permits.redeem(c, x.task.GetId(), x.volume, in.Permit)
}

// runInTask runs the permitted command, relays its input and output, and returns its exit status.
func (x *execution) runInTask(ctx context.Context, allowed *permit) (int, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	p, err := x.start(ctx, stop, taskexec.Command{
		ID: allowed.ID, Args: allowed.Command, Terminal: allowed.Terminal, Sidecar: allowed.Sidecar,
	})
	if err != nil {
		return 0, err
	}
	defer p.Close()
	x.hasStarted = true
	if err := x.sendState(api.ExecState{Started: true}); err != nil {
		return 0, x.cancelOn(err, p)
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop(nil)
	wg.Go(func() { stop(x.cancelOn(x.keepAlive(ctx, x.Heartbeat), p)) })
	x.reader.Go(func() { stop(x.cancelOn(x.forwardInput(p), p)) })
	wg.Go(func() { stop(x.waitForTaskEnd(ctx)) })
	if err := x.sendOutput(p); err != nil {
		return 0, killCause(ctx, err)
	}
	return p.Wait(x.connCtx)
}

// cancelOn returns an error of the client's connection. If there is one, it first cancels a command on a volume, whose
// job is paused after any other interruption. A proxy may have dropped the connection, so that is no cancellation if
// the job counts on the command's success.
func (x *execution) cancelOn(clientErr error, p *taskexec.Process) error {
	if clientErr == nil || x.volume == "" {
		return clientErr
	}
	if !x.isCountedOnBy(x.volumeJob()) {
		p.Cancel()
	}
	return clientErr
}

// isCountedOnBy reports whether a job, which may be nil, was resumed during the command, or will resume by itself.
func (x *execution) isCountedOnBy(j *record.Job) bool {
	wasResumed := x.wasPaused && !j.GetPaused()
	return wasResumed || j.HasTimedPause()
}

// volumeJob returns the job of the command's volume, or nil.
func (x *execution) volumeJob() *record.Job {
	v := x.Scheduler.View()
	return v.Job(v.Volume(x.volume).GetJob())
}

// start starts a command through the task's executor. The agent starts it if that executor is too old, or cannot reach
// this scheduler. stop cancels ctx.
func (x *execution) start(ctx context.Context, stop func(error), c taskexec.Command) (*taskexec.Process, error) {
	if !x.task.ServesExec && !x.task.Docker && c.Sidecar == "" {
		return taskexec.StartThroughAgent(ctx, x.agents, x.task, x.spec, c)
	}
	p, err := x.startThroughExecutor(ctx, stop, c)
	if !taskexec.IsUnanswered(err) || x.task.Docker || c.Sidecar != "" || x.volume != "" {
		return p, err
	}
	x.Log.Warn("exec falls back to the task's agent", "error", err)
	p, agentErr := taskexec.StartThroughAgent(ctx, x.agents, x.task, x.spec, c)
	if agentErr != nil {
		return nil, err // the one to fix
	}
	return p, nil
}

// startThroughExecutor also watches the task, because an executor that no longer has it does not respond.
func (x *execution) startThroughExecutor(
	ctx context.Context, stop func(error), c taskexec.Command,
) (*taskexec.Process, error) {
	starting, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() {
		if err := x.waitForTaskEnd(starting); err != nil {
			stop(err)
		}
	})
	p, err := x.executors.Start(ctx, x.task, core.ExecKey(x.Scheduler.View().Cluster(), x.task.Id), c)
	if err != nil {
		return nil, killCause(ctx, err)
	}
	return p, nil
}

// killCause returns the reason why a command was killed, or err if it was not.
func killCause(ctx context.Context, err error) error {
	if p := problemCause(ctx); p != nil {
		return p
	}
	if ctx.Err() != nil {
		return newProblem(http.StatusServiceUnavailable, "this scheduler is shutting down, which ends the command").
			withKind("unavailable")
	}
	return err
}

// waitForTaskEnd waits until the task has ended, and returns that as an error. Its container may stay for the next run
// of the job.
func (x *execution) waitForTaskEnd(ctx context.Context) error {
	x.waitForEnd(ctx, x.task.Id)
	if ctx.Err() != nil {
		return nil
	}
	return newProblem(http.StatusConflict, "task %s has ended, and the command with it", x.task.Id).withKind("conflict")
}

// sendState sends the command's state as a text message.
func (x *execution) sendState(state api.ExecState) error {
	text, err := json.Marshal(state)
	if err != nil {
		return err
	}
	return x.conn.Write(x.connCtx, websocket.MessageText, text)
}

// keepAlive sends empty messages until ctx ends, because reverse proxies close connections that are idle. It
// returns an error if the client is gone, which forwardInput cannot notice while the command does not read its input.
func (x *execution) keepAlive(ctx context.Context, interval time.Duration) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if err := x.sendState(api.ExecState{}); err != nil {
				return err
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// forwardInput forwards the client's messages to the process until the client disconnects.
func (x *execution) forwardInput(p *taskexec.Process) error {
	for {
		kind, data, err := x.conn.Read(x.connCtx)
		if err != nil {
			return err
		}
		if kind == websocket.MessageBinary {
			_, _ = p.Write(data) // a command need not read its input
			continue
		}
		var in api.ExecInput
		if err := json.Unmarshal(data, &in); err != nil {
			return newProblem(http.StatusBadRequest, "a message cannot be read: %v", err)
		}
		if in.Size != nil {
			_ = p.Resize(*in.Size)
		}
		if in.End {
			_ = p.CloseStdin()
		}
	}
}

// sendOutput sends the command's output until it ends. It reads the next chunk only after the client has received the
// previous one.
func (x *execution) sendOutput(p *taskexec.Process) error {
	for {
		out, err := p.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		kind := byte(api.ExecStdout)
		if out.Stderr {
			kind = api.ExecStderr
		}
		if err := x.conn.Write(x.connCtx, websocket.MessageBinary, append([]byte{kind}, out.Data...)); err != nil {
			return x.cancelOn(err, p)
		}
	}
}
