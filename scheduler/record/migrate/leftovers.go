package migrate

import (
	"maps"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// dropLeftovers deletes what has lost its meaning under a leader that did not know it. Up to 7f30900c, an older release
// could lead after a newer one.
func (s *snapshot) dropLeftovers() {
	if s.suspect != nil && s.leader.GetElectedAt() > s.suspect.At {
		s.store(Write{Key: record.KeySuspect})
	}
	for _, key := range slices.Sorted(maps.Keys(s.jobs)) {
		s.dropLeftoversOf(s.jobs[key])
	}
	for _, key := range slices.Sorted(maps.Keys(s.replies)) {
		chunk, isChunk := strings.CutPrefix(key, record.PrefixReplyChunk)
		if !isChunk {
			continue
		}
		own, _ := path.Split(chunk)
		if reply := s.replies[record.IdempotencyKey(strings.TrimSuffix(own, "/"))]; reply.GetAt() != s.replies[key].At {
			s.store(Write{Key: key})
		}
	}
	for _, repo := range s.repositories {
		if repo.Checking != "" && repo.Checking == repo.Commit.GetId() { // so the check has not crashed every leader
			repo = proto.CloneOf(repo)
			repo.Checking, repo.CheckingEpoch = "", 0
			s.store(Write{record.RepositoryKey(repo.Name), repo})
		}
	}
}

// dropLeftoversOf deletes the instances of a removed job, and the accepted runs of a removed job or deploy.
func (s *snapshot) dropLeftoversOf(j *job) {
	j.instances = slices.DeleteFunc(j.instances, func(rec *record.Instance) bool {
		isLeftOver := j.rec == nil || j.rec.CreatedAt != rec.JobCreatedAt
		if isLeftOver {
			s.store(Write{Key: record.InstanceKey(rec.Job, rec.Number)})
		}
		return isLeftOver
	})
	lacksDeploy := func(r *record.Run) bool {
		return !slices.ContainsFunc(j.deploys, func(d *deploy) bool { return d.rec.Number == r.Deploy })
	}
	j.accepted = slices.DeleteFunc(j.accepted, func(rec *record.AcceptedRuns) bool {
		isLeftOver := !rec.Staged && (j.rec == nil || slices.ContainsFunc(rec.Runs, lacksDeploy))
		if isLeftOver {
			s.store(Write{Key: record.AcceptedKey(rec.Job, rec.Sequence)})
		}
		return isLeftOver
	})
}
