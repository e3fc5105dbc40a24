package upload

import (
	"context"
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// An upload that has failed fast can be resumed after the end of its task. Schedulers grant nothing to a task that has
// ended, so it requests the grants before that.

// CanResume reports whether Run has given up on a store that is down, and has the grants for Resume.
func (u *Upload) CanResume() bool { return u.heldGrants != nil }

// Resume uploads what Run could not, with the full retryWindow, and returns the new index. It requires CanResume.
func (u *Upload) Resume(ctx context.Context) *api.Outputs {
	c := u.newClients()
	defer c.close()
	return u.resume(ctx, c)
}

func (u *Upload) resume(ctx context.Context, c clients) *api.Outputs {
	u.FailsFast = false
	for _, f := range unsent(u.found.queued()) {
		f.Error = ""
	}
	index, _ := u.sendAll(ctx, c)
	return index
}

// holdGrants gets grants for the unsent files and the index: all of them, or none.
func (u *Upload) holdGrants(ctx context.Context, c clients) error {
	ctx, cancel := context.WithTimeout(ctx, fastRetryWindow)
	defer cancel()
	s := &sender{Upload: u, clients: c}
	files := append(unsent(u.found.queued()), &file{object: api.OutputIndex})
	held := map[string]api.UploadGrant{}
	for batch := range slices.Chunk(files, api.MaxUploadBatch) {
		grants, err := s.requestGrants(ctx, batch...)
		if err != nil {
			return err
		}
		for i, f := range batch {
			held[f.object] = grants[i]
		}
	}
	u.heldGrants = held
	return nil
}

// grantsFor returns the held grant of each file, or else new ones.
func (s *sender) grantsFor(ctx context.Context, files ...*file) ([]api.UploadGrant, error) {
	if s.heldGrants == nil {
		return s.requestGrants(ctx, files...)
	}
	var grants []api.UploadGrant
	for _, f := range files {
		grants = append(grants, s.heldGrants[f.object])
	}
	return grants, nil
}
