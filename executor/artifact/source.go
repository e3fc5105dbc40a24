package artifact

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/redirect"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/internal/s3uri"
	"github.com/perigee-sched/perigee/internal/storelogin"
)

// ChecksumError reports that an artifact does not have the checksum in the job.
type ChecksumError struct {
	Expected, Actual string // SHA-256 in hexadecimal
	Size             int64
}

func (e *ChecksumError) Error() string {
	return fmt.Sprintf("wrong checksum, so it does not run: expected SHA-256 %s, got %s (%s)",
		e.Expected, e.Actual, formatSize(e.Size))
}

// source is the source of an artifact.
type source struct {
	uri   *url.URL
	owner process.User  // must have read permission for file:// sources
	idle  time.Duration // timeout of a download without progress
	want  string        // SHA-256 in hexadecimal; "" accepts any
	login string        // for the host of uri, see Fetcher
	dirs  []string      // see Fetcher

	sign func(context.Context) (url string, err error) // for s3://

	wasOpened bool
}

// maxAttempts is how often a download is tried if the server is unreachable or fails. minRetryDelay is the first delay;
// it doubles after each attempt.
const (
	maxAttempts   = 3
	minRetryDelay = 500 * time.Millisecond
)

// transientError marks an error as retryable.
type transientError struct{ error }

func (t transientError) Unwrap() error { return t.error }

// copyTo writes the artifact to file.
func (s *source) copyTo(ctx context.Context, file *os.File) error {
	return s.read(ctx, func(body io.Reader) error {
		if err := rewind(file); err != nil {
			return fmt.Errorf("write: %w", err)
		}
		_, err := io.Copy(file, body)
		return err
	})
}

// read calls consume with the artifact's content, and again for each retry. It succeeds only if the checksum is right.
func (s *source) read(ctx context.Context, consume func(io.Reader) error) error {
	s.wasOpened = true
	for attempt := 1; ; attempt++ {
		err := s.readOnce(ctx, consume)
		if !errors.As(err, new(transientError)) || ctx.Err() != nil {
			return err
		}
		if attempt == maxAttempts {
			return fmt.Errorf("%w (tried %d times)", err, maxAttempts)
		}
		if retry.Sleep(ctx, retry.Backoff{Min: minRetryDelay, Max: time.Minute}.Delay(attempt)) != nil {
			return context.Cause(ctx)
		}
	}
}

func (s *source) readOnce(ctx context.Context, consume func(io.Reader) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	body, err := s.open(ctx, cancel)
	if err != nil {
		return err
	}
	defer body.Close()
	verified := newReadAhead(&verifier{ctx: ctx, body: body, hash: sha256.New(), want: s.want})
	defer func() { cancel(nil); verified.close() }()
	if err = consume(verified); isDiskFull(err) {
		return err
	}
	// An archive may end before its file does. And if it is invalid, a wrong checksum is the better explanation.
	_, readErr := io.Copy(io.Discard, verified)
	return cmp.Or(readErr, err)
}

// verifier returns an error instead of io.EOF unless it has read the expected content.
type verifier struct {
	ctx  context.Context
	body io.Reader
	hash hash.Hash
	want string
	size int64
}

func (v *verifier) Read(p []byte) (int, error) {
	n, err := v.body.Read(p)
	v.hash.Write(p[:n])
	v.size += int64(n)
	switch {
	case v.size > MaxSize:
		err = fmt.Errorf("it is larger than %s", formatSize(MaxSize))
	case err == nil:
		err = context.Cause(v.ctx)
	case err == io.EOF && v.want != "":
		if actual := hex.EncodeToString(v.hash.Sum(nil)); actual != v.want {
			err = &ChecksumError{Expected: v.want, Actual: actual, Size: v.size}
		}
	}
	return n, err
}

func (s *source) open(ctx context.Context, cancel context.CancelCauseFunc) (io.ReadCloser, error) {
	switch s.uri.Scheme {
	case "file":
		return s.openFile()
	case "http", "https":
		return s.openHTTP(ctx, cancel)
	case s3uri.Scheme:
		return s.openBucket(ctx, cancel)
	}
	return nil, fmt.Errorf("unsupported scheme %s://: use http, https, s3 or file", s.uri.Scheme)
}

