// Package leader sends a task's requests to a scheduler, usually the leader, and classifies their errors.
package leader

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/redirect"
)

// Resolver returns the URL of the leading scheduler. refresh means that the previous URL does not respond, and
// leadership may have changed.
type Resolver func(ctx context.Context, refresh bool) (url string, err error)

// Rejection is an error response that a retry would not change.
type Rejection struct{ Message string }

func (r *Rejection) Error() string { return r.Message }

// NotReadyError means that the leader cannot serve the request yet, and no other scheduler could either.
type NotReadyError struct{ Message string }

func (r *NotReadyError) Error() string { return r.Message }

// problemUnavailable is the problem type for which another scheduler may succeed.
const problemUnavailable = "urn:perigee:unavailable"

// requestTimeout bounds one request.
const requestTimeout = 15 * time.Second

// NewClient returns a client for schedulers, which follows changes of trust. Like agents that download the executor, it
// uses no proxy.
func NewClient(trust *Trust) *http.Client {
	t := &http.Transport{DialContext: (&net.Dialer{Timeout: dialTimeout}).DialContext, DialTLSContext: trust.dialTLS}
	return &http.Client{CheckRedirect: redirect.Never, Transport: t}
}

// Post sends request as JSON to the scheduler at url and decodes the response. All errors except a Rejection are
// retryable.
func Post(ctx context.Context, client *http.Client, url, path string, request, response any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	body, err := Open(ctx, client, url, path, request)
	if err != nil {
		return err
	}
	defer body.Close()
	if err := json.NewDecoder(body).Decode(response); err != nil {
		return fmt.Errorf("read the response of the scheduler at %s: %w", url, err)
	}
	return nil
}

// Open is like Post, but returns the body of the response, which lasts until ctx ends. The caller must close it.
func Open(ctx context.Context, client *http.Client, url, path string, request any) (io.ReadCloser, error) {
	if url == "" {
		return nil, errors.New("the agent does not know the address of a scheduler")
	}
	body, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(url, "/")+path,
		bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := client.Do(req)
	if err != nil {
		return nil, fmt.Errorf("the scheduler at %s cannot be reached: %w", url, StripURL(err))
	}
	if resp.StatusCode != http.StatusOK {
		defer resp.Body.Close()
		return nil, responseError(url, resp)
	}
	return resp.Body, nil
}

// responseError converts an error response to a NotReadyError, a Rejection, or a plain retryable error.
func responseError(url string, resp *http.Response) error {
	var problem api.Problem
	_ = json.NewDecoder(io.LimitReader(resp.Body, 64<<10)).Decode(&problem) // only for the message
	message := cmp.Or(problem.Detail, "the scheduler at "+url+" responded with "+resp.Status)
	// 404 or 405 means that another server now has the scheduler's address.
	if resp.StatusCode == http.StatusServiceUnavailable && problem.Type != "" && problem.Type != problemUnavailable {
		return &NotReadyError{message}
	}
	if IsRetryableStatus(resp.StatusCode) || resp.StatusCode == http.StatusNotFound ||
		resp.StatusCode == http.StatusMethodNotAllowed {
		return errors.New(message)
	}
	return &Rejection{message}
}

// IsRetryableStatus reports whether a request that failed with this HTTP status may succeed later.
func IsRetryableStatus(status int) bool {
	return status >= 500 || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout
}

// StripURL returns a network error without the URL, which may be signed.
func StripURL(err error) error {
	if urlErr, ok := errors.AsType[*url.Error](err); ok {
		return urlErr.Err
	}
	return err
}
