package upload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/internal/s3err"
)

const (
	// concurrency is the number of parallel uploads of a sender. More would need more memory.
	concurrency = 4
	// retryWindow is how long a request is retried, not counting the time in which data flows. It is short because
	// during an outage every finished task in the cluster holds its resources for this long.
	retryWindow = time.Minute
	// fastRetryWindow replaces it for Upload.FailsFast.
	fastRetryWindow = 5 * time.Second
	// maxRejected consecutive files that the store rejects abort the upload.
	maxRejected = 5
	// maxExhausted consecutive files that run out of retries abort the upload. In an outage, each worker has one.
	maxExhausted = concurrency
)

// retryPolicy says how long an upload bears with a failing store.
type retryPolicy struct {
	window       time.Duration
	backoff      retry.Backoff
	maxExhausted int
}

func (u *Upload) retryPolicy() retryPolicy {
	const minDelay = 500 * time.Millisecond
	if u.FailsFast {
		return retryPolicy{fastRetryWindow, retry.Backoff{Min: minDelay, Max: minDelay}, 1}
	}
	return retryPolicy{retryWindow, retry.Backoff{Min: minDelay, Max: 10 * time.Second}, maxExhausted}
}

type clients struct{ store, schedulers *http.Client }

// sender uploads one list of files with retries. If the store or the schedulers fail as a whole, it aborts: requests
// in flight may finish, but no more are started.
type sender struct {
	*Upload
	clients

	mu                  sync.Mutex
	rejected, exhausted int   // files since the last success
	lastErr             error // last retried error since the last success
	abortErr            error
}

// send uploads files, and sets Error on those that fail.
func (u *Upload) send(ctx context.Context, c clients, files ...*file) (isStoreDown bool) {
	s := &sender{Upload: u, clients: c}
	for batch := range slices.Chunk(files, api.MaxUploadBatch) {
		if err := s.sendBatch(ctx, batch); err != nil {
			for _, f := range batch {
				f.Error = err.Error()
			}
		}
	}
	return isRetryable(s.abortErr)
}

// sendBatch returns an error only if it could not try any file.
func (s *sender) sendBatch(ctx context.Context, files []*file) error {
	if err := s.stopReason(ctx); err != nil {
		return err
	}
	grants, err := s.grantsFor(ctx, files...)
	if err != nil {
		return err
	}
	var next atomic.Int64
	var workers sync.WaitGroup
	for range min(concurrency, len(files)) {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < len(files); i = int(next.Add(1)) - 1 {
				if err := s.sendFile(ctx, files[i], grants[i]); err != nil {
					files[i].Error = err.Error()
				} else {
					files[i].stored = true
				}
			}
		})
	}
	workers.Wait()
	return nil
}

// sendFile uploads one file. Every retry uses a new grant, unless the grants are held.
func (s *sender) sendFile(ctx context.Context, f *file, grant api.UploadGrant) error {
	src, err := f.open()
	if err != nil {
		return errors.New(reason(err))
	}
	defer src.Close()
	policy := s.retryPolicy()
	deadline := time.Now().Add(policy.window)
	for attempt := range policy.backoff.Attempts(ctx) {
		if s.stopReason(ctx) != nil {
			break
		}
		if attempt > 1 {
			grants, err := s.grantsFor(ctx, f)
			if err != nil {
				return err
			}
			grant = grants[0]
		}
		active, err := s.put(ctx, f, src, grant)
		if err != nil && ctx.Err() != nil {
			break
		}
		deadline = deadline.Add(active)
		// The first grant can be minutes old, and the keys that signed it may have been rotated since.
		mayBeStale := attempt == 1 && isDenied(err)
		if !isRetryable(err) && !mayBeStale || !time.Now().Before(deadline) {
			s.recordResult(err)
			return err
		}
		s.setLastError(err)
	}
	return s.stopReason(ctx)
}

func isRetryable(err error) bool {
	resp, ok := errors.AsType[*s3err.Error](err)
	return ok && resp.IsRetryable() || errors.As(err, new(networkError))
}

func isDenied(err error) bool {
	resp, ok := errors.AsType[*s3err.Error](err)
	return ok && resp.Class == retry.Denied
}

// recordResult counts the final result of a file, and aborts after too many consecutive failures.
func (s *sender) recordResult(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch resp, ok := errors.AsType[*s3err.Error](err); {
	case err == nil:
		s.rejected, s.exhausted, s.lastErr = 0, 0, nil
	case isRetryable(err):
		s.exhausted++
	case ok && !resp.PerObject:
		s.rejected++
	}
	if s.rejected >= maxRejected || s.exhausted >= s.retryPolicy().maxExhausted {
		s.abortErr = cmp.Or(s.abortErr, err)
	}
}

func (s *sender) abort(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.abortErr = cmp.Or(s.abortErr, err)
}

func (s *sender) setLastError(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastErr = err
}

// stopReason returns why no more requests may start, or nil if they may.
func (s *sender) stopReason(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.abortErr != nil:
		return s.abortErr
	case ctx.Err() != nil && s.lastErr != nil:
		return fmt.Errorf("%w; last error: %v", context.Cause(ctx), s.lastErr)
	}
	return context.Cause(ctx)
}
