package daemon

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxJobSeries is the maximum number of jobs with metrics of their own. With more jobs, there are sums by
// team and stage; if those are too many as well, there is a single sum.
const maxJobSeries = 1000

var (
	jobLabels     = []string{"team", "stage", "job"}
	jobWantedDesc = prometheus.NewDesc("perigee_job_instances_wanted",
		"Instances that a service should have; 0 while it is paused.", jobLabels, nil)
	jobReadyDesc = prometheus.NewDesc("perigee_job_instances_ready",
		"Instances of a service that serve.", jobLabels, nil)
	jobPendingDesc = prometheus.NewDesc("perigee_job_pending_tasks",
		"Tasks of a job that wait to be placed, or before another attempt.", jobLabels, nil)
	jobRestartsDesc = prometheus.NewDesc("perigee_job_restarts_total",
		"Tasks of a service that ended by themselves or were lost, and were started again.", jobLabels, nil)
	jobDeploysDesc = prometheus.NewDesc("perigee_job_deploys_total",
		"Deploys of a job that are over, by outcome: succeeded, failed, rolled_back, cancelled, superseded.",
		append(jobLabels[:3:3], "outcome"), nil)
	jobNoOutputsDesc = prometheus.NewDesc("perigee_job_outputs_failed_total",
		"Files that tasks of a job could not upload.", jobLabels, nil)
	jobSuccessDesc = prometheus.NewDesc("perigee_job_last_success_timestamp_seconds", "When a run of a cron job or "+
		"scheduled workflow succeeded last, or when the job was created if none has; in a sum, "+
		"of the job for which that is longest ago.", jobLabels, nil)
	jobAttentionDesc = prometheus.NewDesc("perigee_job_needs_attention",
		"Unresolved problems of a job, by reason; absent while there are none.", append(jobLabels[:3:3], "reason"), nil)
	jobSummedDesc = prometheus.NewDesc("perigee_job_metrics_summed", "0 while each job has metrics of its own, "+
		"1 while there are sums by team and stage because of too many jobs, 2 while there is one sum of all.", nil, nil)
)

var outcomes = []string{"succeeded", "failed", "rolled_back", "cancelled", "superseded"}

// jobCount counts events of a job since this scheduler started.
type jobCount struct {
	restarts float64
	deploys  [5]float64 // by outcome
	files    float64    // that were not uploaded
}

// jobMetrics exports the metrics of jobs. All schedulers count, but only the leader exports, so that sums
// over schedulers are correct.
type jobMetrics struct {
	engine *engine.Engine
	leads  func() bool
	stats  func(func(httpapi.JobStats) bool)
	// failedGroupJobs returns the jobs that have failed a deploy group which still needs attention.
	failedGroupJobs func() []string
	// archivedSuccess returns when a run of a job last succeeded according to the history, in Unix ms, or 0 if none
	// did.
	archivedSuccess func(ctx context.Context, job string) (int64, error)

	mu              sync.Mutex
	counts          map[string]*jobCount       // by job, by team/stage, and the total under ""
	succeeded       map[string]int64           // by job, Unix ms; 0 if unknown
	failures        map[string]*recentFailures // by job
	successesLoaded bool                       // succeeded has all crons that ever succeeded
}

// jobMetrics returns the component that counts events for the metrics of jobs.
func (p *process) jobMetrics() Component {
	m := newJobMetrics(p.api.JobStats)
	m.engine, m.leads = p.engine, p.engine.Leads
	m.failedGroupJobs = p.api.FailedGroupJobs
	if p.history != nil {
		m.archivedSuccess = func(ctx context.Context, job string) (int64, error) {
			runs, _, err := p.history.Runs(ctx, api.HistoryFilter{Job: job, States: []string{"succeeded"}, Limit: 1})
			if err != nil || len(runs) == 0 {
				return 0, err
			}
			return runs[0].EndedAt, nil
		}
	}
	return Component{"metrics", func(ctx context.Context) error {
		for _, c := range []prometheus.Collector{m, &queueMetrics{leads: p.engine.Leads, queue: p.api.Queue},
			&repositoryMetrics{leads: p.engine.Leads, problems: p.api.RepositoryProblems},
			quotaMetrics{leads: p.engine.Leads, api: p.api}} {
			if err := p.api.Metrics.Register(c); err != nil {
				return fmt.Errorf("register metrics: %w", err)
			}
		}
		return m.run(ctx)
	}}
}

