package migrate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// DeduplicateNames sorts jobs by their old names, and appends a number to each new name that an earlier job already
// has.
func DeduplicateNames(jobs []*Job) {
	slices.SortFunc(jobs, func(a, b *Job) int { return cmp.Compare(a.From, b.From) })
	taken := map[string]string{}
	for _, j := range jobs {
		name := j.Spec.Job
		if first := taken[name]; first != "" {
			for n := 2; taken[j.Spec.Job] != ""; n++ {
				number := fmt.Sprintf("-%d", n)
				begin := strings.LastIndexByte(name, '/') + 1
				j.Spec.Job = name[:begin] +
					strings.TrimRight(name[begin:min(len(name), begin+api.MaxJobSegment-len(number))], "-") + number
			}
			j.AddNote(Decide, "name", "%s would be %s, too, like %s: choose names for both", j.From, name, first)
		}
		taken[j.Spec.Job] = j.From
	}
}
