package daemon

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

// The other metrics of jobs become sums in a large cluster. This one has series only for jobs that are in trouble, so
// that alerts can name the job at any size.
var jobTroubleDesc = prometheus.NewDesc("perigee_job_trouble",
	"Present while a job is in trouble, by reason. It names the job at any cluster size, for alerts.",
	[]string{"team", "stage", "job", "reason"}, nil)

const (
	// maxTroubleSeries is the number of jobs that are named for each reason. The others share one series.
	maxTroubleSeries = 1000
	// Restarts and failed deploys are reported for this long.
	restartWindow       = 15 * time.Minute
	deployFailureWindow = 10 * time.Minute
	// maxRecentRestarts limits the restarts that are remembered for a job.
	maxRecentRestarts = 100
	// A scheduled job is overdue once dailySuccessLimit has passed since its last success. If its next run was due
	// later than longestDay after that success, it has lateSuccessLimit from then.
	dailySuccessLimit = 26 * time.Hour
	longestDay        = 25 * time.Hour
	lateSuccessLimit  = 24 * time.Hour
)

const recentDeployFailure = "recent_deploy_failure"

// groupFailureReasons are reported for the job that has failed a deploy group, until that is resolved.
var groupFailureReasons = []string{recentDeployFailure, string(api.AttentionDeployFailed)}

// recentFailures has the times of a job's latest failures, in Unix ms.
type recentFailures struct {
	restarts []int64 // oldest first
	deploy   int64
}

func (r *recentFailures) addRestart(at int64) {
	r.restarts = append(r.restarts[max(len(r.restarts)-maxRecentRestarts+1, 0):], at)
}

// failuresOf returns the recent failures of a job, which it adds if necessary.
func (m *jobMetrics) failuresOf(job string) *recentFailures {
	if m.failures[job] == nil {
		m.failures[job] = new(recentFailures)
	}
	return m.failures[job]
}

// troubleOf calls add with each reason for which a job is in trouble, and its value.
func (m *jobMetrics) troubleOf(f httpapi.JobStats, now time.Time, add func(reason string, value float64)) {
	if missing := f.Wanted - f.Tasks.Ready; missing > 0 {
		add("below_wanted", float64(missing))
		if f.Tasks.Ready == 0 {
			add("down", float64(missing))
		}
	}
	if f.Tasks.Pending > 0 {
		add("pending", float64(f.Tasks.Pending))
	}
	if r := m.failures[f.Job]; r != nil {
		expired, _ := slices.BinarySearch(r.restarts, now.Add(-restartWindow).UnixMilli())
		r.restarts = r.restarts[expired:]
		if len(r.restarts) > 0 {
			add("recent_restarts", float64(len(r.restarts)))
		}
		if now.Sub(time.UnixMilli(r.deploy)) < deployFailureWindow {
			add(recentDeployFailure, 1)
		}
	}
	if at := m.lastSuccess(f); f.Schedule != nil && at > 0 && isOverdue(f, time.UnixMilli(at), now) {
		add("no_recent_success", now.Sub(time.UnixMilli(at)).Seconds())
	}
	problems := map[api.AttentionReason]float64{}
	for _, a := range f.Attention {
		problems[a.Reason]++
	}
	for reason, n := range problems {
		add(string(reason), n)
	}
}

// isOverdue reports whether a scheduled job should have succeeded again.
func isOverdue(f httpapi.JobStats, succeeded, now time.Time) bool {
	if now.Sub(succeeded) <= dailySuccessLimit {
		return false
	}
	due := f.Schedule.Next(succeeded)
	if due.IsZero() { // the schedule has no more times
		return false
	}
	return due.Sub(succeeded) <= longestDay || now.Sub(due) > lateSuccessLimit
}

// collectTrouble exports the jobs that are in trouble. Where there are too many, those in production are named first.
func (m *jobMetrics) collectTrouble(out chan<- prometheus.Metric, now time.Time) {
	type series struct {
		job   string
		value float64
	}
	type ranked struct{ production, others []series }
	byReason := map[string]*ranked{}
	adder := func(f httpapi.JobStats) func(string, float64) {
		return func(reason string, value float64) {
			if byReason[reason] == nil {
				byReason[reason] = new(ranked)
			}
			if r := byReason[reason]; f.Production {
				r.production = append(r.production, series{f.Job, value})
			} else {
				r.others = append(r.others, series{f.Job, value})
			}
		}
	}
	failedGroup := map[string]bool{}
	for _, job := range m.failedGroupJobs() { // the group's rollback may have removed the job
		failedGroup[job] = true
		for _, reason := range groupFailureReasons {
			adder(httpapi.JobStats{Job: job})(reason, 1)
		}
	}
	for f := range m.stats {
		add := adder(f)
		m.troubleOf(f, now, func(reason string, value float64) {
			if !failedGroup[f.Job] || !slices.Contains(groupFailureReasons, reason) {
				add(reason, value)
			}
		})
	}
	for reason, r := range byReason {
		all := slices.Concat(r.production, r.others)
		if len(all) > maxTroubleSeries {
			var rest series
			for _, s := range all[maxTroubleSeries:] {
				rest.value = max(rest.value, s.value)
			}
			all = append(all[:maxTroubleSeries], rest)
		}
		for _, s := range all {
			team, stage, _ := api.JobKey(s.job).Split()
			out <- prometheus.MustNewConstMetric(
				jobTroubleDesc, prometheus.GaugeValue, s.value, team, stage, s.job, reason)
		}
	}
}
