package image

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// registry is a client that pulls one image. Like Mesos's fetcher, it sends its credentials with the first request and
// does not probe /v2/ first. The error messages are Mesos's, because schedulers see them.
type registry struct {
	base  *url.URL // of the repository
	login string   // value of the header Authorization; "" for none
	http  *http.Client
}

// acceptedManifests are the manifest types that Mesos requests. Mesos can also run the schema 1 types, which are not
// supported here.
const acceptedManifests = string(types.DockerManifestSchema2) + "," +
	"application/vnd.docker.distribution.manifest.v1+json," +
	string(types.DockerManifestSchema1Signed)

// manifest returns the manifest of a tag or digest.
func (r *registry) manifest(ctx context.Context, version string) (*v1.Manifest, error) {
	resp, err := r.get(ctx, r.base.JoinPath("manifests", version), http.Header{"Accept": {acceptedManifests}})
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("Unexpected HTTP response '%s' when trying to get the manifest", resp.Status)
	}
	switch typ := resp.Header.Get("Content-Type"); typ {
	case string(types.DockerManifestSchema2):
	case "":
		return nil, errors.New("No Content-Type present")
	default:
		return nil, fmt.Errorf("Unsupported manifest MIME type: %s", typ)
	}
	m, err := v1.ParseManifest(resp.Body)
	if err == nil {
		err = validate(m)
	}
	if err != nil {
		return nil, fmt.Errorf("Failed to parse the V2 Schema 2 image manifest: %w", err)
	}
	return m, nil
}

func validate(m *v1.Manifest) error {
	const failed = "Docker v2 s2 image manifest validation failed: "
	switch {
	case len(m.Layers) == 0:
		return errors.New(failed + "'layers' field size must be at least one")
	case m.SchemaVersion != 2:
		return errors.New(failed + "'schemaVersion' field must be 2")
	case m.MediaType != types.DockerManifestSchema2:
		return errors.New(failed + "'mediaType' field must be '" + string(types.DockerManifestSchema2) + "'")
	}
	return nil
}

// blob returns the content of a layer or configuration.
func (r *registry) blob(ctx context.Context, digest v1.Hash) (io.ReadCloser, error) {
	resp, err := r.get(ctx, r.base.JoinPath("blobs", digest.String()), http.Header{})
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		resp.Body.Close()
		return nil, fmt.Errorf("Unexpected HTTP response '%s' when trying to download the blob", resp.Status)
	}
	return resp.Body, nil
}

// get sends a request with the login. If the registry requires a bearer token, it obtains one and retries.
func (r *registry) get(ctx context.Context, u *url.URL, header http.Header) (*http.Response, error) {
	resp, err := r.curl(ctx, u.String(), header, r.login)
	if err != nil || resp.StatusCode != http.StatusUnauthorized {
		return resp, err
	}
	resp.Body.Close()
	issuer, err := r.tokenURL(ctx, u, resp)
	if err != nil {
		return nil, err
	}
	token, err := r.token(ctx, issuer)
	if err != nil {
		return nil, err
	}
	return r.curl(ctx, u.String(), header, "Bearer "+token)
}

// tokenURL returns the URL that issues a token for the rejected request to u.
func (r *registry) tokenURL(ctx context.Context, u *url.URL, rejected *http.Response) (string, error) {
	params, err := parseChallenge(u, rejected)
	if err != nil {
		return "", err
	}
	if params["realm"] != "" && params["service"] != "" && params["scope"] != "" {
		return params["realm"] + "?service=" + params["service"] + "&scope=" + params["scope"], nil
	}
	root := &url.URL{Scheme: u.Scheme, Host: u.Host, Path: "/v2"}
	resp, err := r.curl(ctx, root.String(), http.Header{}, r.login)
	if err != nil {
		return "", err
	}
	resp.Body.Close()
	if params, err = parseChallenge(root, resp); err != nil {
		return "", err
	}
	if params["realm"] == "" {
		return "", fmt.Errorf("Missing 'realm' in WWW-Authenticate header obtained from %s", root)
	}
	return params["realm"] + "?scope=repository:" + strings.TrimPrefix(r.base.Path, "/v2/") + ":pull", nil
}