func (s *source) openFile() (io.ReadCloser, error) {
	if s.uri.Host != "" && s.uri.Host != "localhost" {
		return nil, fmt.Errorf("file://%s names a host: write file:///absolute/path", s.uri.Host)
	}
	f, err := s.openAsOwner(s.uri.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		host, _ := os.Hostname() // only for the message
		return nil, fmt.Errorf("no such file on this agent (%s)", host)
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("user %s may not read it", s.owner.Name)
	case err != nil:
		return nil, err
	}
	return f, nil
}

func (s *source) openAsOwner(path string) (*os.File, error) {
	f, err := s.owner.Open(path)
	for _, dir := range s.dirs {
		name, isInside := strings.CutPrefix(path, dir+"/")
		if !isInside || !errors.Is(err, fs.ErrPermission) {
			continue
		}
		if root, rootErr := os.OpenRoot(dir); rootErr == nil {
			f, err = s.owner.OpenIn(root, name)
			root.Close()
		}
	}
	return f, err
}

// transport is for artifacts only and does not keep connections.
var transport = &http.Transport{
	Proxy:             http.ProxyFromEnvironment,
	DialContext:       (&net.Dialer{Timeout: 30 * time.Second}).DialContext,
	DisableKeepAlives: true,
	// The checksum is for the content as stored on the server.
	DisableCompression: true,
}

func (s *source) openHTTP(ctx context.Context, cancel context.CancelCauseFunc) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, api.EscapeQuery(s.uri.String()), nil)
	if err != nil {
		return nil, err
	}
	if s.uri.User == nil {
		storelogin.Set(req, s.login)
	}
	client := &http.Client{Transport: transport, CheckRedirect: redirect.WithoutCredentials}
	resp, err := s.send(client.Do, req, cancel)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		resp.Body.Close()
		err := fmt.Errorf("the server responded with %s", resp.Status)
		if retry.HTTPClass(resp.StatusCode) == retry.Transient {
			err = transientError{err}
		}
		return nil, err
	}
	return resp.Body, nil
}

// send sends a request with do, and cancels it if the response or its body stalls.
func (s *source) send(
	do func(*http.Request) (*http.Response, error), req *http.Request, cancel context.CancelCauseFunc,
) (*http.Response, error) {
	w := &idleTimeoutBody{idle: s.idle, classify: func(err error) error { return s.classifyError(req.Context(), err) }}
	w.timer = time.AfterFunc(s.idle, func() { cancel(w.stallError()) })
	resp, err := do(req)
	if err != nil {
		w.timer.Stop()
		return nil, w.classify(err)
	}
	w.body = resp.Body
	resp.Body = w
	return resp, nil
}

// classifyError returns the cause of a network error, marked as transient unless ctx is done.
func (s *source) classifyError(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil {
		return cause // stalled, timed out or canceled
	}
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		err = wrapped.Err
	}
	return transientError{err}
}

// idleTimeoutBody is a response body that cancels its request if no data arrives for too long.
type idleTimeoutBody struct {
	body     io.ReadCloser
	timer    *time.Timer
	idle     time.Duration
	read     atomic.Int64
	classify func(error) error
}

func (w *idleTimeoutBody) Read(p []byte) (int, error) {
	w.timer.Reset(w.idle)
	n, err := w.body.Read(p)
	w.timer.Stop() // writing to disk may be slow
	w.read.Add(int64(n))
	if err != nil && err != io.EOF {
		err = w.classify(err)
	}
	return n, err
}

func (w *idleTimeoutBody) Close() error {
	w.timer.Stop()
	return w.body.Close()
}

func (w *idleTimeoutBody) stallError() error {
	return fmt.Errorf("the server stalled: it sent nothing for %s, after %s", w.idle, formatSize(w.read.Load()))
}

// formatSize formats a number of bytes for display.
func formatSize(n int64) string {
	const unit = 1 << 10
	if n < unit {
		return fmt.Sprintf("%d bytes", n)
	}
	value, prefix := float64(n)/unit, "KiB"
	for _, p := range []string{"MiB", "GiB", "TiB"} {
		if value < unit {
			break
		}
		value, prefix = value/unit, p
	}
	return fmt.Sprintf("%.1f %s", value, prefix)
}
