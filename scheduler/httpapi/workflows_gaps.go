package httpapi

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/interval"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

type listGapsInput struct {
	JobPath
	ReadParams
	LostDates bool `query:"lost_dates" doc:"Instead, list the intervals in which a change of schedule lost dates"`
}

// listGaps lists the ranges of intervals that have neither a successful nor an unfinished run.
func (s workflowHandlers) listGaps(
	_ context.Context, v *engine.View, in *listGapsInput,
) (*opResponse[api.Page[api.Gap]], error) {
	if err := s.checkWorkflow(v, in.JobPath); err != nil {
		return nil, err
	}
	job, coverage, gaps := v.Job(in.key()), v.Coverage(in.key()), []api.Gap{}
	timeline, since := s.timelineOf(v, job), interval.KnownSince(coverage)
	if timeline != nil && in.LostDates {
		return singlePage(lostDates(job, timeline)), nil
	}
	if timeline == nil || since == 0 {
		return singlePage(gaps), nil
	}
	spans := slices.Clone(coverage.Spans)
	v.RunsDescending(job.Key, "", func(r *record.Run) bool {
		if !r.State.Terminal() && r.Since != 0 {
			spans = append(spans, &record.Span{Since: r.Since, Through: r.Instant})
		}
		return true
	})
	through := timeline.Before(max(job.DecidedThrough, timeline.RemovedAt()) + 1)
	for _, gap := range interval.Gaps(spans, since, through) {
		gaps = append(gaps, api.Gap{RunInterval: runInterval(gap.Since, gap.Through, timeline.Zone(gap.Since)),
			Command:      timeline.BackfillCommand(job.Key, gap.Since, gap.Through),
			Prerequisite: backfillPrerequisite(job, timeline)})
	}
	return singlePage(gaps), nil
}

// backfillPrerequisite returns what a user must do before a workflow accepts a backfill, or "".
func backfillPrerequisite(job *record.Job, timeline *interval.Timeline) string {
	var steps []string
	if timeline.RemovedAt() != 0 {
		steps = append(steps, "deploy the workflow with a schedule")
	}
	if job.Paused {
		steps = append(steps, "resume the workflow")
	}
	return strings.Join(steps, " and ")
}

// lostDates returns the intervals of a workflow in which dates have no run.
func lostDates(job *record.Job, timeline *interval.Timeline) []api.Gap {
	all := []api.Gap{}
	for _, loss := range timeline.Losses(math.MinInt64, math.MaxInt64) {
		gap := api.Gap{RunInterval: runInterval(loss.Since, loss.Through, timeline.Zone(loss.Since)),
			Command: loss.SplitCommand(job.Key), Prerequisite: backfillPrerequisite(job, timeline),
			Lost: &api.LostDates{Warning: loss.Warning(job.Key)}}
		for _, date := range loss.Dates {
			gap.Lost.Dates = append(gap.Lost.Dates, date.Format(time.DateOnly))
		}
		all = append(all, gap)
	}
	return all
}

// timelineOf returns the timeline of a job, nil if it has neither a schedule nor past ones. job may be nil.
func (s *handlerDeps) timelineOf(v *engine.View, job *record.Job) *interval.Timeline {
	if job == nil {
		return nil
	}
	p := s.specs.Get(v.Deploy(job.Key, job.Deploy))
	if p == nil || p.Spec.Schedule == nil && len(job.PastSchedules) == 0 {
		return nil
	}
	// Core quarantines a job with an unknown zone.
	timeline, _ := interval.NewTimeline(job.PastSchedules, p.Spec.Schedule)
	return timeline
}
