package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/httpretry"
	"github.com/perigee-sched/perigee/internal/retry"
)

const (
	// idleTimeout is how long a connection may be silent, unless its header promises more than a heartbeat every 15 s.
	idleTimeout = 45 * time.Second
	// maxEvent limits one line of the stream, in bytes. The longest has the endpoints of all services of a cluster.
	maxEvent = 256 << 20
)

// message is one server-sent event. A message without data only reports the position in the stream.
type message struct{ id, data string }

// stream is one connection for server-sent events.
type stream struct {
	resp  *http.Response
	lines *bufio.Reader
	stop  context.CancelFunc
}

// openStream connects. The connection outlives ctx, which belongs to a single call.
func (c *Client) openStream(ctx context.Context, r request) (*stream, error) {
	if r.header == nil {
		r.header = http.Header{}
	}
	r.method = http.MethodGet
	r.header.Set("Accept", "text/event-stream")
	runCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
	detach := context.AfterFunc(ctx, stop)
	resp, err := c.send(runCtx, r)
	if err == nil && !detach() {
		resp.Body.Close()
		err = ctx.Err()
	}
	if err != nil {
		stop()
		return nil, err
	}
	httpretry.LimitSilence(resp, idleTimeout)
	return &stream{resp: resp, lines: bufio.NewReader(resp.Body), stop: stop}, nil
}

func (s *stream) close() {
	s.stop()
	s.resp.Body.Close()
}

// next reads one message.
func (s *stream) next(ctx context.Context) (m message, err error) {
	defer context.AfterFunc(ctx, s.stop)()
	for {
		line, err := readLine(s.lines)
		if err != nil {
			return message{}, err
		}
		name, value, _ := strings.Cut(line, ":")
		value = strings.TrimPrefix(value, " ")
		switch {
		case line == "" && m != message{}:
			s.expectHeartbeats()
			return m, nil
		case name == "id":
			m.id = value
		case name == "data":
			m.data += value
		}
	}
}

// expectHeartbeats applies the limit that the scheduler has promised. That begins after the first message, which is the
// most expensive: if it made the client give up, so would the first message of the next connection.
func (s *stream) expectHeartbeats() {
	if limit, ok := httpretry.MaxSilence(s.resp.Header); ok {
		httpretry.LimitSilence(s.resp, min(limit, idleTimeout))
	}
}

func readLine(r *bufio.Reader) (string, error) {
	var line []byte
	for {
		chunk, err := r.ReadSlice('\n')
		line = append(line, chunk...)
		if err == nil {
			return strings.TrimRight(string(line), "\r\n"), nil
		}
		if !errors.Is(err, bufio.ErrBufferFull) || len(line) > maxEvent {
			return "", err
		}
	}
}

var reconnectBackoff = retry.Backoff{Min: 100 * time.Millisecond, Max: 5 * time.Second}

// isPermanent reports whether an error is permanent, so that reconnecting is pointless.
func isPermanent(err error) bool {
	var p *api.Problem
	return errors.As(err, &p) && p.Status < 500 && p.Status != http.StatusTooManyRequests || isTLSMisconfigured(err)
}

// watch calls handle for each message of a stream of states until it returns false. It reconnects whenever the
// connection is lost.
func (c *Client) watch(ctx context.Context, path string, handle func(data string) (more bool, err error)) error {
	for failures := 1; ; failures++ {
		s, err := c.openStream(ctx, request{path: path})
		for err == nil {
			var m message
			if m, err = s.next(ctx); err != nil || m.data == "" {
				continue
			}
			if more, err := handle(m.data); !more || err != nil {
				s.close()
				return err
			}
			failures = 1
		}
		if s != nil {
			s.close()
		}
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case isPermanent(err):
			return err
		}
		if s == nil {
			c.onLost(err)
		}
		if retry.Sleep(ctx, reconnectBackoff.Delay(failures)) != nil {
			return ctx.Err()
		}
	}
}

// follow yields the states from a stream below a job's path, until last returns true for one of them. It
// yields an error last.
func follow[T any](ctx context.Context, c *Client, job, rest string, last func(*T) bool) iter.Seq2[*T, error] {
	return func(yield func(*T, error) bool) {
		path, err := jobPath(job)
		if err == nil {
			err = c.watch(ctx, path+rest, func(data string) (bool, error) {
				state := new(T)
				if err := json.Unmarshal([]byte(data), state); err != nil {
					return false, fmt.Errorf("decode a message from %s%s: %w", path, rest, err)
				}
				c.rewrite(state)
				return yield(state, nil) && !last(state), nil
			})
		}
		if err != nil {
			yield(nil, err)
		}
	}
}
