package upload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/leader"
	"github.com/perigee-sched/perigee/internal/retry"
)

var grantBackoff = retry.Backoff{Min: 200 * time.Millisecond, Max: 5 * time.Second}

// requestGrants gets a grant for each file. It looks up the leader again before each retry, in case of a failover.
func (s *sender) requestGrants(ctx context.Context, files ...*file) ([]api.UploadGrant, error) {
	req := api.UploadRequest{Task: s.Task, Key: s.Key}
	for _, f := range files {
		req.Objects = append(req.Objects, f.object)
	}
	start := time.Now()
	for attempt := range grantBackoff.Attempts(ctx) {
		url, err := s.FindLeader(ctx, attempt > 1)
		var resp api.UploadGrants
		if err == nil {
			err = leader.Post(ctx, s.schedulers, url, api.UploadPath, req, &resp)
		}
		if err == nil && len(resp.Grants) != len(files) {
			err = fmt.Errorf("the scheduler returned %d grants for %d files", len(resp.Grants), len(files))
		}
		if err == nil {
			return resp.Grants, nil
		}
		if ctx.Err() != nil {
			break
		}
		s.setLastError(err)
		isOutOfRetries := !s.AwaitsScheduler && time.Since(start) > retryWindow
		if errors.As(err, new(*leader.Rejection)) || isOutOfRetries {
			s.abort(err)
			return nil, err
		}
	}
	return nil, s.stopReason(ctx)
}
