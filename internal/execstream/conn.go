package execstream

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coder/websocket"

	"github.com/perigee-sched/perigee/internal/retry"
)

// Kind is the first byte of a message. The rest is its payload.
type Kind byte

// Messages of schedulers.
const (
	Start  Kind = 'S' // a Command, as JSON
	Stdin  Kind = '0' // up to MaxChunk bytes; none means EOF
	Resize Kind = 'W' // an api.TerminalSize, as JSON
	Cancel Kind = 'C' // the client has left; without it, the end of the connection is a failure
)

// Messages of executors.
const (
	Stdout    Kind = '1' // also everything from a terminal
	Stderr    Kind = '2'
	Ack       Kind = 'A' // one Stdin message has been consumed
	Exit      Kind = 'X' // one byte: the exit status, or 128+signal
	Refused   Kind = 'R' // why the command was not started
	TaskEnded Kind = 'T' // the command was killed or not started, because the task's main process has ended
)

// heartbeat keeps reverse proxies from closing an idle connection, and shows that the peer is alive.
const heartbeat Kind = 'H'

const (
	// MaxChunk limits the input or output in one message, in bytes.
	MaxChunk = 16 << 10
	// Window limits the Stdin messages without an Ack. So an executor can always read on, and notices a closed
	// connection even if the command does not read its input.
	Window = 4

	maxMessage        = 1 << 20 // the longest command that the API accepts, with every byte escaped
	heartbeatInterval = 15 * time.Second
	idleTimeout       = time.Minute
)

// Command is the payload of Start.
type Command struct {
	Args     []string `json:"args"`
	Terminal bool     `json:"terminal,omitempty"`
	Sidecar  string   `json:"sidecar,omitempty"` // "" for the main process
}

// Conn is one end of a session. All methods except Receive may be called concurrently.
type Conn struct {
	socket     *websocket.Conn
	ctx        context.Context
	cancel     context.CancelFunc
	heartbeats sync.WaitGroup
}

// NewConn takes over a WebSocket. It is closed when ctx ends, and by Close, which the caller must call.
func NewConn(ctx context.Context, socket *websocket.Conn) *Conn {
	socket.SetReadLimit(maxMessage)
	c := &Conn{socket: socket}
	c.ctx, c.cancel = context.WithCancel(ctx)
	c.heartbeats.Go(func() {
		defer socket.CloseNow()
		for retry.Sleep(c.ctx, heartbeatInterval) == nil {
			_ = c.Send(heartbeat, nil) // Receive reports a lost connection
		}
	})
	return c
}

// Send sends a message. It blocks while the peer does not read.
func (c *Conn) Send(kind Kind, payload []byte) error {
	return c.socket.Write(c.ctx, websocket.MessageBinary, append([]byte{byte(kind)}, payload...))
}

// SendJSON sends a message whose payload is JSON.
func (c *Conn) SendJSON(kind Kind, payload any) error {
	text, err := json.Marshal(payload)
	if err != nil {
		return err
	}
	return c.Send(kind, text)
}

// Receive returns the next message. It fails if the peer sends nothing for a minute, not even a heartbeat.
func (c *Conn) Receive() (Kind, []byte, error) {
	for {
		ctx, cancel := context.WithTimeout(c.ctx, idleTimeout)
		_, data, err := c.socket.Read(ctx)
		cancel()
		switch {
		case errors.Is(err, context.DeadlineExceeded):
			return 0, nil, fmt.Errorf("no heartbeat for %s", idleTimeout)
		case err != nil:
			return 0, nil, err
		case len(data) > 0 && Kind(data[0]) != heartbeat:
			return Kind(data[0]), data[1:], nil
		}
	}
}

// Done returns a channel that is closed when this end closes the connection.
func (c *Conn) Done() <-chan struct{} { return c.ctx.Done() }

// Close closes the connection, which interrupts Send and Receive.
func (c *Conn) Close() {
	c.cancel()
	c.heartbeats.Wait()
}
