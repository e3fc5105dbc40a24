package cli

import "github.com/perigee-sched/perigee/api"

// These functions format the resources that a task requested, and those it used until it ended. They return "" if the
// value is unknown.

func memoryRequested(t *api.Task) string {
	if t.Asked == nil {
		return ""
	}
	return formatSize(t.Asked.Memory)
}

func memoryUsed(t *api.Task) string {
	if t.Used == nil {
		return ""
	}
	return formatSize(t.Used.Memory)
}

func cpusRequested(t *api.Task) string {
	if t.Asked == nil {
		return ""
	}
	return formatNumber(t.Asked.CPUs)
}

// cpusUsed returns the average while the main process ran.
func cpusUsed(t *api.Task) string {
	if t.Used == nil || t.RunningAt == nil || t.EndedAt == nil || !t.EndedAt.After(*t.RunningAt) {
		return ""
	}
	return formatCores(t.Used.CPUSeconds / t.EndedAt.Sub(*t.RunningAt).Seconds())
}
