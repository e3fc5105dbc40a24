package secrets

import (
	"context"
	"errors"
	"log"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/leader"
)

// HasBucketGrant reports whether a scheduler has confirmed that the task may read its s3:// artifacts.
func (s *Secrets) HasBucketGrant() bool { return s != nil && s.hasBucketGrant }

// SignDownload returns a short-lived URL for an s3:// artifact of the task. It waits while there is no leader. If the
// leader has no credentials, the error is a *leader.NotReadyError.
func (s *Secrets) SignDownload(ctx context.Context, uri string) (string, error) {
	defer s.schedulers.CloseIdleConnections()
	req := api.DownloadRequest{Task: s.task.ID, Key: s.task.Key, URI: uri}
	for failures := 0; sleepBackoff(ctx, failures) == nil; failures++ {
		var signed api.SignedDownload
		url, err := s.task.FindLeader(ctx, failures > 0)
		if err == nil {
			err = leader.Post(ctx, s.schedulers, url, api.DownloadPath, req, &signed)
		}
		if err == nil || isPermanent(err) || errors.As(err, new(*leader.NotReadyError)) {
			return signed.URL, err
		}
		log.Printf("no signed URL for %s yet: %v", uri, err)
	}
	return "", context.Cause(ctx)
}
