package httpapi

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
)

// usageHandlers handles reads of the past usage of jobs.
type usageHandlers struct{ *handlerDeps }

// PeriodParams selects a period of past usage.
type PeriodParams struct {
	From string `query:"from" maxLength:"64" doc:"Start of the period (RFC 3339)"`
	To   string `query:"to" maxLength:"64" doc:"End of the period (RFC 3339); now by default"`
}

// maxUnixMilli is the last time that RFC 3339 can express in UTC.
const maxUnixMilli = 253_402_300_799_999

// parse returns the period in Unix ms.
func (p PeriodParams) parse(now, defaultLength int64) (from, to int64, err error) {
	start, err := parseTime("query.from", p.From)
	if err != nil {
		return 0, 0, err
	}
	end, err := parseTime("query.to", p.To)
	if err != nil {
		return 0, 0, err
	}
	to = rollup.Forever
	if p.To != "" {
		to = min(max(end.UnixMilli(), 0), maxUnixMilli)
	}
	if p.From == "" {
		return max(min(to, now)-defaultLength, 0), to, nil
	}
	if p.To != "" && !start.Before(end) {
		return 0, 0, invalidInput("query.to", p.To, "is not after query.from, %s", p.From)
	}
	return min(max(start.UnixMilli(), 0), maxUnixMilli), to, nil
}

func usagePeriod(p rollup.Period) api.UsagePeriod {
	return api.UsagePeriod{From: time.UnixMilli(p.From).UTC(), To: time.UnixMilli(p.To).UTC(),
		Since: record.OptionalTime(p.Since), Missing: durationOf(float64(p.Missing))}
}

func durationOf(ms float64) api.Duration { return api.Duration(time.Duration(ms) * time.Millisecond) }

func roundTo(n float64, decimals int) float64 {
	return math.Round(n*math.Pow10(decimals)) / math.Pow10(decimals)
}

func fromMiB(n float64) api.Bytes { return api.Bytes(n*1024) * api.KiB }

// measuredShare returns the share of the tasks' time that has measurements.
func measuredShare(s *rollup.Sums) float64 {
	if s.TaskTime == 0 {
		return 1
	}
	return roundTo(min(s.MeasuredTime/s.TaskTime, 1), 4)
}

type usageHistoryInput struct {
	JobPath
	ReadParams
	PeriodParams
}

const (
	// minMeasuredShare is the share of measured time below which an average of usage is not shown.
	minMeasuredShare = 0.5
	// maxDeployMarks is the number of deploys in a job's history of usage.
	maxDeployMarks = 200
)

func (s usageHandlers) getUsageHistory(
	ctx context.Context, v *engine.View, in *usageHistoryInput,
) (*opResponse[api.UsageHistory], error) {
	from, to, err := in.parse(s.PastUsage.Now(), rollup.Day)
	if err != nil {
		return nil, err
	}
	series, err := s.seriesOf(ctx, v, in.key(), from, to)
	if err != nil {
		return nil, historyProblem(err)
	}
	out := api.UsageHistory{Job: in.key(), Period: usagePeriod(series.Period), Step: durationOf(float64(series.Step)),
		Points: make([]api.UsageAverage, len(series.Points))}
	hasRun := false
	for i, p := range series.Points {
		out.Points[i], hasRun = averageOf(p), hasRun || p.TaskTime > 0
	}
	if _, err := in.lookup(v); err != nil && !hasRun {
		return nil, err
	}
	out.Deploys, out.MoreDeploys, err = s.deployMarks(ctx, v, in.key(), min(series.From, s.PastUsage.Now()), to)
	if err != nil {
		return nil, historyProblem(err)
	}
	return reply(out), nil
}

// seriesOf returns the usage of a job. That of a workflow is the sum of its task jobs, including removed ones.
func (s usageHandlers) seriesOf(
	ctx context.Context, v *engine.View, job string, from, to int64,
) (*rollup.Series, error) {
	if j := v.Job(job); j != nil {
		if p := s.specs.Get(v.Deploy(job, j.Deploy)); p == nil || p.Spec.Kind != api.KindWorkflow {
			return s.PastUsage.Series(ctx, job, from, to)
		}
	}
	prefix, sees := api.PartKey(job, ""), callerOf(ctx).sees
	return s.PastUsage.SeriesOfAll(ctx, func(name string) bool {
		return name == job || strings.HasPrefix(name, prefix) && pastWorkflow(v, name) == job && sees(name)
	}, from, to)
}

func averageOf(p *rollup.Point) api.UsageAverage {
	amounts := func(cpu, memory, ms float64) api.CPUsAndMemory {
		return api.CPUsAndMemory{CPUs: roundTo(cpu/ms/1000, 4), Memory: fromMiB(memory / ms)}
	}
	covered := float64(p.Covered)
	out := api.UsageAverage{At: time.UnixMilli(p.Start).UTC(), Tasks: roundTo(p.TaskTime/covered, 4),
		Requested: amounts(p.RequestedCPU, p.RequestedMemory, covered), Measured: measuredShare(&p.Sums)}
	if out.Measured >= minMeasuredShare {
		out.Used = new(amounts(p.UsedCPU, p.UsedMemory, covered*out.Measured))
	}
	if p.CountedTime > 0 {
		out.Instances = &api.InstanceAverage{
			Ready: roundTo(p.ReadyTime/p.CountedTime, 4), Wanted: roundTo(p.WantedTime/p.CountedTime, 4),
		}
	}
	return out
}

