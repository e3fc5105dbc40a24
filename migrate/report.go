package migrate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/internal/english"
)

// headings are the report's section headings, by urgency.
var headings = map[Urgency]string{
	Missing: "## Missing\n\nPerigee has no equivalent, or it works differently. These jobs may not run as before.",
	Decide:  "## To decide\n\nEach needs a change in the job file, the build or the cluster, or a confirmation.",
	Prepare: "## To prepare\n\nWithout these, a deploy is rejected, does not finish, or harms the old job.",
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
	fmt.Fprintf(&b, "# Jobs from %s\n\n%s. %s attention; the others can be deployed as they are: "+
		"`perigee validate *.yaml` checks the files, and "+
		"`perigee plan FILE` shows what a deploy would do. The [last table](#files) lists these fields for each file.\n",
		from, english.Count(len(jobs), "job"), english.Plural(unresolved, "needs", "need"))
	for _, u := range []Urgency{Missing, Decide, Prepare, Changed, Ignored} {
		order, jobsByNote := groupNotes(jobs, func(n Note) bool { return n.Urgency == u })
		if len(order) == 0 {
			continue
		}
		fmt.Fprintf(&b, "\n%s\n\n| What | Why, and what to do | Jobs |\n| --- | --- | --- |\n", headings[u])
		for _, g := range order {
			fmt.Fprintf(&b, "| %s | %s | %s |\n",
				escapeCell(g.Subject), escapeCell(g.Detail), escapeCell(summarizeJobs(jobsByNote[g], len(jobs))))
		}
	}
	b.WriteString(renderUserGrants(jobs))
	b.WriteString(renderRoleGrants(jobs))
	b.WriteString("\n## Files\n\n| Before | File | Missing, or to decide | Changed, or without effect |\n" +
		"| --- | --- | --- | --- |\n")
	for _, j := range jobs {
		fmt.Fprintf(&b, "| %s | [%s](%s) | %s | %s |\n",
			escapeCell(j.From), j.Spec.Job, j.File, escapeCell(strings.Join(j.openIssues(), ", ")),
			escapeCell(strings.Join(j.subjects(Changed, Ignored), ", ")))
	}
	return b.String(), unresolved
}

// groupNotes returns the selected notes without duplicates, and the jobs that have each.
func groupNotes(jobs []*Job, selects func(Note) bool) (order []Note, jobsByNote map[Note][]string) {
	jobsByNote = map[Note][]string{}
	for _, j := range jobs {
		for i, n := range j.Notes {
			if selects(n) && !slices.Contains(j.Notes[:i], n) {
				if jobsByNote[n] == nil {
					order = append(order, n)
				}
				jobsByNote[n] = append(jobsByNote[n], j.Spec.Job)
			}
		}
	}
	return order, jobsByNote
}

// Summarize returns an indented line of plain text for each selected note, and their subjects without duplicates.
func Summarize(jobs []*Job, selects func(Note) bool) (lines string, subjects []string) {
	order, jobsByNote := groupNotes(jobs, selects)
	for _, n := range order {
		lines += fmt.Sprintf("  %s: %s: %s\n", summarizeJobs(jobsByNote[n], len(jobs)), n.Subject,
			strings.ReplaceAll(n.Detail, "**", ""))
		if !slices.Contains(subjects, n.Subject) {
			subjects = append(subjects, n.Subject)
		}
	}
	return lines, subjects
}

// openIssues returns the job's settings that were not translated or need a decision, without duplicates.
func (j *Job) openIssues() []string { return j.subjects(Missing, Decide, Prepare) }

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
