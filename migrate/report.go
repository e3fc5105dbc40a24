package migrate

import (
	"fmt"
	"slices"
	"strings"
)

// headings are the report's section headings, by urgency.
var headings = map[Urgency]string{
	Missing: "## Missing\n\nPerigee has no equivalent, or it works differently. These jobs may not run as before.",
	Decide:  "## To decide\n\nEach needs a change in the job file, the build or the cluster, or a confirmation.",
	Changed: "## Changed\n\nThese work, but not exactly as before.",
	Ignored: "## Without effect\n\nThese are left out, because Perigee does not need them.",
}

// renderReport returns the migration report as Markdown, and the number of jobs that need attention.
func renderReport(from string, jobs []*Job) (text string, unresolved int) {
	var b strings.Builder
	for _, j := range jobs {
		if len(j.openIssues()) > 0 {
			unresolved++
		}
	}
	fmt.Fprintf(&b, "# Jobs from %s\n\n%d jobs. %d need attention; the others can be deployed as they are: "+
		"`perigee validate *.yaml` checks the files, and "+
		"`perigee plan FILE` shows what a deploy would do. The [last table](#files) lists these fields for each file.\n",
		from, len(jobs), unresolved)
	for _, u := range []Urgency{Missing, Decide, Changed, Ignored} {
		// A note that several jobs share is listed once.
		type group struct{ Note }
		var order []group
		jobsByNote := map[group][]string{}
		for _, j := range jobs {
			for i, n := range j.Notes {
				if g := (group{n}); n.Urgency == u && !slices.Contains(j.Notes[:i], n) {
					if jobsByNote[g] == nil {
						order = append(order, g)
					}
					jobsByNote[g] = append(jobsByNote[g], j.Spec.Job)
				}
			}
		}
		if len(order) == 0 {
			continue
		}
		fmt.Fprintf(&b, "\n%s\n\n| What | Why, and what to do | Jobs |\n| --- | --- | --- |\n", headings[u])
		for _, g := range order {
			fmt.Fprintf(&b, "| %s | %s | %s |\n",
				escapeCell(g.Subject), escapeCell(g.Detail), escapeCell(summarizeJobs(jobsByNote[g], len(jobs))))
		}
	}
	b.WriteString("\n## Files\n\n| Before | File | Missing, or to decide | Changed, or without effect |\n" +
		"| --- | --- | --- | --- |\n")
	for _, j := range jobs {
		fmt.Fprintf(&b, "| %s | [%s](%s) | %s | %s |\n",
			escapeCell(j.From), j.Spec.Job, j.File, escapeCell(strings.Join(j.openIssues(), ", ")),
			escapeCell(strings.Join(j.subjects(Changed, Ignored), ", ")))
	}
	return b.String(), unresolved
}

// openIssues returns the job's settings that were not translated or need a decision, without duplicates.
func (j *Job) openIssues() []string { return j.subjects(Missing, Decide) }

func (j *Job) subjects(urgencies ...Urgency) (all []string) {
	for _, n := range j.Notes {
		if slices.Contains(urgencies, n.Urgency) && !slices.Contains(all, n.Subject) {
			all = append(all, n.Subject)
		}
	}
	return all
}

// summarizeJobs lists the jobs that a note applies to, out of total jobs. It abbreviates a long list, since the table
// of files has every name.
func summarizeJobs(names []string, total int) string {
	const limit = 10
	switch {
	case len(names) == total && total > 1:
		return "all"
	case len(names) > limit:
		return fmt.Sprintf("%d jobs, such as %s", len(names), strings.Join(names[:3], ", "))
	}
	return strings.Join(names, ", ")
}

// escapeCell escapes s for a cell of a Markdown table.
func escapeCell(s string) string {
	return strings.NewReplacer("|", `\|`, "\n", " ", "<", "&lt;").Replace(s)
}
