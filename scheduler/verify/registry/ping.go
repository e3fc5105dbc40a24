package registry

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/google/go-containerregistry/pkg/name"
	remote "github.com/google/go-containerregistry/pkg/v1/remote/transport"

	"github.com/perigee-sched/perigee/internal/retry"
)

// Check returns nil if a registry accepts its login. The error continues a sentence that begins with the registry.
func (l Logins) Check(ctx context.Context, registry string, insecure Insecure) error {
	host, err := name.NewRegistry(registry)
	if err != nil {
		return errors.New("is not the name of a registry")
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	base := http.DefaultTransport.(*http.Transport).Clone()
	defer base.CloseIdleConnections()
	status, err := ping(ctx, host, l[registry], insecureTransport{base, insecure})
	switch {
	case classifyStatus(status) == retry.Denied:
		return fmt.Errorf("rejects the login of %s", l[registry].user)
	case err != nil:
		return errors.New(describeFailure(err))
	case status != http.StatusOK:
		return fmt.Errorf("returned %d", status)
	}
	return nil
}

// ping sends an authenticated GET /v2/ to a registry, and returns the response status.
func ping(ctx context.Context, host name.Registry, login Login, base http.RoundTripper) (status int, err error) {
	authed, err := remote.NewWithContext(ctx, host, login.authenticator(), &transport{base, host.RegistryStr()}, nil)
	if err != nil {
		return statusOf(err), err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+host.RegistryStr()+"/v2/", nil)
	if err != nil {
		return 0, err
	}
	resp, err := authed.RoundTrip(r)
	if err != nil {
		return statusOf(err), err
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, resp.Body) // only the status matters
	return resp.StatusCode, nil
}