// deployMarks returns the latest deploys of a job that began between two times, oldest first.
func (s usageHandlers) deployMarks(
	ctx context.Context, v *engine.View, job string, from, to int64,
) (marks []api.DeployMark, more bool, err error) {
	marks = []api.DeployMark{}
	add := func(d *record.Deploy) bool {
		if d.CreatedAt >= from && d.CreatedAt < to {
			marks = append(marks, api.DeployMark{Number: d.Number, At: time.UnixMilli(d.CreatedAt).UTC()})
		}
		return true
	}
	v.Deploys(job, add)
	if s.History != nil {
		f := api.HistoryFilter{Job: job, From: time.UnixMilli(from), Limit: maxDeployMarks}
		if to != rollup.Forever {
			f.To = time.UnixMilli(to)
		}
		past, next, err := s.History.Deploys(ctx, f)
		if err != nil {
			return nil, false, err
		}
		for _, d := range past {
			add(d)
		}
		more = next != ""
	}
	slices.SortFunc(marks, func(a, b api.DeployMark) int {
		return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Number, b.Number))
	})
	marks = slices.Compact(marks)
	return marks[max(len(marks)-maxDeployMarks, 0):], more || len(marks) > maxDeployMarks, nil
}

// JobFilterParams selects jobs.
type JobFilterParams struct {
	Job   string `query:"job" doc:"Pattern of jobs: web/prod/*"`
	Team  string `query:"team" doc:"Team that owns the job"`
	Stage string `query:"stage" doc:"Stage of the job"`
}

// matcher returns a function that reports whether a job matches, and the caller may see it.
func (p JobFilterParams) matcher(ctx context.Context) (func(job string) bool, error) {
	matches, err := jobGlob(p.Job)
	sees := callerOf(ctx).sees
	return func(job string) bool {
		team, stage, _ := api.JobKey(job).Split()
		return (p.Team == "" || p.Team == team) && (p.Stage == "" || p.Stage == stage) && matches(job) && sees(job)
	}, err
}

// matcherWithTaskJobs is like matcher, but a workflow brings along its task jobs, and a service that of update.before.
func (p JobFilterParams) matcherWithTaskJobs(ctx context.Context, v *engine.View) (func(job string) bool, error) {
	matches, err := p.matcher(ctx)
	sees := callerOf(ctx).sees
	return func(job string) bool {
		owner := pastWorkflow(v, job)
		return matches(job) || owner != "" && matches(owner) && sees(job)
	}, err
}

type usageTotalsInput struct {
	ReadParams
	JobFilterParams
	PeriodParams
	By string `query:"by" enum:"job,team" default:"job" doc:"What each item is"`
}

func (s usageHandlers) getUsageTotals(
	ctx context.Context, v *engine.View, in *usageTotalsInput,
) (*opResponse[api.UsageTotals], error) {
	matches, err := in.matcherWithTaskJobs(ctx, v)
	if err != nil {
		return nil, err
	}
	from, to, err := in.parse(s.PastUsage.Now(), 30*rollup.Day)
	if err != nil {
		return nil, err
	}
	jobs, period, err := s.PastUsage.Totals(ctx, from, to)
	if err != nil {
		return nil, historyProblem(err)
	}
	var total rollup.Sums
	groups := rollup.Jobs{}
	for name, sums := range jobs {
		if sums.TaskTime == 0 || !matches(name) { // a refund can leave a job without any time
			continue
		}
		if in.By == "team" {
			name = api.JobKey(name).Team()
		}
		groups.Of(name).Add(sums)
		total.Add(sums)
	}
	out := api.UsageTotals{Period: usagePeriod(period), Items: []api.UsageTotal{}, Total: totalOf(&total)}
	for name, sums := range groups {
		item := totalOf(sums)
		item.Team = name
		if in.By != "team" {
			item.Team, item.Job, item.Removed = api.JobKey(name).Team(), name, v.Job(name) == nil
		}
		out.Items = append(out.Items, item)
	}
	slices.SortFunc(out.Items, func(a, b api.UsageTotal) int {
		return cmp.Or(cmp.Compare(b.Requested.CPUHours, a.Requested.CPUHours), cmp.Compare(a.Team, b.Team),
			cmp.Compare(a.Job, b.Job))
	})
	return reply(out), nil
}

func totalOf(s *rollup.Sums) api.UsageTotal {
	const hour = float64(rollup.Hour)
	hours := func(cpu, memory float64) api.ResourceHours {
		return api.ResourceHours{CPUHours: roundTo(cpu/1000/hour, 6), GiBHours: roundTo(memory/1024/hour, 6)}
	}
	out := api.UsageTotal{TaskHours: roundTo(s.TaskTime/hour, 6), Requested: hours(s.RequestedCPU, s.RequestedMemory),
		Measured: measuredShare(s)}
	if s.MeasuredTime > 0 {
		out.Used = new(hours(s.UsedCPU, s.UsedMemory))
	}
	return out
}
