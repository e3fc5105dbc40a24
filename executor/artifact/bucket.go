package artifact

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/perigee-sched/perigee/executor/leader"
	"github.com/perigee-sched/perigee/internal/s3err"
)

// openBucket downloads an s3:// artifact with a newly signed URL, which no error may quote.
func (s *source) openBucket(ctx context.Context, cancel context.CancelCauseFunc) (io.ReadCloser, error) {
	signed, err := s.sign(ctx)
	if errors.As(err, new(*leader.NotReadyError)) {
		return nil, transientError{err}
	} else if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, signed, nil)
	if err != nil {
		return nil, errors.New("the scheduler has signed an invalid URL")
	}
	resp, err := s.send(transport.RoundTrip, req, cancel) // the signature is not valid after a redirect
	if err != nil {
		return nil, err
	}
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	defer resp.Body.Close()
	return nil, bucketError(s3err.Parse(resp))
}

func bucketError(e *s3err.Error) error {
	switch {
	case e.IsRetryable():
		return transientError{e}
	case e.MayBeMissing:
		return fmt.Errorf("%w: the object is missing, or the schedulers lack s3:GetObject for it", e)
	case e.Advice != "" && e.Status != http.StatusNotFound: // the advice for a missing bucket is about outputs
		return fmt.Errorf("%w: an operator should %s", e, e.Advice)
	}
	return e
}
