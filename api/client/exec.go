package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"syscall"
	"time"

	"github.com/coder/websocket"

	"github.com/perigee-sched/perigee/api"
)

// ExecStreams are the standard streams of a command inside of a task.
type ExecStreams struct {
	In       io.Reader // nil: the command has no input
	Out, Err io.Writer // with a terminal, all output goes to Out
	// Sizes has the size of the terminal, and later each new one. Without a terminal, it is nil.
	Sizes <-chan api.TerminalSize
}

// maxExecMessage limits a message of the scheduler, in bytes.
const maxExecMessage = 4 << 20

// Exec runs a command inside of a running task, and returns its exit status, or 128+signal if a signal ended it. When
// ctx ends or the connection is lost, the command is killed. Exec does not wait for a Read of In that is in progress.
func (c *Client) Exec(ctx context.Context, task string, e api.Exec, s ExecStreams) (status int, err error) {
	return c.exec(ctx, "/v1/tasks/"+url.PathEscape(task)+"/exec", e, s)
}

// ExecVolume is like Exec, but starts a task for the command, on a persistent volume that no task uses.
func (c *Client) ExecVolume(ctx context.Context, id string, e api.VolumeExec, s ExecStreams) (status int, err error) {
	return c.exec(ctx, volumePath(id)+"/exec", e, s)
}

func (c *Client) exec(ctx context.Context, path string, command any, s ExecStreams) (int, error) {
	body, err := json.Marshal(command)
	if err != nil {
		return 0, fmt.Errorf("encode the command: %w", err)
	}
	permit, err := writeAs[api.ExecPermit](ctx, c, request{method: http.MethodPost, path: path, body: body},
		WriteOptions{})
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conn, err := c.upgrade(ctx, path)
	if err != nil {
		return 0, err
	}
	defer conn.CloseNow()
	if err := sendExec(ctx, conn, api.ExecInput{Permit: permit.Permit}); err != nil {
		return 0, execLostError(ctx, err)
	}
	return c.relayExec(ctx, conn, s)
}

// upgrade opens a WebSocket.
func (c *Client) upgrade(ctx context.Context, path string) (*websocket.Conn, error) {
	header := http.Header{"User-Agent": {c.userAgent}}
	if err := c.authorize(header); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, responseTimeout) // only for the handshake
	defer cancel()
	conn, resp, err := websocket.Dial(ctx, c.base.String()+path,
		&websocket.DialOptions{HTTPClient: c.http, HTTPHeader: header})
	if err != nil && resp != nil && resp.StatusCode != http.StatusSwitchingProtocols {
		return nil, c.responseError(resp)
	}
	if err != nil {
		return nil, err
	}
	conn.SetReadLimit(maxExecMessage)
	return conn, nil
}

func sendExec(ctx context.Context, conn *websocket.Conn, in api.ExecInput) error {
	text, err := json.Marshal(in)
	if err != nil {
		return err
	}
	return conn.Write(ctx, websocket.MessageText, text)
}

// relayExec forwards input and output until the command has ended.
func (c *Client) relayExec(ctx context.Context, conn *websocket.Conn, s ExecStreams) (int, error) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	for {
		kind, data, err := readExec(ctx, conn)
		if err != nil {
			return 0, execLostError(ctx, err)
		}
		if kind == websocket.MessageBinary {
			if err := s.writeOutput(data); err != nil {
				return 0, err
			}
			continue
		}
		var state api.ExecState
		if err := json.Unmarshal(data, &state); err != nil {
			return 0, fmt.Errorf("read the state of the command: %w", err)
		}
		switch {
		case state.Problem != nil:
			c.rewrite(state.Problem)
			return 0, state.Problem
		case state.Status != nil:
			return *state.Status, nil
		case state.Started:
			s.sendFirstSize(ctx, conn)
			go s.sendInput(ctx, conn, abort)
			go s.sendResizes(ctx, conn)
		}
	}
}

// readExec reads a message. The scheduler sends one every 15 s.
func readExec(ctx context.Context, conn *websocket.Conn) (websocket.MessageType, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, idleTimeout)
	defer cancel()
	return conn.Read(ctx)
}

var errInput = errors.New("read the command's input")

// execLostError returns the error for a connection that ended before the command.
func execLostError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		if cause := context.Cause(ctx); errors.Is(cause, errInput) {
			return cause
		}
		return ctx.Err()
	}
	return fmt.Errorf("the connection to the scheduler was lost, and the command with it: %w", err)
}

func (s ExecStreams) writeOutput(data []byte) error {
	if len(data) == 0 {
		return errors.New("the scheduler sent an empty message")
	}
	dst := s.Out
	if data[0] == api.ExecStderr {
		dst = s.Err
	}
	_, err := dst.Write(data[1:])
	return err
}

// sendInput forwards standard input until it ends or the connection is lost. After an error, it aborts the command,
// which must not take a part of its input for all of it.
func (s ExecStreams) sendInput(ctx context.Context, conn *websocket.Conn, abort func(error)) {
	buffer := make([]byte, 32<<10)
	for s.In != nil {
		n, err := s.In.Read(buffer)
		if n > 0 && conn.Write(ctx, websocket.MessageBinary, buffer[:n]) != nil {
			return
		}
		// nohup makes the input unreadable on purpose.
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrClosedPipe) || errors.Is(err, syscall.EBADF) {
			break
		} else if err != nil {
			abort(fmt.Errorf("%w: %w", errInput, err))
			return
		}
	}
	_ = sendExec(ctx, conn, api.ExecInput{End: true}) // the reader reports a lost connection
}

// sendFirstSize sends the terminal's size ahead of all input, so that commands that were typed ahead see it.
func (s ExecStreams) sendFirstSize(ctx context.Context, conn *websocket.Conn) {
	if s.Sizes == nil {
		return
	}
	select {
	case size := <-s.Sizes:
		_ = sendExec(ctx, conn, api.ExecInput{Size: &size}) // the reader reports a lost connection
	case <-time.After(time.Second): // the caller sends only changes
	case <-ctx.Done():
	}
}

func (s ExecStreams) sendResizes(ctx context.Context, conn *websocket.Conn) {
	for {
		select {
		case size := <-s.Sizes:
			if sendExec(ctx, conn, api.ExecInput{Size: &size}) != nil {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}
