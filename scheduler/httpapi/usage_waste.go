package httpapi

import (
	"cmp"
	"context"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/query/sizing"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
)

type wasteInput struct {
	ReadParams
	JobFilterParams
	Limit int `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"How many jobs to return at most"`
}

func (s usageHandlers) getWaste(
	ctx context.Context, v *engine.View, in *wasteInput,
) (*opResponse[api.WasteReport], error) {
	matches, err := in.matcherWithTaskJobs(ctx, v)
	if err != nil {
		return nil, err
	}
	// The jobs by how far back they are judged. An earlier job of the same name says nothing about one.
	windows := map[int64]map[string]rollup.JobTimes{sizing.ServiceWindow: {}, sizing.RunWindow: {}}
	jobs := map[string]sizing.Job{}
	v.Jobs("", func(j *record.Job) bool {
		d := v.Deploy(j.Key, j.Deploy)
		if p := s.specs.Get(d); p != nil && j.OneOff == "" && matches(j.Key) {
			job := sizing.Job{Spec: &p.Spec, Record: j, DeployedAt: d.CreatedAt}
			if before := s.beforeRunBy(v, j); before != nil {
				if before.Resources == nil { // the advice for its service covers it
					return true
				}
				job.IsBefore = true
			}
			jobs[j.Key] = job
			windows[job.Window()][j.Key] = rollup.JobTimes{Created: j.CreatedAt, Deployed: d.CreatedAt}
		}
		return true
	})
	if err := s.addBeforePeaks(ctx, v, jobs); err != nil {
		return nil, historyProblem(err)
	}
	out := api.WasteReport{Items: []api.Waste{}}
	for window, times := range windows {
		used, newRuns, period, err := s.PastUsage.Recent(ctx, s.PastUsage.Now()-window, times)
		if err != nil {
			return nil, historyProblem(err)
		}
		for name := range times {
			job := jobs[name]
			job.NewRuns = newRuns[name]
			covered := addUnrecordedRuns(v, &job, used, period)
			sums := used[name]
			if sums == nil {
				continue
			}
			addRetainedPeaks(v, &job, sums, period.From)
			switch w, isMeasured := job.Advise(sums, covered); {
			case !isMeasured:
				out.Unmeasured++
			case w != nil:
				out.Items = append(out.Items, *w)
			}
		}
	}
	var total placement.Amounts
	for i := range v.Observed.Agents {
		total = total.Plus(v.Observed.Agents[i].Total)
	}
	share := func(w *api.Waste) float64 { // of the cluster
		return w.Wasted.CPUs*1000/max(float64(total.CPUs), 1) +
			w.Wasted.Memory.Mebi()*1000/max(float64(total.Memory), 1)
	}
	slices.SortFunc(out.Items, func(a, b api.Waste) int {
		return cmp.Or(cmp.Compare(share(&b), share(&a)), cmp.Compare(a.Job, b.Job))
	})
	if limit := cmp.Or(in.Limit, 100); len(out.Items) > limit {
		out.Items, out.More = out.Items[:limit], true
	}
	return reply(out), nil
}

// beforeRunBy returns the update.before that a job runs for its service, or nil if it is another kind of job.
func (s usageHandlers) beforeRunBy(v *engine.View, j *record.Job) *api.Before {
	if j.Workflow == "" {
		return nil
	}
	p := s.specs.Get(v.Deploy(j.Workflow, v.Job(j.Workflow).GetDeploy()))
	if p == nil {
		return nil
	}
	return p.Spec.Before()
}

// addBeforePeaks sets Before for the services whose update.before inherits their resources. It runs only in deploys, so
// its retained tasks count however old they are.
func (s usageHandlers) addBeforePeaks(ctx context.Context, v *engine.View, jobs map[string]sizing.Job) error {
	times, services := map[string]rollup.JobTimes{}, map[string]sizing.Job{}
	for name, job := range jobs {
		if before := job.Spec.Before(); before != nil && before.Resources == nil {
			key := api.PartKey(name, api.BeforeTask)
			times[key], services[key] = rollup.JobTimes{Created: job.Record.CreatedAt}, job
		}
	}
	if len(times) == 0 {
		return nil
	}
	used, _, _, err := s.PastUsage.Recent(ctx, s.PastUsage.Now()-sizing.RunWindow, times)
	if err != nil {
		return err
	}
	for key, job := range services {
		sums := used.Of(key)
		v.JobTasks(key, "", func(t *record.Task) bool {
			sums.Add(usage.OfEndedRun(t))
			return true
		})
		job.Before = &sizing.Before{PeakMemory: api.Bytes(sums.PeakMemory) * api.MiB, IsKnown: sums.RunsWithPeak > 0}
		jobs[job.Record.Key] = job
	}
	return nil
}

// addRetainedPeaks adds the peak memory of the tasks that are live, or have ended after from. The recorded usage has it
// only some time after a task's end.
func addRetainedPeaks(v *engine.View, job *sizing.Job, sums *rollup.Sums, from int64) {
	v.JobTasks(job.Record.Key, "", func(t *record.Task) bool {
		if t.Sized || t.State.Terminal() && t.EndedAt <= from {
			return true
		}
		sums.PeakMemory = max(sums.PeakMemory, usage.PeakMemory(t))
		if t.Run == "" && t.State == record.TaskState_TASK_STATE_RUNNING && t.PeakMemory == 0 {
			job.HasUnknownPeak = true
		}
		return true
	})
}

// addUnrecordedRuns adds the retained runs that ended before usage was first recorded. Without
// them, a weekly cron would get no advice for weeks. It returns the period that the job's sums then cover.
func addUnrecordedRuns(v *engine.View, job *sizing.Job, used rollup.Jobs, p rollup.Period) rollup.Period {
	recordedSince := cmp.Or(p.Since, rollup.Forever)
	if job.Spec.Kind == api.KindService || recordedSince <= max(p.From, job.Record.CreatedAt) {
		return p
	}
	v.JobTasks(job.Record.Key, "", func(t *record.Task) bool {
		isUnrecorded := t.EndedAt > p.From && t.EndedAt < recordedSince
		if t.LaunchedAt == 0 || !isUnrecorded {
			return true
		}
		sums := usage.OfEndedRun(t)
		used.Of(t.Job).Add(sums)
		if t.LaunchedAt >= job.DeployedAt {
			job.NewRuns += sums.Runs
		}
		p.Since = min(cmp.Or(p.Since, rollup.Forever), t.LaunchedAt)
		return true
	})
	return p
}