func newJobMetrics(stats func(func(httpapi.JobStats) bool)) *jobMetrics {
	return &jobMetrics{
		leads:           func() bool { return true },
		stats:           stats,
		failedGroupJobs: func() []string { return nil },
		archivedSuccess: func(context.Context, string) (int64, error) { return 0, nil },
		counts:          map[string]*jobCount{},
		succeeded:       map[string]int64{},
		failures:        map[string]*recentFailures{},
	}
}

// run counts events until ctx ends.
func (m *jobMetrics) run(ctx context.Context) error {
	for ctx.Err() == nil {
		var events *engine.Follower
		_, err := m.engine.Await(ctx, func(*engine.View) (follows bool) { // fails until the journal is loaded
			var err error
			events, err = m.engine.Follow("")
			return err == nil
		})
		if err != nil {
			return nil
		}
		// A scheduler without standbys can follow events before the journal is loaded.
		if _, err := m.engine.Await(ctx, func(v *engine.View) bool { return v.Cluster() != nil }); err != nil {
			return nil
		}
		m.loadLastSuccesses(ctx)
		for err == nil {
			var more []engine.Published
			if more, err = events.Next(ctx); err == nil {
				m.count(more)
			}
		}
		var gone *engine.GoneError // too slow, or the journal was recreated
		if ctx.Err() == nil && !errors.As(err, &gone) {
			return err
		}
	}
	return nil
}

// loadLastSuccesses looks up when scheduled jobs last succeeded under a version that did not record it.
func (m *jobMetrics) loadLastSuccesses(ctx context.Context) {
	for f := range m.stats {
		if f.Schedule == nil || f.SucceededAt > 0 || ctx.Err() != nil {
			continue
		}
		at, err := m.archivedSuccess(ctx, f.Job)
		m.engine.View().RunsDescending(f.Job, "", func(r *record.Run) bool { // history may lag behind
			if r.State == record.RunState_RUN_STATE_SUCCEEDED {
				at = max(at, r.EndedAt)
			}
			return at == 0
		})
		m.mu.Lock()
		if at > 0 || err != nil {
			m.succeeded[f.Job] = max(m.succeeded[f.Job], at)
		}
		m.mu.Unlock()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.successesLoaded = ctx.Err() == nil
}

// lastSuccess returns when a scheduled job last succeeded, or when it was created if it never did, so that an alert
// also notices the latter. It returns 0 if that is unknown.
func (m *jobMetrics) lastSuccess(f httpapi.JobStats) int64 {
	if f.SucceededAt > 0 {
		return f.SucceededAt
	}
	if at, known := m.succeeded[f.Job]; known || !m.successesLoaded {
		return at
	}
	return f.CreatedAt
}

func (m *jobMetrics) count(events []engine.Published) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range events {
		e := p.Event
		kind, action, _ := strings.Cut(e.Type, ".")
		if n := m.failedUploads(e); n > 0 {
			m.add(e.Job, func(c *jobCount) { c.files += n })
		}
		switch {
		case e.Job == "":
		case e.Type == "job.removed":
			delete(m.counts, e.Job)
			delete(m.succeeded, e.Job)
			delete(m.failures, e.Job)
		case e.Type == "run.succeeded":
			m.succeeded[e.Job] = e.At
		case kind == "task" && e.Run == "" && (action == "failed" || action == "finished" || action == "lost"):
			m.add(e.Job, func(c *jobCount) { c.restarts++ })
			m.failuresOf(e.Job).addRestart(e.At)
		case kind == "deploy":
			if action == "failed" || action == "rolled_back" {
				m.failuresOf(e.Job).deploy = e.At
			}
			for i, outcome := range outcomes {
				if action == outcome {
					m.add(e.Job, func(c *jobCount) { c.deploys[i]++ })
				}
			}
		}
	}
}

