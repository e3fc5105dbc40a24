package httpapi

import (
	"io"
	"net/http"
	"sync/atomic"
	"time"
)

// bodyTimeout is how long the body of a request may take to arrive.
const bodyTimeout = 30 * time.Second

// trackedBody is a request body that records whether reading has started and finished.
type trackedBody struct {
	io.ReadCloser
	started, done atomic.Bool
}

func (b *trackedBody) Read(p []byte) (int, error) {
	b.started.Store(true)
	n, err := b.ReadCloser.Read(p)
	if err != nil {
		b.done.Store(true)
	}
	return n, err
}

// trackBody wraps a request's body in a trackedBody. It returns nil if the request has no body.
func trackBody(r *http.Request) *trackedBody {
	if r.Body == nil || r.Body == http.NoBody {
		return nil
	}
	b := &trackedBody{ReadCloser: r.Body}
	r.Body = b
	return b
}

// drain discards the rest of a body before a request is rejected. Most clients read no response while they send.
// Closing the connection early would reset it, and the client would never see the error. A client that waits for
// permission to send its body (Expect: 100-continue) gets the response immediately.
func (b *trackedBody) drain(w http.ResponseWriter, r *http.Request) {
	if b == nil || b.done.Load() || !b.started.Load() && r.Header.Get("Expect") != "" {
		return
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(bodyTimeout))
	_, _ = io.Copy(io.Discard, b) // clients that do not send it in time are disconnected
	_ = control.SetReadDeadline(time.Time{})
}
