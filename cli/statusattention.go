package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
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

// impactsOf returns the impacts of a summary, and how many more there are.
func impactsOf(s *api.Summary) (impacts []api.Impact, omitted int) {
	for _, c := range s.ImpactCounts {
		omitted += c.Total
	}
	return s.Impacts, omitted - len(s.Impacts)
}

// printImpacts lists what needs attention for scripts, in the scheduler's order, each with the next command.
func printImpacts(o *output, s *api.Summary) {
	impacts, omitted := impactsOf(s)
	if len(impacts) == 0 {
		return
	}
	t := o.table("NEEDS ATTENTION", "IMPACT", "SINCE", "CAUSE")
	for _, i := range impacts {
		cause := i.Cause.Message
		if i.More > 0 {
			cause += " (and " + english.Count(i.More, "other problem") + ")"
		}
		t.add(i.Cause.Subject(), describeImpact(i), o.since(i.Since), cause)
	}
	lines := t.lines()
	o.println("\n" + lines[0])
	for n, i := range impacts {
		o.println(lines[n+1])
		o.println("  perigee " + detailsCommand(i.Kind, i.Cause))
		o.printLines(diagnosisFields("  ", i.Cause.Diagnosis))
	}
	if omitted > 0 {
		o.printf("and %d more: `perigee job list --attention` lists all jobs with problems\n", omitted)
	}
}

func describeImpact(i api.Impact) string {
	text := cmp.Or(i.Level.Label(), "-")
	if i.Level.IsOutage() {
		text += fmt.Sprintf(", %d/%d ready", i.Ready, i.Wanted)
	}
	return text
}

// printJobAttention prints the problems of a job, each with the command that shows its details.
func printJobAttention(o *output, j *api.Job) {
	if j.Quarantine != nil {
		printQuarantines(o, *j.Quarantine)
	}
	problems := slices.DeleteFunc(slices.Clone(j.Attention), func(a api.Attention) bool {
		return a.Reason == api.AttentionQuarantined
	})
	if o.terminal {
		for _, a := range api.MergeByCause(problems) {
			o.println()
			printDiagnosis(o, "", diagnosisOf(a))
		}
		if len(problems) > 0 {
			o.println()
		}
		return
	}
	for _, a := range problems {
		o.printf("%s; see `perigee %s`\n", a.Message, detailsCommand(j.Kind, a))
	}
	for _, a := range api.MergeByCause(problems) {
		o.printLines(diagnosisFields("", a.Diagnosis))
	}
	if note := healthNote(o, *j); note != "" {
		o.println(note)
	}
}

func detailsCommand(kind api.Kind, a api.Attention) string {
	switch {
	case a.Reason == api.AttentionQuarantined:
		return "quarantine list"
	case a.Reason == api.AttentionIdentityFailing:
		return "identity show"
	case a.Host != "":
		return "agent show " + a.Host
	case a.Repository != "":
		return "repository show " + a.Repository
	case a.DeployGroup != "":
		return "deploy-group show " + a.DeployGroup
	case a.Volume != "":
		return "volume list " + a.Job
	case a.Deploy != 0:
		return fmt.Sprintf("deploy show %s %d", a.Job, a.Deploy)
	case a.Group != "":
		return fmt.Sprintf("run list %s --state failed --group '%s'", a.Job, strings.ReplaceAll(a.Group, "'", `'\''`))
	case a.Reason == api.AttentionTeardownFailed, a.Reason == api.AttentionRunFailed && kind == api.KindWorkflow:
		return "workflow show " + a.Job + "/" + a.Run
	case a.Reason == api.AttentionRunFailed:
		return "logs " + a.Job + "/" + a.Run
	case a.Reason == api.AttentionRunMissed, a.Reason == api.AttentionRunLate:
		return "run list " + a.Job
	}
	return "explain " + a.Job
}