// failedUploads returns how many files a task could not upload, if an event is about its end.
func (m *jobMetrics) failedUploads(e *record.Event) float64 {
	switch e.Type {
	case "task.finished", "task.failed", "task.killed":
		if m.engine != nil {
			return float64(m.engine.View().Task(e.Task).GetNoOutputs())
		}
	}
	return 0
}

// add counts an event for a job and for all sums that include it. A sum therefore does not fall when a
// job is removed.
func (m *jobMetrics) add(job string, count func(*jobCount)) {
	for _, key := range []string{job, api.JobKey(job).Scope(), ""} {
		if m.counts[key] == nil {
			m.counts[key] = new(jobCount)
		}
		count(m.counts[key])
	}
}

func (m *jobMetrics) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{jobWantedDesc, jobReadyDesc, jobPendingDesc, jobRestartsDesc, jobDeploysDesc,
		jobNoOutputsDesc, jobSuccessDesc,
		jobAttentionDesc, jobSummedDesc, jobTroubleDesc} {
		out <- d
	}
}

// jobSum holds the metrics of one or more jobs.
type jobSum struct {
	services               bool
	wanted, ready, pending float64
	succeeded              int64 // 0: never
	attention              map[api.AttentionReason]float64
}

func (m *jobMetrics) Collect(out chan<- prometheus.Metric) {
	if !m.leads() {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.collectTrouble(out, time.Now())
	sums, level := m.sums()
	out <- prometheus.MustNewConstMetric(jobSummedDesc, prometheus.GaugeValue, float64(level))
	for key, s := range sums {
		team, stage, _ := api.JobKey(key).Split()
		labels := []string{team, stage, ""}
		if level == 0 {
			labels[2] = key
		}
		emit := func(d *prometheus.Desc, kind prometheus.ValueType, value float64, more ...string) {
			out <- prometheus.MustNewConstMetric(d, kind, value, append(labels[:3:3], more...)...)
		}
		c := m.counts[key]
		if c == nil {
			c = new(jobCount) // export 0, so that the first event shows as an increase
		}
		emit(jobPendingDesc, prometheus.GaugeValue, s.pending)
		emit(jobNoOutputsDesc, prometheus.CounterValue, c.files)
		if s.services {
			emit(jobWantedDesc, prometheus.GaugeValue, s.wanted)
			emit(jobReadyDesc, prometheus.GaugeValue, s.ready)
			emit(jobRestartsDesc, prometheus.CounterValue, c.restarts)
		}
		for reason, n := range s.attention {
			emit(jobAttentionDesc, prometheus.GaugeValue, n, string(reason))
		}
		if s.succeeded > 0 {
			emit(jobSuccessDesc, prometheus.GaugeValue, float64(s.succeeded)/1000)
		}
		for i, outcome := range outcomes {
			emit(jobDeploysDesc, prometheus.CounterValue, c.deploys[i], outcome)
		}
	}
}

// sums returns the metrics by job, or by larger groups if there are too many jobs.
func (m *jobMetrics) sums() (sums map[string]*jobSum, level int) {
	aggregations := []func(job string) string{
		func(job string) string { return job },
		func(job string) string { return api.JobKey(job).Scope() },
		func(string) string { return "" },
	}
	for level, keyOf := range aggregations {
		sums = map[string]*jobSum{}
		for f := range m.stats {
			key := keyOf(f.Job)
			if sums[key] == nil {
				if len(sums) == maxJobSeries {
					sums = nil
					break
				}
				sums[key] = new(jobSum)
			}
			sums[key].add(f, m.lastSuccess(f))
		}
		if sums != nil {
			return sums, level
		}
	}
	return nil, 0 // unreachable: there is only one total
}

func (s *jobSum) add(f httpapi.JobStats, succeeded int64) {
	s.pending += float64(f.Tasks.Pending)
	for _, a := range f.Attention {
		if s.attention == nil {
			s.attention = map[api.AttentionReason]float64{}
		}
		s.attention[a.Reason]++
	}
	switch {
	case f.Kind == api.KindService:
		s.services = true
		s.wanted += float64(f.Wanted)
		s.ready += float64(f.Tasks.Ready)
	case f.Schedule != nil:
		if succeeded > 0 && (s.succeeded == 0 || succeeded < s.succeeded) {
			s.succeeded = succeeded
		}
	}
}
