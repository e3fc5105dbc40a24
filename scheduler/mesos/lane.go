package mesos

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// maxInFlight limits a lane's calls that await a response. Requests are pipelined: libprocess handles a
	// connection's requests in order, and responds in that order (3rdparty/libprocess/src/http_proxy.hpp), as net/http
	// does.
	maxInFlight = 128
	// flushSize is how many bytes of requests are collected before they are written.
	flushSize = 64 << 10
	// maxResponse limits how much of a response body is read.
	maxResponse = 64 << 10
)

var errIdleClosed = errors.New("closed by the master while idle")

// lane sends calls over one connection, in order. It connects when there is something to send, and
// reconnects if the master closes an idle connection.
type lane struct {
	session *session
	wake    chan struct{} // signals that calls wait; capacity 1
	waiting []*call       // guarded by the queue
	taken   []*call       // by the writer, to be written next

	mu        sync.Mutex
	sent      []*call       // in flight, in order
	slotFreed chan struct{} // signals a response; capacity 1
}

func newLane(s *session) *lane {
	return &lane{session: s, wake: make(chan struct{}, 1), slotFreed: make(chan struct{}, 1)}
}

// enqueue adds calls to the lane. The caller must hold the queue's lock.
func (l *lane) enqueue(calls ...*call) {
	l.waiting = append(l.waiting, calls...)
	signal(l.wake)
}

// run sends calls until ctx or the subscription ends, and returns the reason.
func (l *lane) run(ctx context.Context) error {
	for {
		select {
		case <-l.wake:
			signal(l.wake) // for the writer
		case <-ctx.Done():
			return ctx.Err()
		}
		conn, err := l.session.driver.dial(ctx, l.session.master)
		if err != nil {
			return disconnectf("connect to the master %s: %v", l.session.master, err)
		}
		if err := l.serve(ctx, conn); err != errIdleClosed {
			return err
		}
		if len(l.taken) > 0 {
			signal(l.wake)
		}
	}
}

func (l *lane) serve(ctx context.Context, conn net.Conn) error {
	g, ctx := errgroup.WithContext(ctx)
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	defer conn.Close()
	g.Go(func() error { return l.write(ctx, conn) })
	g.Go(func() error { return l.read(conn) })
	err := g.Wait()
	if err == errIdleClosed && l.peek() != nil {
		return disconnectf("the master closed a connection with calls on it")
	}
	return err
}

// write writes the waiting calls in batches.
func (l *lane) write(ctx context.Context, conn net.Conn) error {
	var requests []byte
	flush := func() error {
		if len(requests) == 0 {
			return nil
		}
		if !l.session.driver.o.IsLeader() {
			return errDeposed
		}
		if err := conn.SetWriteDeadline(time.Now().Add(l.session.driver.o.StallTimeout)); err != nil {
			return disconnectf("write to the master: %v", err)
		}
		if _, err := conn.Write(requests); err != nil {
			return disconnectf("write to the master: %v", err)
		}
		requests = requests[:0]
		return nil
	}
	wait := func(ch <-chan struct{}) error {
		if err := flush(); err != nil {
			return err
		}
		select {
		case <-ch:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	for {
		if len(l.taken) == 0 {
			l.taken = l.session.driver.queue.take(l)
			if len(l.taken) == 0 {
				if err := wait(l.wake); err != nil {
					return err
				}
				continue
			}
		}
		for l.isFull() {
			if err := wait(l.slotFreed); err != nil {
				return err
			}
		}
		c := l.taken[0]
		l.taken = l.taken[1:]
		if more := l.session.appendRequest(requests, c); len(more) > len(requests) {
			requests = more
			l.push(conn, c)
		}
		if len(requests) >= flushSize {
			if err := flush(); err != nil {
				return err
			}
		}
	}
}

// read reads responses. It fails if calls are in flight and none arrives for StallTimeout.
func (l *lane) read(conn net.Conn) error {
	r := responseReader{Reader: bufio.NewReaderSize(conn, 16<<10)}
	for {
		if _, err := r.Peek(1); err != nil {
			var timeout net.Error
			switch {
			case errors.As(err, &timeout) && timeout.Timeout():
				return disconnectf("the master did not respond to a call within %v", l.session.driver.o.StallTimeout)
			case l.peek() == nil:
				return errIdleClosed
			}
			return disconnectf("read from the master: %v", err)
		}
		status, text, err := r.next()
		if err != nil {
			return disconnectf("read from the master: %v", err)
		}
		c := l.pop(conn)
		if c == nil {
			return disconnectf("the master sent an unsolicited response (%d)", status)
		}
		if err := l.session.handleResponse(c, status, text); err != nil {
			return err
		}
	}
}

// push records that a call was sent, and sets the deadline for its response.
func (l *lane) push(conn net.Conn, c *call) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sent = append(l.sent, c)
	if len(l.sent) == 1 {
		conn.SetReadDeadline(time.Now().Add(l.session.driver.o.StallTimeout)) // if it fails, so does reading
	}
}

// pop removes and returns the oldest in-flight call, or nil if there is none.
func (l *lane) pop(conn net.Conn) *call {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.sent) == 0 {
		return nil
	}
	c := l.sent[0]
	l.sent[0], l.sent = nil, l.sent[1:]
	var deadline time.Time
	if len(l.sent) > 0 {
		deadline = time.Now().Add(l.session.driver.o.StallTimeout)
	}
	conn.SetReadDeadline(deadline)
	signal(l.slotFreed)
	return c
}

func (l *lane) isFull() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.sent) >= maxInFlight
}

// peek returns the oldest in-flight call, or nil if there is none.
func (l *lane) peek() *call {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.sent) == 0 {
		return nil
	}
	return l.sent[0]
}

var post = &http.Request{Method: http.MethodPost}

// responseReader reads the responses to calls. Nearly all are a 202 without a body, and differ only in their date, so
// it parses one of these only if it differs from the one before.
type responseReader struct {
	*bufio.Reader
	accepted []byte // the last such response, or empty
}

// next reads a response: its status and, unless 202, its text.
func (r *responseReader) next() (status int, text string, err error) {
	buffered, _ := r.Peek(r.Buffered())
	if len(r.accepted) > 0 && bytes.HasPrefix(buffered, r.accepted) {
		_, err := r.Discard(len(r.accepted))
		return http.StatusAccepted, "", err
	}
	const headEnd = "\r\n\r\n"
	var head []byte
	if i := bytes.Index(buffered, []byte(headEnd)); i >= 0 {
		head = append(r.accepted[:0], buffered[:i+len(headEnd)]...)
	}
	r.accepted = nil
	resp, err := http.ReadResponse(r.Reader, post)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	if resp.ContentLength == 0 {
		if resp.StatusCode == http.StatusAccepted && len(head) == len(buffered)-r.Buffered() {
			r.accepted = head
		}
		return resp.StatusCode, "", nil
	}
	b, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	if err == nil {
		_, err = io.Copy(io.Discard, resp.Body)
	}
	return resp.StatusCode, strings.TrimSpace(string(b)), err
}
