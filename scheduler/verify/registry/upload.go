package registry

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// Upload streams the output of write into a new blob, and returns its digest and size. The blob exists only if write
// returns nil; otherwise, Upload returns write's error. write must return when its context ends.
func (r *Repository) Upload(
	ctx context.Context, write func(context.Context, io.Writer) error,
) (blob v1.Descriptor, err error) {
	u := &upload{to: r, location: r.url("blobs/uploads/")}
	if err := u.advance(ctx, http.MethodPost, nil); err != nil {
		return blob, err
	}
	if blob, err = u.stream(ctx, write); err == nil {
		err = u.commit(ctx, blob.Digest)
	}
	if err != nil {
		u.abort(ctx)
	}
	return blob, err
}

// CheckPush returns nil if the login may start an upload. It stores nothing.
func (r *Repository) CheckPush(ctx context.Context) error {
	u := &upload{to: r, location: r.url("blobs/uploads/")}
	if err := u.advance(ctx, http.MethodPost, nil); err != nil {
		return err
	}
	u.abort(ctx)
	return nil
}

// upload is an upload session of the distribution API.
type upload struct {
	to       *Repository
	location *url.URL // of the next request
}

func (u *upload) advance(ctx context.Context, method string, body io.Reader) error {
	resp, err := u.to.send(ctx, method, u.location, body)
	if err != nil {
		return err
	}
	next, err := resp.Location()
	if err != nil {
		return u.to.requestError(err)
	}
	u.location = next
	return nil
}

// stream sends the blob in one request. It returns the error of the side that failed first.
func (u *upload) stream(ctx context.Context, write func(context.Context, io.Writer) error) (v1.Descriptor, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	body, pipe := io.Pipe()
	sum, size, complete := sha256.New(), new(byteCount), new(atomic.Bool)
	var writer sync.WaitGroup
	writer.Go(func() {
		err := write(ctx, io.MultiWriter(pipe, sum, size))
		complete.Store(err == nil)
		if err != nil {
			fail(err)
		}
		pipe.CloseWithError(err)
	})
	// If the transport closed the pipe, write's error could get ahead of the registry's.
	if err := u.advance(ctx, http.MethodPatch, io.NopCloser(body)); err != nil {
		fail(err)
	} else if !complete.Load() {
		fail(u.to.requestError(errors.New("it responded before the end of an upload")))
	}
	body.Close()
	writer.Wait()
	digest := v1.Hash{Algorithm: "sha256", Hex: hex.EncodeToString(sum.Sum(nil))}
	return v1.Descriptor{Digest: digest, Size: int64(*size)}, context.Cause(ctx)
}

func (u *upload) commit(ctx context.Context, digest v1.Hash) error {
	final, query := *u.location, u.location.Query()
	query.Set("digest", digest.String())
	final.RawQuery = query.Encode()
	_, err := u.to.send(ctx, http.MethodPut, &final, http.NoBody)
	return err
}

func (u *upload) abort(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	_, _ = u.to.send(ctx, http.MethodDelete, u.location, nil) // registries also purge abandoned uploads
}

type byteCount int64

func (c *byteCount) Write(p []byte) (int, error) {
	*c += byteCount(len(p))
	return len(p), nil
}
