// Package buckets lets the scheduler's HTTP clients read s3:// URLs. Signed URLs exist only inside its transport, so
// they appear in no caller's errors. Package s3uri decides who may read an object.
package buckets

import (
	"errors"
	"net/http"

	"github.com/perigee-sched/perigee/internal/s3uri"
)

// Presigner returns a short-lived URL for a request. It does not contact the store.
type Presigner func(method string, o s3uri.Object) (url string, err error)

// Transport signs requests for s3:// URLs, and passes others on unchanged. Its callers must check the team's grant for
// the URL that they request.
type Transport struct {
	Base    http.RoundTripper
	Presign Presigner // nil if no bucket is granted
}

// RoundTrip implements http.RoundTripper.
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme != s3uri.Scheme {
		return t.Base.RoundTrip(r)
	}
	signed, err := t.sign(r)
	if err != nil {
		return nil, err
	}
	resp, err := t.Base.RoundTrip(signed)
	if err != nil {
		return nil, err
	}
	resp.Request = r
	resp.Header.Del("Location") // it repeats the signature, which is not valid there
	return resp, nil
}

func (t Transport) sign(r *http.Request) (*http.Request, error) {
	if r.Response != nil { // another server has chosen the object
		return nil, errors.New("redirects to s3:// are not followed")
	}
	if t.Presign == nil {
		return nil, errors.New("no bucket is granted in jobs.artifact_buckets")
	}
	object, err := s3uri.Parse(r.URL.String())
	if err != nil {
		return nil, err
	}
	url, err := t.Presign(r.Method, object)
	if err != nil {
		return nil, err
	}
	signed, err := http.NewRequestWithContext(r.Context(), r.Method, url, nil)
	if err != nil {
		return nil, errors.New("the signed URL is invalid: check outputs.endpoint") // err quotes it
	}
	signed.Header = r.Header.Clone()
	signed.Header.Del("Authorization")               // a team's login for a host with the bucket's name
	signed.Header.Set("Accept-Encoding", "identity") // checksums are of the stored bytes
	return signed, nil
}
