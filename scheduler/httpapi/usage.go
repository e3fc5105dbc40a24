package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/query/attention"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage"
)

type usageInput struct {
	ReadParams
	JobFilterParams
	Host   string `query:"host" doc:"Host name of the agent that runs the tasks"`
	Task   string `query:"task" maxLength:"255" doc:"ID of one task"`
	By     string `query:"by" enum:"task,job" default:"task" doc:"What each item is"`
	Sort   string `query:"sort" enum:"cpus,memory,disk" default:"cpus" doc:"Resource to sort by, most used first"`
	Points bool   `query:"points" doc:"Include the points of the last hour"`
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"How many items to return at most"`
}

// resourceUsage is the resource usage of a task, or of all tasks of a job.
type resourceUsage struct {
	task      *record.Task // one of them
	tasks     int
	now       usage.Sample
	at        time.Time
	requested placement.Amounts
	hour      usage.Hour
}

func (u *resourceUsage) add(other *resourceUsage) {
	u.tasks += other.tasks
	u.now = u.now.Plus(other.now)
	if u.at.IsZero() || other.at.Before(u.at) {
		u.at = other.at
	}
	u.requested = u.requested.Plus(other.requested)
	u.hour.Add(&other.hour)
}

func (s clusterHandlers) getUsage(
	ctx context.Context, v *engine.View, in *usageInput,
) (*opResponse[api.UsageReport], error) {
	matchesJob, err := in.matcher(ctx)
	if err != nil {
		return nil, err
	}
	matches := func(t *record.Task) bool { return (in.Host == "" || in.Host == t.Host) && matchesJob(t.Job) }
	var all []*resourceUsage
	var total resourceUsage
	unmeasured, unreported := s.forEachMeasured(v, in, matches, func(u *resourceUsage) {
		total.add(u)
		if last := len(all) - 1; in.By == "job" && last >= 0 && all[last].task.Job == u.task.Job { // sorted by job
			all[last].add(u)
		} else {
			all = append(all, u)
		}
	})
	slices.SortStableFunc(all, func(a, b *resourceUsage) int {
		return cmp.Compare(amountOf(b.now, in.Sort), amountOf(a.now, in.Sort))
	})
	limit := cmp.Or(in.Limit, 100)
	out := reply(api.UsageReport{Items: []api.Usage{}, More: len(all) > limit, Total: total.report(in.Points),
		Unmeasured: unmeasured, Unreported: unreported})
	for _, u := range all[:min(len(all), limit)] {
		item := u.report(in.Points)
		item.Job = u.task.Job
		if in.By != "job" {
			item.Task, item.Host, item.Run = u.task.Id, u.task.Host, u.task.Run
			if n := int(u.task.Instance); u.task.Run == "" {
				item.Instance = &n
			}
		}
		if in.Task != "" && u.task.GetProcesses() != "" {
			item.Processes = s.files.usageByProcess(ctx, v, u.task)
		}
		out.Body.Items = append(out.Body.Items, item)
	}
	return out, nil
}

// usageTimeout is how long to wait for an agent to return the per-process usage of a task.
const usageTimeout = 2 * time.Second

// usageByProcess returns the per-process usage that a task's executor has measured, or nil if its agent does not have
// it.
func (s fileHandlers) usageByProcess(ctx context.Context, v *engine.View, t *record.Task) (all []api.ProcessUsage) {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	box, err := s.sandboxOf(v, t)
	if err != nil {
		return nil
	}
	text, _, err := box.Read(ctx, api.UsageFile, 0, 64<<10)
	if err != nil || json.Unmarshal(text, &all) != nil { // the task can write there, too
		return nil
	}
	return all
}

// forEachMeasured yields the matching tasks that have been measured, by job, and counts the other running ones.
// unreported is how many of those their agents report no usage for.
func (s clusterHandlers) forEachMeasured(
	v *engine.View, in *usageInput, matches func(*record.Task) bool, yield func(*resourceUsage),
) (unmeasured, unreported int) {
	if s.Usage == nil {
		return 0, 0
	}
	var lookup *attention.ResourceLookup
	visit := func(t *record.Task) bool {
		now, at, known := s.Usage.Latest(t.Id)
		if !known && t.State == record.TaskState_TASK_STATE_RUNNING && matches(t) {
			unmeasured++
			if s.Usage.IsUnreported(t.Id) {
				unreported++
			}
		}
		if !known || !matches(t) {
			return true
		}
		if lookup == nil || lookup.Job() != t.Job {
			lookup = attention.NewResourceLookup(s.specs, v, t.Job)
		}
		u := &resourceUsage{task: t, tasks: 1, now: now, at: at, hour: s.Usage.Hour(t.Id)}
		if need := lookup.Get(t); need != nil {
			u.requested = need.Plus(v.Observed.Overhead)
		}
		yield(u)
		return true
	}
	switch {
	case in.Task != "":
		if t := v.Task(in.Task); t != nil {
			visit(t)
		}
	case in.Job != "" && v.Job(in.Job) != nil:
		v.JobTasks(in.Job, "", visit)
	default:
		v.Jobs("", func(j *record.Job) bool {
			v.JobTasks(j.Key, "", visit)
			return true
		})
	}
	return unmeasured, unreported
}

func amountOf(u usage.Sample, resource string) float32 {
	switch resource {
	case "memory":
		return u.Memory
	case "disk":
		return u.Disk
	}
	return u.CPUs
}

func (u *resourceUsage) report(points bool) api.Usage {
	out := api.Usage{Tasks: u.tasks, Asked: resources(u.requested), Now: usedOf(u.now), Peak: usedOf(u.hour.Peak())}
	if u.tasks == 0 {
		return out
	}
	at := u.at.UTC().Truncate(time.Millisecond)
	out.At = &at
	if !points {
		return out
	}
	begin := time.Now().UTC().Truncate(usage.Width).Add(-(usage.Points - 1) * usage.Width)
	for i, point := range u.hour {
		if point.Memory > 0 {
			out.Points = append(out.Points, api.UsagePoint{
				At: begin.Add(time.Duration(i) * usage.Width), Used: usedOf(point),
			})
		}
	}
	return out
}

func usedOf(u usage.Sample) api.Used {
	out := api.Used{CPUs: float64(int(u.CPUs*1000+.5)) / 1000, Memory: wholeKiB(u.Memory)}
	if u.Disk >= 0 && u.Memory > 0 {
		disk := wholeKiB(u.Disk)
		out.Disk = &disk
	}
	return out
}

func wholeKiB(bytes float32) api.Bytes { return api.Bytes(bytes) / api.KiB * api.KiB }
