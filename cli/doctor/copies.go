package doctor

import (
	"context"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// checkCopies warns of jobs whose disk limit may have been sized for mounted artifacts. Only executors know the size of
// an unpacked artifact, and nobody knows what a task will write, so it names each job that has not chosen.
func (d *doctor) checkCopies(context.Context) []Finding {
	var jobs []string
	for _, spec := range d.specs {
		for _, program := range spec.Programs() {
			if diskDecidesArtifacts(program) {
				jobs = append(jobs, spec.Job)
				break
			}
		}
	}
	if len(jobs) == 0 {
		return nil
	}
	const advice = "set copy: true on their artifacts, and leave room for them in resources.disk; " +
		"or mount them with copy: false. See docs/users/artifacts.md#mounted-or-copied"
	return []Finding{warning(advice,
		"copies of artifacts may take up to a quarter of resources.disk, and push these jobs over that limit: %s",
		strings.Join(jobs, ", "))}
}

func diskDecidesArtifacts(s *api.Spec) bool {
	isCached := slices.ContainsFunc(s.Artifacts, func(a api.Artifact) bool { return a.SHA256 != "" })
	hasChosen := slices.ContainsFunc(s.Artifacts, func(a api.Artifact) bool { return a.Copy != nil })
	return isCached && !hasChosen && s.Needs().Disk > 0
}
