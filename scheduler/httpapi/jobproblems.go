package httpapi

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	plaintext "github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file describes the problems in a job's own records, which are cached with its facts. Readers use attentionOf.

// maxAttentionMessage limits the message about a problem, in bytes.
const maxAttentionMessage = 600

// problemMessage joins the parts that are not empty into one line.
func problemMessage(parts ...string) string {
	parts = slices.DeleteFunc(parts, func(s string) bool { return s == "" })
	return plaintext.OneLine(strings.Join(parts, ": "), maxAttentionMessage)
}

func quarantineProblem(reason string, since time.Time) api.Attention {
	return api.Attention{Reason: api.AttentionQuarantined, Message: problemMessage("quarantined", reason), At: &since}
}

// sidecarFailure is api.Task.SidecarFailure for a record. It decodes nothing for healthy tasks.
func sidecarFailure(r *record.Task) string {
	reported := r.GetProcesses()
	if !strings.Contains(reported, string(api.ProcessRestarting)) &&
		!strings.Contains(reported, string(api.ProcessFailed)) && !strings.Contains(reported, `"check":`) {
		return ""
	}
	t := api.Task{State: record.StateName(r.State)}
	if json.Unmarshal([]byte(reported), &t.Processes) != nil {
		return ""
	}
	return t.SidecarFailure()
}

// taskProblems returns the problems of a job's live tasks. sidecar is a task with a failing sidecar, or nil.
func taskProblems(v *engine.View, r *record.Job, counts api.Counts, sidecar *record.Task) (all []api.Attention) {
	if counts.Failing > 0 || r.Failing {
		all = append(all, failingTasksProblem(v, r.Key, counts.Failing))
	}
	if counts.Unreachable > 0 {
		t := newestTask(v, r.Key, record.TaskState_TASK_STATE_UNREACHABLE)
		detail := "Mesos has lost contact with the agent on " + t.Host // its "health check" is not the job's
		if n := counts.UnconfirmedEndpoints; n > 0 {
			detail = "most agents vanished together, so check the network of the Mesos master; " +
				english.Plural(n, "endpoint stays", "endpoints stay") + " in routing, unconfirmed"
		}
		all = append(all,
			api.Attention{Reason: api.AttentionTasksUnreachable, Task: t.Id, At: record.OptionalTime(t.StateAt),
				Message: problemMessage(english.Plural(counts.Unreachable, "task is", "tasks are")+" unreachable",
					detail)})
	}
	if sidecar != nil {
		all = append(all, api.Attention{Reason: api.AttentionSidecarFailing, Task: sidecar.Id,
			Message: problemMessage(sidecarFailure(sidecar))})
	}
	return all
}

// failingTasksProblem describes a crash loop. failing counts the tasks in it that are not ready.
func failingTasksProblem(v *engine.View, job string, failing int) api.Attention {
	summary := "instances failed repeatedly, and are not stable yet"
	if failing > 0 {
		summary = english.Plural(failing, "task keeps failing", "tasks keep failing")
	}
	t := newestTask(v, job, record.TaskState_TASK_STATE_FAILED)
	if t == nil {
		t = newestTask(v, job, record.TaskState_TASK_STATE_LOST)
	}
	if host := sharedHost(v, job, t.GetDeploy()); host != "" {
		summary += " (on " + host + ")"
	}
	return api.Attention{Reason: api.AttentionTasksFailing, Task: t.GetId(), At: record.OptionalTime(t.GetEndedAt()),
		Message: problemMessage(summary, t.GetMessage())}
}

// newestTask returns the job's task that entered a state last, or nil if none is in it.
func newestTask(v *engine.View, job string, state record.TaskState) (newest *record.Task) {
	v.JobTasks(job, "", func(t *record.Task) bool {
		if t.State == state && t.StateAt >= newest.GetStateAt() {
			newest = t
		}
		return true
	})
	return newest
}

// runProblems returns the unresolved failures that core has recorded for a job, newest first. blocked may be nil.
func runProblems(r *record.Job, blocked *record.Run) (all []api.Attention) {
	for _, set := range slices.Backward(r.Results.GetFailures()) {
		f := set.Newest()
		a := api.Attention{
			Group: set.Group, Run: f.GetId(), At: record.OptionalTime(cmp.Or(f.GetEndedAt(), set.FailedAt)),
		}
		var summary string
		switch {
		case set.Group != "":
			a.Reason, summary = api.AttentionGroupFailed,
				english.Plural(set.Count(), "run", "runs")+" of "+set.Group+" failed"
		case f.GetMissed():
			a.Reason, summary = api.AttentionRunMissed, "run was missed"
		default:
			a.Reason, summary = api.AttentionRunFailed, "run failed"
		}
		if f.GetDate() != "" {
			summary += " (" + f.Date + ")"
		}
		a.Message = problemMessage(summary, f.GetParameters(), f.GetReason())
		all = append(all, a)
	}
	if blocked != nil && !r.Paused {
		all = append(all,
			api.Attention{Reason: api.AttentionRunBlocked, Run: blocked.Id, At: record.OptionalTime(blocked.CreatedAt),
				Message: problemMessage("run is blocked", blocked.Reason)})
	}
	if r.Late && !r.Paused {
		all = append(all, api.Attention{Reason: api.AttentionRunLate, At: second(r.AwaitsSuccess),
			Message: "run is late: none has succeeded within schedule.succeed_within"})
	}
	return all
}

// teardownProblems returns the unresolved failures of a workflow's teardowns, newest first.
func teardownProblems(r *record.Job) (all []api.Attention) {
	for _, t := range slices.Backward(r.Results.GetFailedTeardowns()) {
		summary := "resources may remain"
		if r.Removing {
			summary += ", and the removal waits until you mark the teardown"
		}
		all = append(all, api.Attention{Reason: api.AttentionTeardownFailed, Run: t.Run, Teardown: t.Task,
			At: record.OptionalTime(t.FailedAt), Message: problemMessage(summary, "teardown "+t.Reason)})
	}
	return all
}

// lastResult returns a job's newest unresolved failure, or else how its last run ended. It is nil before the first.
func lastResult(r *record.Job) *api.RunResult {
	if sets := r.Results.GetFailures(); len(sets) > 0 {
		set := slices.MaxFunc(sets, func(a, b *record.FailureSet) int { return cmp.Compare(a.FailedAt, b.FailedAt) })
		result := &api.RunResult{State: "failed", Group: set.Group, EndedAt: millis(set.FailedAt)}
		if f := set.Newest(); set.Group == "" {
			result.Run, result.EndedAt = f.GetId(), millis(f.GetEndedAt())
			if f.GetMissed() {
				result.State = "missed"
			}
		}
		return result
	}
	last := r.Results.GetLast()
	if last == nil {
		return nil
	}
	result := &api.RunResult{State: "succeeded", Run: last.Run, Group: last.Group, EndedAt: millis(last.EndedAt)}
	if last.Cancelled {
		result.State = "cancelled"
	}
	return result
}

// sharedHost returns the host of a job's failed tasks, or "" unless there are several, and all on that host.
func sharedHost(v *engine.View, job string, deploy uint32) (host string) {
	failures := map[string]int{}
	v.JobTasks(job, "", func(t *record.Task) bool {
		if t.Deploy == deploy && t.Fault != record.Fault_FAULT_UNSPECIFIED {
			host = t.Host
			failures[host]++
		}
		return len(failures) <= 1
	})
	if len(failures) > 1 || failures[host] < 2 {
		return ""
	}
	return host
}
