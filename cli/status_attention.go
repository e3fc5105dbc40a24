package cli

import (
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// printImpactCounts prints how many jobs are affected at each level, if any are.
func printImpactCounts(o *output, counts []api.ImpactCount) {
	var parts []string
	for _, c := range counts {
		parts = append(parts, o.paint(impactStyle(c.Level), c.String()))
	}
	if len(parts) > 0 {
		o.println(strings.Join(parts, ", "))
	}
}

func impactStyle(l api.ImpactLevel) textStyle { return severityStyles[l.Health().Severity()] }

// printJobAttention prints the problems of a job, each cause once.
func printJobAttention(o *output, j *api.Job) {
	if j.Quarantine != nil {
		printQuarantines(o, *j.Quarantine)
	}
	problems := slices.DeleteFunc(slices.Clone(j.Attention), func(a api.Attention) bool {
		return a.Reason == api.AttentionQuarantined
	})
	for _, a := range api.MergeByCause(problems) {
		o.println()
		printDiagnosis(o, "", diagnosisOf(a))
	}
	if len(problems) > 0 {
		o.println()
	}
}
