// Package execserver runs the commands of `perigee exec`, and serves files to the sandbox browser.
//
// It starts the wrapper of package enter, and relays its input, output and exit status to a scheduler (see package
// execstream). The wrapper gives the command the task's user, environment and limits.
package execserver

import (
	"context"
	"log"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/executor/leader"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/execstream"
)

// closeGracePeriod is how long an exiting executor lets sessions send their last messages.
const closeGracePeriod = time.Second

// Server runs commands in the executor's current task. Without sessions, it has no goroutines or connections.
type Server struct {
	children *process.Children
	ctx      context.Context // of all connections
	cancel   context.CancelFunc
	sessions sync.WaitGroup
	// Connections for files are mostly idle, so they get no grace period.
	filesCtx    context.Context
	cancelFiles context.CancelFunc

	mu      sync.Mutex
	current *target         // nil before the first task
	files   *browser        // nil before the first task with an overlay
	tickets map[string]bool // of the sessions, since schedulers repeat invitations

	firstErr               error
	hadSession             atomic.Bool
	firstBegan, firstEnded chan struct{}
}

// New returns a server. The caller must close it while children still runs.
func New(children *process.Children) *Server {
	s := &Server{children: children, tickets: map[string]bool{}}
	s.firstBegan, s.firstEnded = make(chan struct{}), make(chan struct{})
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.filesCtx, s.cancelFiles = context.WithCancel(s.ctx)
	return s
}

// Open accepts commands for a task, instead of the previous one. stop kills them, and refuses further ones.
func (s *Server) Open(t Task) (stop func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current = &target{Task: t, children: s.children, ended: make(chan struct{})}
	return s.current.stop
}

// OpenFiles serves the files of a task, instead of the previous one's.
func (s *Server) OpenFiles(box Sandbox) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files = &browser{Sandbox: box}
}

// CloseFiles refers further requests for files to the agent. The caller may then close Sandbox.Root.
func (s *Server) CloseFiles() {
	s.mu.Lock()
	files := s.files
	s.mu.Unlock()
	if files != nil {
		files.stop()
	}
}

// HandleMessage begins the session that a framework message invites to. It does not block.
func (s *Server) HandleMessage(data []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b := s.files; b != nil {
		if invitation, err := execstream.Verify(data, b.Key); err == nil && invitation.Files {
			s.begin(invitation, func() error { return connect(s.filesCtx, invitation, b.Key, b.Trust, b.serve) })
			return
		}
	}
	t := s.current
	if t == nil {
		return
	}
	invitation, err := execstream.Verify(data, t.Key)
	if err != nil {
		log.Printf("ignoring a framework message: %v", err)
		return
	}
	if !invitation.Files {
		run := func(conn *execstream.Conn) error { return s.runCommand(conn, t) }
		s.begin(invitation, func() error { return connect(s.ctx, invitation, t.Key, t.Trust, run) })
	}
}

// begin runs the session of an invitation, unless it already runs. The caller holds mu.
func (s *Server) begin(i execstream.Invitation, session func() error) {
	if s.tickets[i.Ticket] {
		return
	}
	s.tickets[i.Ticket] = true
	s.sessions.Go(func() {
		if err := session(); err != nil && i.Files {
			log.Printf("sandbox browser: %v", err)
		} else if err != nil {
			log.Printf("`perigee exec`: %v", err)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.tickets, i.Ticket)
	})
}

// connect connects to the inviting scheduler, and serves the session.
func connect(
	ctx context.Context, i execstream.Invitation, key string, trust *leader.Trust, serve func(*execstream.Conn) error,
) error {
	client := leader.NewClient(trust)
	defer client.CloseIdleConnections()
	socket, err := leader.Dial(ctx, client, i.Scheduler, execstream.Path,
		http.Header{execstream.HeaderProof: {i.Proof(key)}})
	if err != nil {
		return err
	}
	conn := execstream.NewConn(ctx, socket)
	defer conn.Close()
	return serve(conn)
}

func (s *Server) runCommand(conn *execstream.Conn, t *target) error {
	if s.hadSession.CompareAndSwap(false, true) {
		close(s.firstBegan)
		defer close(s.firstEnded)
		s.firstErr = serve(conn, t)
		return s.firstErr
	}
	return serve(conn, t)
}

// FirstSession returns channels that are closed when the server's first session has begun, and when it has ended.
func (s *Server) FirstSession() (began, ended <-chan struct{}) { return s.firstBegan, s.firstEnded }

// FirstError returns the error of the first session, which must have ended.
func (s *Server) FirstError() error { return s.firstErr }

// Close ends all sessions. HandleMessage must not be called any more.
func (s *Server) Close() {
	s.cancelFiles()
	defer s.cancel()
	defer time.AfterFunc(closeGracePeriod, s.cancel).Stop()
	s.sessions.Wait()
}
