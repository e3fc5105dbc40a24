package upload

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/leader"
	"github.com/perigee-sched/perigee/internal/s3err"
)

// idleTimeout cancels a request that makes no progress.
const idleTimeout = 30 * time.Second

var errTruncated = errors.New("it was truncated during the upload")

// networkError is the failure of a request that got no response.
type networkError struct{ error }

// put uploads a file in one request, and sets its checksum. It also returns for how long data was flowing.
func (s *sender) put(ctx context.Context, f *file, src source, grant api.UploadGrant) (time.Duration, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	hash := sha256.New()
	body := &progressReader{
		Reader:    io.TeeReader(io.NewSectionReader(src, 0, f.Size), hash),
		remaining: f.Size,
		start:     time.Now(),
		window:    s.retryPolicy().window,
	}
	body.idle = time.AfterFunc(body.idleLimit(), func() {
		cancel(errors.New("the upload stalled for " + body.idleLimit().Round(time.Second).String()))
	})
	defer body.idle.Stop()
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, grant.URL, body)
	if err != nil {
		return 0, errors.New("the scheduler's grant has no valid URL")
	}
	req.ContentLength = f.Size
	if f.Size == 0 {
		req.Body = http.NoBody
	}
	for name, value := range grant.Headers {
		req.Header.Set(name, value)
	}
	if f.Size > 64<<10 {
		req.Header.Set("Expect", "100-continue") // lets the store reject the request before the body is sent
	}
	resp, err := s.store.Do(req)
	active := time.Duration(body.active.Load())
	switch {
	case err != nil && body.truncated.Load():
		return active, errTruncated
	case err != nil && ctx.Err() != nil:
		return active, networkError{context.Cause(ctx)}
	case errors.Is(err, io.EOF):
		return active, networkError{errors.New("the store closed the connection")}
	case err != nil:
		return active, networkError{leader.StripURL(err)}
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return active, s3err.Parse(resp)
	}
	if f.Size > 0 && !body.complete.Load() {
		return active, networkError{errors.New("the store reported success before it had received the file")}
	}
	_, _ = io.CopyN(io.Discard, resp.Body, 4<<10) // so that the connection is reused
	f.SHA256 = hex.EncodeToString(hash.Sum(nil))
	return active, nil
}

// progressReader is a request body that resets the idle timer on every read.
type progressReader struct {
	io.Reader
	remaining int64
	start     time.Time
	window    time.Duration // of the retryPolicy
	idle      *time.Timer
	active    atomic.Int64 // nanoseconds from start to the last read
	truncated atomic.Bool
	complete  atomic.Bool
}

// idleLimit grows while data flows, since a store takes longer to confirm a large file.
func (r *progressReader) idleLimit() time.Duration {
	return min(r.window+time.Duration(r.active.Load()), idleTimeout)
}

func (r *progressReader) Read(p []byte) (int, error) {
	r.active.Store(int64(time.Since(r.start)))
	r.idle.Reset(r.idleLimit())
	n, err := r.Reader.Read(p)
	r.remaining -= int64(n)
	if err != nil && r.remaining > 0 {
		r.truncated.Store(true)
	}
	r.complete.Store(r.remaining == 0)
	return n, err
}
