package taskexec

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"github.com/coder/websocket"

	"github.com/perigee-sched/perigee/internal/execstream"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// inviteInterval is how often an invitation is repeated, since Mesos may drop it.
	inviteInterval = 2 * time.Second
	// ConnectTimeout is how long an executor may take to connect. Its own attempt times out earlier, so that its log
	// has the reason by then.
	ConnectTimeout = 20 * time.Second
)

// Executors starts commands through the executors of tasks, which connect to this scheduler when invited.
type Executors struct {
	// URL is where executors reach this scheduler.
	URL string
	// Invite has the leader sign an invitation and send it once.
	Invite func(context.Context, execstream.Invitation) error

	mu      sync.Mutex
	waiting map[string]*rendezvous // by proof
}

// rendezvous hands an executor's connection to the command that waits for it.
type rendezvous struct {
	socket    chan *websocket.Conn
	abandoned <-chan struct{}
}

// Start starts a command inside of a running task with this api.Definition.ExecKey. The command is killed when ctx
// ends, and when Close is called, which the caller must do.
func (e *Executors) Start(ctx context.Context, t *record.Task, key string, c Command) (*Process, error) {
	isInstanceRunning := t.Run == "" && t.State == record.TaskState_TASK_STATE_RUNNING
	if t.SandboxDir() == "" && !isInstanceRunning { // it names the executor, which only runs share
		return nil, newError(NotRunning, "task %s does not run yet", t.Id)
	}
	socket, err := e.awaitExecutor(ctx, t, key, false)
	if err != nil {
		return nil, err
	}
	s := &executorSession{
		conn: execstream.NewConn(ctx, socket), task: t, unacked: make(chan struct{}, execstream.Window),
	}
	request := execstream.Command{Args: c.Args, Terminal: c.Terminal, Sidecar: c.Sidecar}
	if err := s.conn.SendJSON(execstream.Start, request); err != nil {
		s.Close()
		return nil, s.connectionError(err)
	}
	return newProcess(s, c)
}

// awaitExecutor invites a task's executor until it connects, for a command or for files.
func (e *Executors) awaitExecutor(
	ctx context.Context, t *record.Task, key string, files bool,
) (*websocket.Conn, error) {
	timeout := ConnectTimeout
	if files {
		timeout = browseTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	invitation := execstream.Invitation{Task: t.Id, Scheduler: e.URL, Ticket: rand.Text(), Files: files}
	r := &rendezvous{make(chan *websocket.Conn), ctx.Done()}
	e.put(invitation.Proof(key), r)
	defer e.take(invitation.Proof(key))
	var inviteErr error
	for sent := false; ; {
		if err := e.Invite(ctx, invitation); err == nil {
			sent, inviteErr = true, nil
		} else if !sent && (inviteErr == nil || ctx.Err() == nil) {
			inviteErr = err
		}
		select {
		case socket := <-r.socket:
			return socket, nil
		case <-time.After(inviteInterval):
		case <-ctx.Done():
			err := e.timeoutError(t, timeout, inviteErr)
			err.unanswered = true
			return nil, err
		}
	}
}

// timeoutError explains why an executor has not connected. inviteErr is nil if any invitation was sent.
func (e *Executors) timeoutError(t *record.Task, timeout time.Duration, inviteErr error) *Error {
	if inviteErr != nil {
		return newError(Unreachable, "cannot send a message to the executor of task %s: %v", t.Id, inviteErr)
	}
	return newError(Timeout, "the executor of task %s did not connect within %s: check that agent %s is up, and that "+
		"its containers can reach %s (api.public_url); the file stderr in the executor's sandbox lists "+
		"failed attempts", t.Id, timeout, t.Host, e.URL)
}

// Accept calls upgrade, and passes the connection to the command that waits for this proof. It returns false if there
// is none. A proof is valid once.
func (e *Executors) Accept(proof string, upgrade func() (*websocket.Conn, error)) bool {
	r := e.take(proof)
	if r == nil {
		return false
	}
	if socket, err := upgrade(); err == nil {
		select {
		case r.socket <- socket:
		case <-r.abandoned:
			socket.CloseNow()
		}
	}
	return true
}

func (e *Executors) put(proof string, r *rendezvous) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.waiting == nil {
		e.waiting = map[string]*rendezvous{}
	}
	e.waiting[proof] = r
}

func (e *Executors) take(proof string) *rendezvous {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := e.waiting[proof]
	delete(e.waiting, proof)
	return r
}
