// Package execserver runs the commands of `perigee exec`.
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

	mu      sync.Mutex
	current *target         // nil before the first task
	tickets map[string]bool // of the sessions, since schedulers repeat invitations

	hadSession             atomic.Bool
	firstBegan, firstEnded chan struct{}
}

// New returns a server. The caller must close it while children still runs.
func New(children *process.Children) *Server {
	s := &Server{children: children, tickets: map[string]bool{}}
	s.firstBegan, s.firstEnded = make(chan struct{}), make(chan struct{})
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Open accepts commands for a task, instead of the previous one. stop kills them, and refuses further ones.
func (s *Server) Open(t Task) (stop func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current = &target{Task: t, children: s.children, ended: make(chan struct{})}
	return s.current.stop
}

// HandleMessage begins the session that a framework message invites to. It does not block.
func (s *Server) HandleMessage(data []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.current
	if t == nil {
		return
	}
	invitation, err := execstream.Verify(data, t.Key)
	if err != nil {
		log.Printf("ignoring a framework message: %v", err)
		return
	}
	if s.tickets[invitation.Ticket] {
		return
	}
	s.tickets[invitation.Ticket] = true
	s.sessions.Go(func() {
		if err := s.connect(t, invitation); err != nil {
			log.Printf("`perigee exec`: %v", err)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.tickets, invitation.Ticket)
	})
}

// connect connects to the inviting scheduler, and serves the session.
func (s *Server) connect(t *target, i execstream.Invitation) error {
	client := leader.NewClient(t.CA)
	defer client.CloseIdleConnections()
	socket, err := leader.Dial(s.ctx, client, i.Scheduler, execstream.Path,
		http.Header{execstream.HeaderProof: {i.Proof(t.Key)}})
	if err != nil {
		return err
	}
	conn := execstream.NewConn(s.ctx, socket)
	defer conn.Close()
	if s.hadSession.CompareAndSwap(false, true) {
		close(s.firstBegan)
		defer close(s.firstEnded)
	}
	return serve(conn, t)
}

// FirstSession returns channels that are closed when the server's first session has begun, and when it has ended.
func (s *Server) FirstSession() (began, ended <-chan struct{}) { return s.firstBegan, s.firstEnded }

// Close ends all sessions. HandleMessage must not be called any more.
func (s *Server) Close() {
	defer s.cancel()
	defer time.AfterFunc(closeGracePeriod, s.cancel).Stop()
	s.sessions.Wait()
}
