package sources

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/internal/probe"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// checkInterval is the time between two routine checks of a source and login.
	checkInterval = time.Hour
	// Scans of the jobs follow changes of the state, so that a new artifact is read while it exists. The delay between
	// them grows with the cluster, which keeps their share of the CPU constant.
	minScanDelay    = time.Second
	scanDelayPerJob = time.Millisecond
	// maxIdleTime is how long a scan waits for a change. Checks become due, and logins in files change, without one.
	maxIdleTime = time.Minute
)

// Run makes the routine checks until ctx ends. Then it ends all checks, and returns nil.
func (c *Checker) Run(ctx context.Context) error {
	defer c.close()
	s := scanner{Checker: c}
	for {
		v := c.engine.View()
		hasPending := s.scan(ctx, v)
		if retry.Sleep(ctx, max(minScanDelay, time.Duration(len(s.cache))*scanDelayPerJob)) != nil {
			return nil
		}
		if !hasPending {
			idle, cancel := context.WithTimeout(ctx, maxIdleTime)
			_, _ = c.engine.WaitIndex(idle, v.Index+1) // a timeout is also a reason to scan
			cancel()
		}
	}
}

// scanner is the state of Run.
type scanner struct {
	*Checker
	cache       map[string]jobTargets
	cachedAt    time.Time
	maintenance map[string]bool // agents whose planned maintenance has had its check
}

// scan requests the checks that are due, and saves the results so far. It reports whether more are to come.
func (s *scanner) scan(ctx context.Context, v *engine.View) (hasPending bool) {
	now := time.Now()
	if now.Sub(s.cachedAt) >= maxIdleTime {
		s.cache, s.cachedAt = map[string]jobTargets{}, now
		s.queue.forget(now.Add(-2 * checkInterval))
	}
	if !v.Leads {
		return false
	}
	jobs := s.listJobs(v)
	s.checkMaintenance(v)
	due, hasPending := s.findDue(v, jobs, now)
	for _, t := range due {
		if s.queue.request(t.target, routine) != nil {
			hasPending = true
		}
	}
	if err := s.save(ctx, jobs); err != nil {
		s.log.Debug("cannot record the checks of images and artifacts; retrying later", "error", err)
	}
	return hasPending
}

// listJobs returns the jobs that have or had sources.
func (s *scanner) listJobs(v *engine.View) (jobs []jobTargets) {
	v.Jobs("", func(job *record.Job) bool {
		if !isChecked(v, job) {
			return true
		}
		if s.cache[job.Key].deploys != deployIDs(v, job) {
			s.cache[job.Key] = s.targetsOf(v, job)
		}
		if j := s.cache[job.Key]; len(j.targets)+len(job.Sources) > 0 {
			jobs = append(jobs, j)
		}
		return true
	})
	return jobs
}

type dueTarget struct {
	target
	checkedAt int64
}

// findDue returns the targets to check, those with the oldest checks first, so that a rate limit starves none.
func (s *scanner) findDue(v *engine.View, jobs []jobTargets, now time.Time) (due []dueTarget, hasPending bool) {
	byKey := map[key]dueTarget{}
	for _, j := range jobs {
		job := v.Job(j.job)
		for _, t := range j.targets {
			last, isPending := s.queue.last(t)
			check := judge(t.source, recorded(job.Sources, t.id()), last)
			isOld := now.Sub(time.UnixMilli(check.GetCheckedAt())) >= checkInterval
			// A login or grant that has not been tried since may be the repair.
			mayBeRepaired := last.at.UnixMilli() < check.GetCheckedAt() && isAboutAccess(probe.Outcome(check.GetLoss()))
			hasLostGrant := last.at.IsZero() && t.lacksGrant() // fails each start, and its check sends no request
			if isPending {
				hasPending = true
			} else if isOld || mayBeRepaired || hasLostGrant {
				byKey[t.key] = dueTarget{t, check.GetCheckedAt()}
			}
		}
	}
	oldestFirst := func(a, b dueTarget) int { return cmp.Compare(a.checkedAt, b.checkedAt) }
	return slices.SortedFunc(maps.Values(byKey), oldestFirst), hasPending
}

func isAboutAccess(loss probe.Outcome) bool { return loss == probe.Denied || loss == probe.NotGranted }

// checkMaintenance checks the jobs on agents that drain for Mesos's maintenance schedule, since no request to the
// API plans their drains.
func (s *scanner) checkMaintenance(v *engine.View) {
	planned := map[string]bool{}
	var added []string
	for host, state := range v.Holds {
		if state.Kind() != hold.Maintenance {
			continue
		}
		planned[host] = true
		if !s.maintenance[host] {
			added = append(added, host)
		}
	}
	s.maintenance = planned
	if len(added) > 0 {
		s.requestJobs(v, JobsOn(v, added))
	}
}
