package problemscan

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxAPIAbsence is how long the scheduler that a task's PERIGEE_API names may be away, as for a reboot.
const maxAPIAbsence = 5 * time.Minute

// apiURLScan finds the tasks whose PERIGEE_API has neither identity.api_url nor the address of a scheduler.
type apiURLScan struct {
	absentSince map[string]time.Time // by URL
}

func (s *Scanner) scanAPIURLs(scan *apiURLScan, v *engine.View, now time.Time) (changes []core.APIURLChange) {
	previous := scan.absentSince
	scan.absentSince = map[string]time.Time{}
	if !v.Leads || s.Finder.Issuer == nil {
		return nil
	}
	current, possible := s.apiURLs()
	isCurrent := func(url string) bool { return slices.Contains(current, url) }
	v.Tasks("", func(t *record.Task) bool {
		if t.State != record.TaskState_TASK_STATE_RUNNING || !s.usesAPI(v, t) {
			return true
		}
		if len(t.ApiUrls) == 0 { // an earlier version has launched it
			changes = append(changes, core.APIURLChange{Task: t.Id, URLs: possible})
			return true
		}
		lost := ""
		for _, url := range t.ApiUrls {
			if slices.ContainsFunc(strings.Split(url, ","), isCurrent) {
				continue
			}
			scan.absentSince[url] = cmp.Or(previous[url], now)
			if url == t.GetLostApiUrl() || now.Sub(scan.absentSince[url]) >= maxAPIAbsence {
				lost = url
			}
		}
		if lost != t.GetLostApiUrl() {
			changes = append(changes, core.APIURLChange{Task: t.Id, URLs: t.ApiUrls, Lost: lost})
		}
		return true
	})
	return changes
}

// apiURLs returns the URLs that lead to the API now, and those that a recent leader may have given to a task.
func (s *Scanner) apiURLs() (current, possible []string) {
	status := s.Scheduler.Status()
	current = []string{status.Address}
	for _, m := range status.Schedulers {
		current = append(current, m.Address)
	}
	if shared := s.Finder.Issuer.APIURL; shared != "" {
		return append(current, shared), []string{shared}
	}
	possible = slices.Clone(current)
	for _, m := range s.Absent(status.Schedulers) {
		possible = append(possible, m.Address)
	}
	slices.Sort(possible)
	return current, slices.Compact(possible)
}

func (s *Scanner) usesAPI(v *engine.View, t *record.Task) bool {
	p := s.Finder.Specs.Get(v.Deploy(t.Job, t.Deploy))
	return p != nil && p.Spec.Identity != nil && p.Spec.Identity.API
}

// reportAPIURLs records the tasks whose PERIGEE_API has left the cluster, or has returned.
func (s *Scanner) reportAPIURLs(ctx context.Context, scan *apiURLScan) {
	for batch := range slices.Chunk(s.scanAPIURLs(scan, s.Scheduler.View(), time.Now()), maxChanges) {
		if _, _, err := s.Scheduler.Do(ctx, core.Request{Op: core.ReportAPIURLs{Changes: batch}}); err != nil {
			s.Log.Debug("cannot report outdated addresses of the API; retrying later", "error", err)
			return
		}
	}
}
