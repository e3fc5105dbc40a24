package taskexec

import (
	"context"
	"io"
	"net"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/execstream"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// executorSession is a command that the task's executor runs.
type executorSession struct {
	conn    *execstream.Conn
	task    *record.Task
	unacked chan struct{} // an element for each Stdin message without an Ack
	status  int           // set when read returns io.EOF
}

func (s *executorSession) read() (Output, error) {
	for {
		kind, payload, err := s.conn.Receive()
		if err != nil {
			return Output{}, s.connectionError(err)
		}
		switch kind {
		case execstream.Stdout, execstream.Stderr:
			if len(payload) > 0 {
				return Output{kind == execstream.Stderr, payload}, nil
			}
		case execstream.Ack:
			if len(s.unacked) > 0 {
				<-s.unacked
			}
		case execstream.Exit:
			if len(payload) != 1 {
				return Output{}, newError(BadAgent, "the executor of task %s sent an invalid exit status", s.task.Id)
			}
			s.status = int(payload[0])
			return Output{}, io.EOF
		case execstream.Refused:
			return Output{}, newError(NotStarted, "task %s cannot start the command: %s", s.task.Id, payload)
		case execstream.TaskEnded:
			return Output{}, newError(NotRunning, "task %[1]s has ended, and the command with it; "+
				"`perigee task show %[1]s` says why", s.task.Id)
		default: // from a newer executor
		}
	}
}

func (s *executorSession) connectionError(err error) error {
	return newError(Unreachable,
		"the connection to the executor of task %s on %s was lost, and the command with it: %v",
		s.task.Id, s.task.Host, err)
}

func (s *executorSession) Write(data []byte) (n int, err error) {
	for chunk := range slices.Chunk(data, execstream.MaxChunk) {
		if err := s.sendStdin(chunk); err != nil {
			return n, err
		}
		n += len(chunk)
	}
	return n, nil
}

func (s *executorSession) CloseStdin() error { return s.sendStdin(nil) }

func (s *executorSession) sendStdin(chunk []byte) error {
	select {
	case s.unacked <- struct{}{}:
		return s.conn.Send(execstream.Stdin, chunk)
	case <-s.conn.Done():
		return net.ErrClosed
	}
}

func (s *executorSession) Resize(size api.TerminalSize) error {
	return s.conn.SendJSON(execstream.Resize, size)
}

func (s *executorSession) Wait(context.Context) (int, error) { return s.status, nil }

func (s *executorSession) Close() { s.conn.Close() }

// cancelTimeout is how long an executor has to read a Cancel. Closing the connection sooner could discard it.
const cancelTimeout = time.Second

// Cancel tells the command's executor that the client has left, so that it does not report a lost connection.
func (p *Process) Cancel() {
	s, hasExecutor := p.session.(*executorSession)
	if !hasExecutor {
		return
	}
	defer time.AfterFunc(cancelTimeout, s.Close).Stop()
	if s.conn.Send(execstream.Cancel, nil) == nil {
		<-s.conn.Done()
	}
}
