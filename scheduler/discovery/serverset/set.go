package serverset

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
)

// set is the wanted and the actual state of a ServerSet. The ensemble's lock guards it.
type set struct {
	path string
	jobs map[string]share // announced jobs; without any, the set is to be removed
	team string           // the owner, or "" before the first job

	loaded     bool            // whether the following fields are valid
	exists     bool            // the znode exists
	present    map[string]bool // this registry's members in ZooKeeper
	hasForeign bool            // there are members that this registry does not own

	// A set is queued when it may have changed, and busy while it is written. If it changes while busy, it is marked
	// dirty and requeued afterwards.
	queued, busy, dirty bool
	watched             bool
	writes              int       // number of started writes
	changedAt           time.Time // time of the oldest change that is not written yet
	problem             string    // why it cannot be written
	attempts            int       // consecutive failures
	retryAt             time.Time
}

// share holds one job's members in a set.
type share struct {
	created int64 // creation time of the job
	members []member
	waiting uint32 // see claim
}

func (s share) equal(other share) bool {
	return s.created == other.created && s.waiting == other.waiting && sameMembers(s.members, other.members)
}

// updateOwner determines the team that owns the set. A team keeps a set for as long as it has jobs there; then
// the team of the oldest job gets it. Jobs of other teams are not announced, because someone may have
// copied a path by mistake and would get another team's requests.
func (s *set) updateOwner() {
	oldest, oldestTeam := int64(0), ""
	for _, job := range slices.Sorted(maps.Keys(s.jobs)) {
		if teamOf(job) == s.team {
			return
		}
		if created := s.jobs[job].created; oldestTeam == "" || created < oldest {
			oldest, oldestTeam = created, teamOf(job)
		}
	}
	if oldestTeam != "" {
		s.team = oldestTeam
	}
}

// exclusionReason returns the reason why a job is not announced in the set, or "".
func (s *set) exclusionReason(job string) string {
	if teamOf(job) == s.team || s.team == "" {
		return ""
	}
	return fmt.Sprintf("%s belongs to team %s, whose jobs are announced there", s.path, s.team)
}

// wanted returns the names of the members that the set should have.
func (s *set) wanted() map[string]bool {
	all := map[string]bool{}
	for job, share := range s.jobs {
		if teamOf(job) == s.team {
			for _, m := range share.members {
				all[m.name] = true
			}
		}
	}
	return all
}

// diff returns the missing members, sorted by name, and the names of members to remove.
func (s *set) diff() (missing []member, extra []string) {
	found := 0
	for job, share := range s.jobs {
		if teamOf(job) != s.team {
			continue
		}
		for _, m := range share.members {
			if s.present[m.name] {
				found++
			} else {
				missing = append(missing, m)
			}
		}
	}
	slices.SortFunc(missing, func(a, b member) int { return strings.Compare(a.name, b.name) })
	missing = slices.CompactFunc(missing, func(a, b member) bool { return a.name == b.name })
	if found == len(s.present) {
		return missing, nil // the common case
	}
	want := s.wanted()
	for name := range s.present {
		if !want[name] {
			extra = append(extra, name)
		}
	}
	slices.Sort(extra)
	return missing, extra
}

// pendingCount returns the number of members to add or remove.
func (s *set) pendingCount() int {
	if s.loaded && !s.queued && !s.busy && s.problem == "" {
		return 0
	}
	missing, extra := s.diff()
	return len(missing) + len(extra)
}

// changes returns the operations that update the set. Additions come first, so that the set never has
// fewer members than necessary.
func (s *set) changes(r *registry) []change {
	missing, extra := s.diff()
	var out []change
	own := entryName(setEntry, s.team, s.path)
	if len(s.jobs) > 0 {
		if !r.has(own) {
			out = append(out, r.addEntry(own))
		}
		for _, e := range r.entriesFor(s.path) {
			if e != own { // of the previous team
				out = append(out, r.removeEntry(e))
			}
		}
		if !s.exists {
			if created := entryName(createdEntry, "", s.path); !r.has(created) {
				out = append(out, r.addEntry(created))
			}
			out = append(out, r.createNode(s.path, nil, func() { s.exists, s.hasForeign = true, false }))
		}
	}
	for _, m := range missing {
		out = append(out, r.createNode(path.Join(s.path, m.name), m.data, func() { s.present[m.name] = true }))
	}
	for _, name := range extra {
		out = append(out, r.deleteNode(path.Join(s.path, name), func() { delete(s.present, name) }))
	}
	if len(s.jobs) == 0 {
		out = append(out, s.cleanup(r)...)
	}
	return out
}

// cleanup returns the operations that remove the set's own data. The znode is removed only if this
// cluster created it and nobody else uses it.
func (s *set) cleanup(r *registry) []change {
	var out []change
	if created := entryName(createdEntry, "", s.path); r.has(created) {
		if s.exists && !s.hasForeign {
			out = append(out, r.deleteNode(s.path, func() { s.exists = false }))
		}
		out = append(out, r.removeEntry(created))
	}
	for _, e := range r.entriesFor(s.path) {
		out = append(out, r.removeEntry(e))
	}
	return out
}

// The delay before another attempt to write a set doubles from retryMin to retryMax.
const (
	retryMin = time.Second
	retryMax = time.Minute
)

// recordFailure records a failed write and returns the delay until the next attempt.
func (s *set) recordFailure(reason string, now time.Time) time.Duration {
	s.loaded, s.problem = false, reason
	s.attempts++
	wait := retry.Backoff{Min: retryMin, Max: retryMax}.Delay(s.attempts)
	s.retryAt = now.Add(wait)
	return wait
}

// waitingTasks returns the tasks that become ready because they are now announced.
func (s *set) waitingTasks() (tasks []string) {
	for job, share := range s.jobs {
		for _, m := range share.members {
			if m.awaitsAnnouncement() && teamOf(job) == s.team {
				tasks = append(tasks, m.task.Id)
			}
		}
	}
	return tasks
}

// waitingDeploys returns the deploys that go on because their members are now announced, by job.
func (s *set) waitingDeploys() map[string]uint32 {
	deploys := map[string]uint32{}
	for job, share := range s.jobs {
		if share.waiting != 0 && teamOf(job) == s.team {
			deploys[job] = share.waiting
		}
	}
	return deploys
}
