package buildname

import (
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// Summarize returns a job's builds in one line. If there are several, each has its number of tasks.
func Summarize(builds []api.Build) string {
	if len(builds) == 1 {
		return builds[0].Name
	}
	parts := make([]string, len(builds))
	for i, b := range builds {
		parts[i] = fmt.Sprintf("%s (%d)", b.Name, b.Tasks)
	}
	return strings.Join(parts, ", ")
}
