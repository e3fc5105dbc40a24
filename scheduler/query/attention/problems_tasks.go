package attention

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file describes the problems of a job's tasks, which are cached with its facts. Readers use Finder.OfJob.

// signsOfFailure are the texts of which the JSON of a failing sidecar has at least one.
var signsOfFailure = []string{string(api.ProcessRestarting), string(api.ProcessFailed), `"check":`, `"failures":`}

// sidecarFailure is api.Task.SidecarFailure for a record. It decodes nothing for healthy tasks.
func sidecarFailure(r *record.Task) string {
	reported := r.GetProcesses()
	isReported := func(sign string) bool { return strings.Contains(reported, sign) }
	if !slices.ContainsFunc(signsOfFailure, isReported) {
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
				Message: Message(english.Plural(counts.Unreachable, "task is", "tasks are")+" unreachable",
					detail), Diagnosis: diagnoseUnreachable(v, r.Key, counts)})
	}
	if sidecar != nil {
		all = append(all, api.Attention{Reason: api.AttentionSidecarFailing, Task: sidecar.Id,
			Message:   Message(sidecarFailure(sidecar)),
			Diagnosis: diagnose.Because(diagnose.OfSidecars(sidecar), "The task runs without a working sidecar.")})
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
		Message: Message(summary, t.GetMessage()), Diagnosis: diagnoseCrashLoop(v, job, t)}
}

// diagnoseCrashLoop returns why the instances or runs in a crash loop have failed last. newest is the job's task that
// failed last, or nil.
func diagnoseCrashLoop(v *engine.View, job string, newest *record.Task) api.Diagnosis {
	type owner struct {
		run      string
		instance uint32
	}
	var looping []owner
	lastFailures := map[owner]*record.Task{}
	v.JobTasks(job, "", func(t *record.Task) bool {
		isLooping := !t.State.Terminal() && t.QuickFailures >= instance.CrashLoopFailures
		switch o := (owner{t.Run, t.Instance}); {
		case diagnose.HasFailed(t) && t.EndedAt >= lastFailures[o].GetEndedAt():
			lastFailures[o] = t
		case isLooping && len(looping) < diagnose.MaxEvidence:
			looping = append(looping, o)
		}
		return true
	})
	var all []api.Diagnosis
	for _, o := range looping {
		all = append(all, diagnose.OfEnded(lastFailures[o]))
	}
	root := cmp.Or(diagnose.Combine(all), diagnose.OfEnded(newest),
		diagnose.Unexplained(job, "The tasks that failed are no longer kept."))
	return diagnose.Because(root, diagnose.KeepsFailing)
}

func diagnoseUnreachable(v *engine.View, job string, counts api.Counts) api.Diagnosis {
	var first *record.Task
	hosts := map[string]bool{}
	v.JobTasks(job, "", func(t *record.Task) bool {
		if t.State == record.TaskState_TASK_STATE_UNREACHABLE {
			first, hosts[t.Host] = cmp.Or(first, t), true
		}
		return true
	})
	d := diagnose.OfUnreachable(first)
	switch {
	case counts.UnconfirmedEndpoints > 0:
		d = api.Diagnosis{Cause: "Mesos has lost contact with most agents at once.",
			NextStep: "Check the network of the Mesos master.", Command: "perigee agent list"}
	case len(hosts) > 1:
		d = api.Diagnosis{Cause: fmt.Sprintf("Mesos has lost contact with the agents on %d machines.", len(hosts)),
			NextStep: "Check the machines and their network.", Command: "perigee explain " + job}
	}
	return diagnose.Because(d, english.Plural(counts.Unreachable, "task is", "tasks are")+" unreachable.")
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