var challengeParam = lazyregexp.New(`([a-z]+)="([^"]*)"`)

// parseChallenge returns the parameters of a response's Bearer challenge.
func parseChallenge(u *url.URL, resp *http.Response) (map[string]string, error) {
	header := resp.Header.Get("WWW-Authenticate")
	if header == "" {
		return nil, fmt.Errorf("Got unexpected empty WWW-Authenticate header from %s", u)
	}
	scheme, rest, _ := strings.Cut(header, " ")
	switch scheme = strings.ToUpper(scheme); scheme {
	case "BEARER":
	case "BASIC":
		return nil, fmt.Errorf("Got unexpected BASIC Authorization response status: %s from %s", resp.Status, u)
	default:
		return nil, fmt.Errorf("Got unsupported auth-scheme: %s from %s", scheme, u)
	}
	params := map[string]string{}
	for _, m := range challengeParam().FindAllStringSubmatch(rest, -1) {
		params[m[1]] = m[2]
	}
	return params, nil
}

func (r *registry) token(ctx context.Context, issuer string) (string, error) {
	resp, err := r.curl(ctx, issuer, http.Header{}, r.login)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("Unexpected HTTP response '%s' when trying to GET '%s'", resp.Status, issuer)
	}
	var response struct{ Token string }
	if err := json.NewDecoder(resp.Body).Decode(&response); err != nil {
		return "", fmt.Errorf("Parsing the JSON object failed: %w", err)
	}
	if response.Token == "" {
		return "", errors.New("Failed to find token in JSON object")
	}
	return response.Token, nil
}

// curl sends one request. Its errors imitate curl's, because Mesos runs curl.
func (r *registry) curl(
	ctx context.Context, u string, header http.Header, authorization string,
) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u, nil)
	if err != nil {
		return nil, err
	}
	req.Header = header.Clone()
	if authorization != "" {
		req.Header.Set("Authorization", authorization)
	}
	resp, err := r.http.Do(req)
	if err != nil {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return nil, fmt.Errorf("Failed to perform 'curl' for '%s': curl: (%d) %w",
			u, curlStatus(err), errors.Unwrap(err))
	}
	return resp, nil
}

// curlStatus returns curl's exit status for a failed request.
func curlStatus(err error) int {
	var op *net.OpError
	switch {
	case errors.As(err, new(*net.DNSError)):
		return 6
	case errors.As(err, &op) && op.Op == "dial":
		return 7
	case strings.Contains(err.Error(), "x509:"):
		return 60
	case strings.Contains(err.Error(), "tls:"):
		return 35
	}
	return 56
}

// loginFor returns the Authorization header for a registry from a file in the format of Docker's config.json.
func loginFor(config []byte, host string) (string, error) {
	if len(config) == 0 {
		return "", nil
	}
	type auths map[string]struct{ Auth string }
	var file struct{ Auths auths }
	err := json.Unmarshal(config, &file)
	if err == nil && file.Auths == nil { // the older format
		err = json.NewDecoder(bytes.NewReader(config)).Decode(&file.Auths)
	}
	if err != nil {
		return "", fmt.Errorf("Failed to parse docker config: JSON parse failed: %w", err)
	}
	for name, a := range file.Auths {
		name = strings.TrimPrefix(strings.TrimPrefix(name, "http://"), "https://")
		name, _, _ = strings.Cut(name, "/")
		hub := strings.Contains(host, "docker.io") && strings.Contains(name, "docker.io")
		if (hub || name == host) && a.Auth != "" {
			return "Basic " + a.Auth, nil
		}
	}
	return "", nil
}
