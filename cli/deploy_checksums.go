package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/s3uri"
)

// readChecksums fills in the checksums that job files refer to.
func (a *app) readChecksums(ctx context.Context, jobs []config.Job) error {
	for i := range jobs {
		read := func(r api.ChecksumRequest) (string, error) { return a.readChecksum(ctx, jobs[i].Spec.Job, r) }
		if err := config.ResolveWith(ctx, &jobs[i], read); err != nil {
			return err
		}
	}
	return nil
}

// readChecksum tries this machine first, since schedulers need not reach stores. Any failure may mean that the team's
// login is needed: private stores also respond with 404, or with a page to sign in.
func (a *app) readChecksum(ctx context.Context, job string, r api.ChecksumRequest) (string, error) {
	if s3uri.Is(r.From) {
		return a.requestChecksum(ctx, job, r)
	}
	sum, localErr := config.ReadChecksum(ctx, http.DefaultClient, r)
	if localErr == nil || !takesTeamLogin(r.From) {
		return sum, localErr
	}
	sum, err := a.requestChecksum(ctx, job, r)
	if err == nil {
		return sum, nil
	}
	if err.Error() == localErr.Error() { // not worth saying twice
		return "", localErr
	}
	return "", fmt.Errorf("%w (through the scheduler: %v)", localErr, err)
}

func takesTeamLogin(from string) bool {
	u, err := url.Parse(from)
	return err == nil && u.Scheme != "file" && u.User == nil
}

// requestChecksum has a scheduler read a checksum.
func (a *app) requestChecksum(ctx context.Context, job string, r api.ChecksumRequest) (string, error) {
	c, err := a.client()
	if err != nil {
		return "", err
	}
	sum, err := c.ReadChecksum(ctx, job, r)
	p, isProblem := errors.AsType[*api.Problem](err)
	switch {
	case err == nil:
		return sum.SHA256, nil
	case isProblem && len(p.Errors) == 1 && p.Versions == nil:
		return "", errors.New(p.Errors[0].Message)
	}
	return "", err
}
