package core

import (
	"github.com/perigee-sched/perigee/api"
)

// uploadConfig returns the upload configuration for a task's executor, nil if there is nothing to upload.
func (s *state) uploadConfig(t *task) *api.Upload {
	u := s.cfg.Upload
	if u == nil || len(t.class.spec.Outputs) == 0 && !u.Logs {
		return nil
	}
	own := *u
	own.Key = TaskKey(s.cluster, t.rec.Id)
	return &own
}
