package config

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/internal/english"
)

// maxRepeatsListed is how many further places of a repeated problem an error names.
const maxRepeatsListed = 5

// mergeRepeated keeps the first of the problems that differ only in their place and their job, and adds the others to
// its context.
func mergeRepeated(problems []Problem) (merged []Problem) {
	first, places := map[string]int{}, map[int][]string{}
	for _, p := range problems {
		key := p.Path + ": " + p.messageWithoutJob()
		i, ok := first[key]
		if !ok {
			first[key] = len(merged)
			merged = append(merged, p)
			continue
		}
		place := p.Where
		if len(p.jobs) > 0 && place == merged[i].Where { // a template
			place = p.jobs[0]
		}
		places[i] = append(places[i], place)
	}
	for i, others := range places {
		merged[i].Context = append(slices.Clip(merged[i].Context),
			"the same in "+english.List(slices.Compact(others), maxRepeatsListed))
	}
	return merged
}

func (p Problem) messageWithoutJob() string {
	if len(p.jobs) == 0 {
		return p.Message
	}
	job := p.jobs[0]
	return strings.NewReplacer(strconv.Quote(job), "", strconv.Quote(path.Base(job)), "").Replace(p.Message)
}
