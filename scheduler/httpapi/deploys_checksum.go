package httpapi

import (
	"context"
	"net/url"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/internal/s3uri"
)

type checksumInput struct{ JobPath }

// checksumSchemes leaves out file, which would be one of the scheduler's own files.
var checksumSchemes = []string{"http", "https", s3uri.Scheme}

// readChecksum reads a checksum for a client, which has neither the team's logins nor the credentials of buckets.
func (s jobHandlers) readChecksum(
	ctx context.Context, in *checksumInput, body *api.ChecksumRequest,
) (*opResponse[api.Checksum], error) {
	masked := secret.MaskURL(body.From)
	if u, err := url.Parse(body.From); err != nil || !slices.Contains(checksumSchemes, u.Scheme) {
		return nil, invalidInput("body.from", masked, "must be a URL that begins with http://, https:// or s3://")
	}
	sum, err := s.ReadChecksum(ctx, in.key(), *body)
	if err != nil {
		return nil, invalidInput("body.from", masked, "%v", err)
	}
	return reply(api.Checksum{SHA256: sum}), nil
}
