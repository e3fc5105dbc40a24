package client

import (
	"context"
	"net/http"

	"github.com/perigee-sched/perigee/api"
)

// ReadChecksum has a scheduler read a checksum file with the logins and buckets of a job's team. The job need not
// exist. It changes nothing.
func (c *Client) ReadChecksum(ctx context.Context, job string, r api.ChecksumRequest) (*api.Checksum, error) {
	w := jobWrite{method: http.MethodPost, job: job, rest: "/checksum", body: r}
	return writeJobAs[api.Checksum](ctx, c, w, WriteOptions{})
}
