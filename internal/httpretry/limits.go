package httpretry

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync/atomic"
	"time"
)

var errNoResponse = errors.New("no response")

// Limits bound the silence of a server.
type Limits struct {
	Header time.Duration // until the header of the response
	Body   time.Duration // for each read of its body; 0 means no limit
	// IsUrgent makes Read give up its first attempts early, for a response whose header comes at once.
	IsUrgent bool
}

// pingTimeout is how long a connection may be silent before a ping, and after it.
const pingTimeout = 10 * time.Second

// NewTransport returns a transport for the API. Over HTTP/2, it notices a frozen server during a long poll or a stream.
func NewTransport() *http.Transport {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.MaxIdleConnsPerHost = 16
	t.HTTP2 = &http.HTTP2Config{SendPingTimeout: pingTimeout, PingTimeout: pingTimeout}
	return t
}

// Once sends a request without retries. The limit for the header starts when the transport looks for a connection, so
// it does not apply to requests within a process.
func Once(c *http.Client, r *http.Request, limits Limits) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	e := &exchange{caller: r.Context(), cancel: cancel}
	timer := e.abortAfter(limits.Header)
	timer.Stop()
	defer timer.Stop()
	resp, err := c.Do(r.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { timer.Reset(limits.Header) },
		GotConn: func(got httptrace.GotConnInfo) { e.conn.Store(&got.Conn) },
	})))
	if err != nil {
		cancel(nil)
		var failed *url.Error
		if cause := context.Cause(ctx); errors.Is(cause, errNoResponse) && errors.As(err, &failed) {
			failed.Err = cause
		}
		return nil, err
	}
	resp.Body = &limitedBody{resp.Body, e, limits.Body}
	return resp, nil
}

// exchange is a request in progress.
type exchange struct {
	caller context.Context
	cancel context.CancelCauseFunc
	conn   atomic.Pointer[net.Conn]
}

// abortAfter also closes the connection, on which HTTP/2 would send the next request to the same frozen server.
func (e *exchange) abortAfter(limit time.Duration) *time.Timer {
	return time.AfterFunc(limit, func() {
		e.cancel(fmt.Errorf("%w within %s", errNoResponse, limit))
		if conn := e.conn.Load(); conn != nil {
			(*conn).Close()
		}
	})
}

// LimitSilence changes Limits.Body for a response from Once or Read. No read of its body may be in progress.
func LimitSilence(resp *http.Response, limit time.Duration) {
	if body, ok := resp.Body.(*limitedBody); ok {
		body.limit = limit
	}
}

type limitedBody struct {
	body     io.ReadCloser
	exchange *exchange
	limit    time.Duration
}

func (b *limitedBody) Read(p []byte) (int, error) {
	if b.limit > 0 {
		defer b.exchange.abortAfter(b.limit).Stop()
	}
	n, err := b.body.Read(p)
	isLost := err != nil && err != io.EOF && b.exchange.caller.Err() == nil
	if isLost && !errors.Is(err, io.ErrUnexpectedEOF) { // HTTP/2 has errors of its own for that
		err = fmt.Errorf("%w: %w", io.ErrUnexpectedEOF, err)
	}
	return n, err
}

func (b *limitedBody) Close() error {
	defer b.exchange.cancel(nil)
	return b.body.Close()
}
