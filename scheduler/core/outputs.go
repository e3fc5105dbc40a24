package core

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// TaskKey returns the key by which the executor of a task proves to schedulers that it has this task. It is
// derived from the cluster's secret, so every scheduler can check it, and valid for nothing else. It is "" while
// the cluster has no secret.
func TaskKey(c *record.Cluster, task string) string {
	if len(c.GetSecret()) == 0 {
		return ""
	}
	h := hmac.New(sha256.New, c.Secret)
	h.Write([]byte("perigee task " + task))
	return hex.EncodeToString(h.Sum(nil))
}

// upload returns what the executor of a task needs to upload files, nil if there is nothing to upload.
func (s *state) upload(t *task) *api.Upload {
	u := s.cfg.Upload
	if u == nil || len(t.class.spec.Outputs) == 0 && !u.Logs {
		return nil
	}
	own := *u
	own.Key = TaskKey(s.cluster, t.rec.Id)
	return &own
}
