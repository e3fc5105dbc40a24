package execserver

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/execstream"
)

// ErrConnectionLost means that a command was killed although its client had not left.
var ErrConnectionLost = errors.New("the connection to the scheduler was lost, which killed the command")

// serve runs the command that the scheduler sends.
func serve(conn *execstream.Conn, t *target) error {
	kind, payload, err := conn.Receive()
	if err != nil {
		return fmt.Errorf("receive the command: %w", err)
	}
	var request execstream.Command
	if kind != execstream.Start || json.Unmarshal(payload, &request) != nil {
		return errors.New("the scheduler's first message is not a command")
	}
	c, err := t.start(request, conn.Done())
	switch {
	case errors.Is(err, errTaskEnded):
		return conn.Send(execstream.TaskEnded, nil)
	case err != nil:
		return errors.Join(err, conn.Send(execstream.Refused, []byte(err.Error())))
	}
	s := &session{conn: conn, command: c, input: make(chan []byte, execstream.Window)}
	s.relay()
	if c.wasHungUp && !s.isCancelled {
		return ErrConnectionLost
	}
	return nil
}

// session connects a command to a scheduler. Errors of Send are ignored, because receive notices a lost connection.
type session struct {
	conn *execstream.Conn
	*command
	input       chan []byte
	isCancelled bool
}

// relay returns when the command has ended and the scheduler has closed the connection. Closing it here, with input
// still arriving, would reset it and discard the last output.
func (s *session) relay() {
	var inputs, outputs sync.WaitGroup
	defer inputs.Wait()
	defer s.own.close()
	inputs.Go(s.receive)
	inputs.Go(s.writeInput)
	outputs.Go(func() { copyOutput(s.own.out, s.sender(execstream.Stdout)) })
	if !s.terminal {
		outputs.Go(func() { copyOutput(s.own.err, s.sender(execstream.Stderr)) })
	}
	<-s.done
	s.endOutput()
	outputs.Wait()
	if s.taskEnded {
		_ = s.conn.Send(execstream.TaskEnded, nil)
		return
	}
	_ = s.conn.Send(execstream.Exit, []byte{byte(s.status)})
}

func (s *session) sender(kind execstream.Kind) func([]byte) error {
	return func(data []byte) error { return s.conn.Send(kind, data) }
}

// receive handles the scheduler's messages until the connection ends.
func (s *session) receive() {
	defer close(s.input)
	defer s.conn.Close()
	for {
		kind, payload, err := s.conn.Receive()
		if err != nil {
			return
		}
		switch kind {
		case execstream.Stdin:
			s.input <- payload // has room for the whole window
		case execstream.Resize:
			var size api.TerminalSize
			if json.Unmarshal(payload, &size) == nil {
				s.resize(size)
			}
		case execstream.Cancel:
			s.isCancelled = true
			return
		default: // from a newer scheduler
		}
	}
}

func (s *session) writeInput() {
	for data := range s.input {
		if len(data) > 0 {
			_, _ = s.own.in.Write(data) // a command need not read its input
		} else if !s.terminal {
			s.own.in.Close()
		}
		_ = s.conn.Send(execstream.Ack, nil)
	}
}
