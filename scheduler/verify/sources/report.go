package sources

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/internal/probe"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxProblems limits the jobs that a report names.
const maxProblems = 100

// AllJobs returns the names of all jobs, for Check.
func AllJobs(v *engine.View) (jobs []string) {
	v.Jobs("", func(job *record.Job) bool {
		jobs = append(jobs, job.Key)
		return true
	})
	return jobs
}

// JobsOn returns the names of the jobs that have live tasks on some machines.
func JobsOn(v *engine.View, hosts []string) []string {
	jobs, sorted := map[string]bool{}, slices.Sorted(slices.Values(hosts))
	v.Agents(func(a *record.Agent) bool {
		if _, isSelected := slices.BinarySearch(sorted, a.Host); !isSelected {
			return true
		}
		v.AgentTasks(a.Id, "", func(t *record.Task) bool {
			if !t.State.Terminal() {
				jobs[cmp.Or(v.Job(t.Job).GetWorkflow(), t.Job)] = true
			}
			return true
		})
		return true
	})
	return slices.Sorted(maps.Keys(jobs))
}

// Check checks the sources of some jobs now, and records the results. Checks that take longer than wait continue.
func (c *Checker) Check(ctx context.Context, names []string, wait time.Duration) (api.SourceReport, error) {
	jobs, checks := c.requestJobs(c.engine.View(), names)
	await(ctx, wait, checks)
	pending := c.findPending(jobs) // first, so that every other result is saved
	if err := c.save(ctx, jobs); err != nil {
		return api.SourceReport{}, err
	}
	v := c.engine.View()
	report := c.count(v, jobs, pending)
	for _, j := range jobs {
		report.Problems = append(report.Problems, Attention(v, c.prober.Specs, v.Job(j.job))...)
	}
	if n := len(report.Problems); n > maxProblems {
		report.Problems, report.Omitted = report.Problems[:maxProblems], n-maxProblems
	}
	report.Warnings = warningsOf(report)
	return report, nil
}

// requestJobs requests one check for each distinct source and login of some jobs.
func (c *Checker) requestJobs(v *engine.View, names []string) (jobs []jobTargets, checks []<-chan struct{}) {
	seen := map[key]bool{}
	for _, name := range names {
		if !isChecked(v, v.Job(name)) {
			continue
		}
		j := c.targetsOf(v, v.Job(name))
		jobs = append(jobs, j)
		for _, t := range j.targets {
			if !seen[t.key] {
				seen[t.key] = true
				checks = append(checks, c.queue.request(t, urgent))
			}
		}
	}
	return jobs, checks
}

func (c *Checker) findPending(jobs []jobTargets) map[key]bool {
	pending := map[key]bool{}
	for _, j := range jobs {
		for _, t := range j.targets {
			_, pending[t.key] = c.queue.last(t)
		}
	}
	return pending
}

func (c *Checker) count(v *engine.View, jobs []jobTargets, pending map[key]bool) (report api.SourceReport) {
	seen := map[key]bool{}
	for _, j := range jobs {
		for _, t := range j.targets {
			if seen[t.key] {
				continue
			}
			seen[t.key] = true
			switch last, _ := c.queue.last(t); {
			case isLost(recorded(v.Job(j.job).GetSources(), t.id())):
				report.Gone++
			case pending[t.key]:
				report.Pending++
			case last.Outcome == probe.Readable && last.isRecent():
				report.Readable++
			default:
				report.Unknown++
			}
		}
	}
	return report
}

// isRecent reports whether a result may stand in for a check that a user has requested.
func (r result) isRecent() bool { return time.Since(r.at) < time.Minute }

func warningsOf(report api.SourceReport) (warnings []string) {
	for _, p := range report.Problems {
		warnings = append(warnings, p.Job+": "+p.Message)
	}
	if report.Omitted > 0 {
		warnings = append(warnings, fmt.Sprintf("%s lost an image or artifact: see `perigee job list --attention`",
			english.Plural(report.Omitted, "more job has", "more jobs have")))
	}
	if report.Pending > 0 {
		warnings = append(warnings, fmt.Sprintf("%s still being checked: `perigee status` will show any problem",
			english.Plural(report.Pending, "image or artifact is", "images or artifacts are")))
	}
	return warnings
}
