package cli

import (
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// limitReasonPrefix begins Mesos's reasons for a task that has exceeded its own memory, disk or other limit.
const limitReasonPrefix = "CONTAINER_LIMITATION"

// describeSharedHost names the host on which most of a job's failed tasks ran. It returns "" if none stands out.
func describeSharedHost(tasks []api.Task) string {
	byHost, total, top := map[string]int{}, 0, ""
	for _, t := range tasks {
		couldNotStart := t.State == "lost" && t.RunningAt == nil
		if t.Host == "" || !t.Failed() && !couldNotStart {
			continue
		}
		if strings.HasPrefix(t.Reason, limitReasonPrefix) { // it would have happened on any agent
			continue
		}
		total++
		byHost[t.Host]++
		if byHost[t.Host] > byHost[top] {
			top = t.Host
		}
	}
	const minFailures = 2
	const minPercent = 75
	if n := byHost[top]; n < minFailures || 100*n < minPercent*total {
		return ""
	}
	return fmt.Sprintf("%d of its last %d failures were on %s: see `perigee agent show %[3]s`.", byHost[top], total, top)
}
