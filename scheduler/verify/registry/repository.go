package registry

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	remote "github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/internal/retry"
)

// Access is the scope of the tokens for a Repository.
type Access string

// The kinds of access.
const (
	Pull = Access(remote.PullScope)
	Push = Access(remote.PushScope)
)

// Repository transfers the manifests and blobs of one repository. It verifies no digests. Its methods are safe for
// concurrent use, and their errors are of type *RequestError.
type Repository struct {
	client *Client
	sessionKey
}

// sessionKey identifies an authenticated HTTP client.
type sessionKey struct {
	name   name.Repository
	login  Login
	access Access
}

// RequestError is a failed request. Its text continues a sentence about the registry.
type RequestError struct {
	Access Access
	Class  retry.Class
	Status int // 0 without a response
	// Code and Reason are the registry's own explanation, if it gave one.
	Code, Reason string
	// Header is that of the response to the request itself. It is nil if connecting or logging in has failed.
	Header http.Header
	cause  error
}

func (e *RequestError) Error() string { return describeFailure(e.cause) }

func (r *Repository) requestError(err error) *RequestError {
	e := &RequestError{Access: r.access, Class: classify(err), Status: statusOf(err), cause: err}
	if response, ok := errors.AsType[*remote.Error](err); ok && len(response.Errors) > 0 {
		e.Code, e.Reason = string(response.Errors[0].Code), plain.OneLine(response.Errors[0].Message, 200)
	}
	return e
}

// Repository returns the repository of an image. It does not connect.
func (c *Client) Repository(image string, login Login, access Access) (*Repository, error) {
	r, err := parseReference(image)
	if err != nil {
		return nil, err
	}
	return &Repository{c, sessionKey{r.repository, login, access}}, nil
}

// Manifest returns the image manifest with a tag or a digest.
func (r *Repository) Manifest(ctx context.Context, ref string) ([]byte, error) {
	resp, err := r.do(ctx, http.MethodGet, r.url("manifests/"+ref), nil)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	return io.ReadAll(io.LimitReader(download{resp.Body, r}, maxResponse))
}

// PutManifest stores a Docker schema 2 manifest under a tag.
func (r *Repository) PutManifest(ctx context.Context, tag string, manifest []byte) error {
	_, err := r.send(ctx, http.MethodPut, r.url("manifests/"+tag), bytes.NewReader(manifest))
	return err
}

// CheckBlob returns nil if the repository has a blob.
func (r *Repository) CheckBlob(ctx context.Context, digest string) error {
	_, err := r.send(ctx, http.MethodHead, r.url("blobs/"+digest), nil)
	return err
}

// Blob starts the download of a blob.
func (r *Repository) Blob(ctx context.Context, digest string) (io.ReadCloser, error) {
	resp, err := r.do(ctx, http.MethodGet, r.url("blobs/"+digest), nil)
	if err != nil {
		return nil, err
	}
	return download{resp.Body, r}, nil
}

// download is a response body with errors of type *RequestError.
type download struct {
	io.ReadCloser
	from *Repository
}

func (d download) Read(p []byte) (int, error) {
	n, err := d.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		err = d.from.requestError(err)
	}
	return n, err
}

func (r *Repository) url(path string) *url.URL {
	return &url.URL{Scheme: "https", Host: r.name.RegistryStr(), Path: "/v2/" + r.name.RepositoryStr() + "/" + path}
}

// send is do for a response whose body does not matter.
func (r *Repository) send(ctx context.Context, method string, u *url.URL, body io.Reader) (*http.Response, error) {
	resp, err := r.do(ctx, method, u, body)
	if err == nil {
		resp.Body.Close()
	}
	return resp, err
}

// do sends a request, and returns the response if it reports success.
func (r *Repository) do(ctx context.Context, method string, u *url.URL, body io.Reader) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, u.String(), body)
	if err != nil {
		return nil, r.requestError(err)
	}
	req.Header.Set("User-Agent", "perigee")
	switch isManifest := strings.HasPrefix(u.Path, r.url("manifests/").Path); {
	case isManifest && body == nil:
		req.Header.Set("Accept", string(types.DockerManifestSchema2+","+types.OCIManifestSchema1))
	case isManifest:
		req.Header.Set("Content-Type", string(types.DockerManifestSchema2))
	case body != nil:
		req.Header.Set("Content-Type", "application/octet-stream")
	}
	session, err := r.client.session(ctx, r.sessionKey)
	if err != nil {
		return nil, r.requestError(err)
	}
	resp, err := session.Do(req)
	if err == nil && resp.StatusCode/100 != 2 {
		defer resp.Body.Close()
		err = remote.CheckError(resp)
	}
	if err == nil {
		return resp, nil
	}
	if classify(err) == retry.Denied { // the registry may use another kind of login by now
		r.client.dropSession(r.sessionKey)
	}
	failure := r.requestError(err)
	if resp != nil {
		failure.Header = resp.Header
	}
	return nil, failure
}

// session returns the cached HTTP client for a key, which reuses its token.
func (c *Client) session(ctx context.Context, key sessionKey) (*http.Client, error) {
	c.mu.Lock()
	session := c.sessions[key]
	c.mu.Unlock()
	if session != nil {
		return session, nil
	}
	authed, err := remote.NewWithContext(ctx, key.name.Registry, key.login.authenticator(),
		&idleTransport{c.Transport, key.name.RegistryStr()}, []string{key.name.Scope(string(key.access))})
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.sessions) >= maxPullers {
		clear(c.sessions)
	}
	c.sessions[key] = &http.Client{Transport: authed}
	return c.sessions[key], nil
}

func (c *Client) dropSession(key sessionKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.sessions, key)
}
