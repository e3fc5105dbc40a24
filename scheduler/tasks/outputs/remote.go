package outputs

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/redirect"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/internal/s3err"
)

// Remote is an S3 bucket, or an HTTP server that accepts PUT. Error responses are returned as *s3err.Error.
type Remote struct {
	// Base is the URL prefix of all objects.
	Base *url.URL
	// S3 presigns requests for Region. Otherwise, requests carry the headers of the credentials.
	S3          bool
	Region      string
	Credentials Provider
	Client      *http.Client
}

const (
	// responseTimeout bounds the wait for the response headers.
	responseTimeout = 20 * time.Second
	// maxAttempts is low because a user is waiting.
	maxAttempts = 3
	// probeObject is read to tell a missing key from a missing permission. All tasks' objects have a slash.
	probeObject = "perigee-probe"
)

var (
	requestBackoff = retry.Backoff{Min: 100 * time.Millisecond, Max: time.Second}
	errTimeout     = fmt.Errorf("no response within %s", responseTimeout)
	// errNoCredentials reaches all users, so it omits the cause.
	errNoCredentials = errors.New("the scheduler cannot get S3 credentials: see its log, or run perigee doctor there")
)

// NewRemote returns a store with its own client.
func NewRemote(base *url.URL, transport http.RoundTripper, credentials Provider) *Remote {
	return &Remote{Base: base, Credentials: credentials, Client: &http.Client{Transport: transport,
		// S3 redirects if the region or endpoint is incorrect, and the signature would not match at the target.
		CheckRedirect: redirect.Never}}
}

// sign returns the URL and headers of a request. A presigned URL expires no later than its credentials.
func (r *Remote) sign(method, object string) (api.UploadGrant, error) {
	u := *r.Base
	u.Path = strings.TrimSuffix(u.Path, "/") + "/" + object
	u.RawPath = s3utils.EncodePath(u.Path)
	c, err := r.Credentials()
	if err != nil {
		return api.UploadGrant{}, errNoCredentials
	}
	if !r.S3 {
		return api.UploadGrant{URL: u.String(), Headers: c.Headers}, nil
	}
	ttl := grantTTL
	if !c.Expires.IsZero() {
		ttl = min(ttl, time.Until(c.Expires))
	}
	signed := signer.PreSignV4(http.Request{Method: method, URL: &u, Host: u.Host, Header: http.Header{}},
		c.Key, c.Secret, c.Token, r.Region, max(1, int64(ttl/time.Second)))
	return api.UploadGrant{URL: signed.URL.String()}, nil
}

// Presign returns the short-lived URL of a request to an S3 bucket.
func (r *Remote) Presign(method, object string) (string, error) {
	signed, err := r.sign(method, object)
	return signed.URL, err
}

// Grant implements Store.
func (r *Remote) Grant(object string) (api.UploadGrant, error) { return r.sign(http.MethodPut, object) }

// Open implements Store.
func (r *Remote) Open(ctx context.Context, object string, offset, length int64) (*Object, error) {
	req := request{method: http.MethodGet, object: object}
	switch { // S3 rejects every range of an empty object, so offset 0 with length 0 must not send one
	case length > 0:
		req.byteRange = fmt.Sprintf("bytes=%d-%d", offset, offset+length-1)
	case offset > 0:
		req.byteRange = fmt.Sprintf("bytes=%d-", offset)
	}
	resp, err := r.do(ctx, req)
	if err != nil {
		return nil, r.readError(ctx, err)
	}
	out := &Object{resp.Body, resp.ContentLength}
	if resp.StatusCode == http.StatusPartialContent {
		_, size, _ := strings.Cut(resp.Header.Get("Content-Range"), "/")
		out.Size, err = strconv.ParseInt(size, 10, 64)
		if err != nil {
			resp.Body.Close()
			return nil, errors.New("the response has no valid Content-Range")
		}
	} else if _, err := io.CopyN(io.Discard, resp.Body, offset); err != nil { // the server may ignore ranges
		resp.Body.Close()
		return nil, err
	}
	return out, nil
}

// readError turns the error of a GET into ErrNotFound if the object is missing.
func (r *Remote) readError(ctx context.Context, err error) error {
	switch resp, ok := errors.AsType[*s3err.Error](err); {
	case ok && resp.Class == retry.Missing:
		return ErrNotFound
	case ok && resp.MayBeMissing:
		return cmp.Or(r.checkReadAccess(ctx), ErrNotFound)
	}
	return err
}

// checkReadAccess proves that the credentials can read an object that exists. The result is not cached, so that a
// revoked permission never looks like a missing object.
func (r *Remote) checkReadAccess(ctx context.Context) error {
	get := request{method: http.MethodGet, object: probeObject}
	if discard(r.do(ctx, get)) == nil {
		return nil
	}
	// This is the first check, or a lifecycle rule has removed the probe.
	if err := r.Put(ctx, probeObject, []byte("Perigee reads this object to check its permissions.\n")); err != nil {
		return fmt.Errorf("check the permissions s3:GetObject and s3:PutObject: %w", err)
	}
	if err := discard(r.do(ctx, get)); err != nil {
		return fmt.Errorf("check the permission s3:GetObject: %w", err)
	}
	return nil
}

// Put implements Store.
func (r *Remote) Put(ctx context.Context, object string, content []byte) error {
	return discard(r.do(ctx, request{method: http.MethodPut, object: object, body: content}))
}

// Remove implements Store.
func (r *Remote) Remove(ctx context.Context, object string) error {
	return discard(r.do(ctx, request{method: http.MethodDelete, object: object}))
}

func discard(resp *http.Response, err error) error {
	if err == nil {
		resp.Body.Close()
	}
	return err
}

type request struct {
	method, object, byteRange string
	body                      []byte
}

// do sends a request with retries. Any status but 2xx becomes an error. The caller must close the response body.
func (r *Remote) do(ctx context.Context, req request) (resp *http.Response, err error) {
	for attempt := range requestBackoff.Attempts(ctx) {
		resp, err = r.doOnce(ctx, req)
		if e, ok := errors.AsType[*s3err.Error](err); !ok || !e.IsRetryable() || attempt == maxAttempts {
			break
		}
	}
	return resp, err
}

func (r *Remote) doOnce(ctx context.Context, req request) (*http.Response, error) {
	signed, err := r.sign(req.method, req.object)
	if err != nil {
		return nil, err
	}
	httpReq, err := http.NewRequest(req.method, signed.URL, bytes.NewReader(req.body))
	if err != nil {
		return nil, withoutURL(err)
	}
	if req.byteRange != "" {
		httpReq.Header.Set("Range", req.byteRange)
	}
	for name, value := range signed.Headers {
		httpReq.Header.Set(name, value)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer time.AfterFunc(responseTimeout, func() { cancel(errTimeout) }).Stop()
	resp, err := r.Client.Do(httpReq.WithContext(ctx))
	if err != nil {
		defer cancel(nil)
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, cmp.Or(context.Cause(ctx), withoutURL(err)))
	}
	resp.Body = &cancelOnClose{resp.Body, cancel}
	if resp.StatusCode/100 != 2 {
		defer resp.Body.Close()
		return nil, s3err.Parse(resp)
	}
	return resp, nil
}

type cancelOnClose struct {
	io.ReadCloser
	cancel context.CancelCauseFunc
}

func (b *cancelOnClose) Close() error {
	defer b.cancel(nil)
	return b.ReadCloser.Close()
}

// withoutURL strips the presigned URL from an error.
func withoutURL(err error) error {
	if urlErr, ok := errors.AsType[*url.Error](err); ok {
		return urlErr.Err
	}
	return err
}
