package ui

import (
	"html/template"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// problem is a diagnosis at the top of a page.
type problem struct {
	api.Diagnosis
	Link     nextStep // without a path if this page has the details
	Messages []string // of the API, which the diagnosis stands for
}

// Details returns the messages that say more than the cause.
func (p problem) Details() (details []string) {
	for _, message := range p.Messages {
		isCovered := func(other string) bool { return strings.Contains(other, message) }
		if !isCovered(p.Cause) && sentence(message) != p.Cause && !slices.ContainsFunc(details, isCovered) {
			details = append(details, message)
		}
	}
	return details
}

// problemsOf returns one problem for each cause.
func problemsOf(attention []api.Attention) (all []problem) {
	for _, merged := range api.MergeByCause(attention) {
		p := problem{Diagnosis: merged.Diagnosis}
		p.Cause = merged.Headline()
		if link := nextStepOf(merged); link.Path != pathOf("ui/jobs", merged.Job) {
			p.Link = link
		}
		for _, a := range attention {
			if a.SharesCause(merged) {
				p.Messages = append(p.Messages, a.Message)
			}
		}
		all = append(all, p)
	}
	return all
}

// jobProblemsWhere returns some problems of a job, for the page of one of its tasks or runs. message is that object's
// own, and joins the details.
func (v *visit) jobProblemsWhere(job, message string, matches func(api.Attention) bool) []problem {
	j, err := optional(v, v.Job, job)
	if err != nil { // it may have been removed
		return nil
	}
	all := problemsOf(slices.DeleteFunc(j.Attention, func(a api.Attention) bool { return !matches(a) }))
	for i := range all {
		all[i].Link = nextStep{}
		all[i].Messages = append(all[i].Messages, message)
	}
	return all
}

// taskProblems returns the problems of a task's job that the task is part of, or else the task's own failure.
func (v *visit) taskProblems(t *api.Task) []problem {
	reason := notServingReason(*t)
	if t.Pending != nil {
		reason = t.Pending.Summary
	}
	hasTrouble := reason != "" && (t.Failed() || t.EndedAt == nil && !t.Ready)
	all := v.jobProblemsWhere(t.Job, reason, func(a api.Attention) bool {
		return a.Task == t.ID || hasTrouble && quotes(causeIn(a.Message), causeIn(reason))
	})
	if len(all) > 0 || !t.Failed() || t.Message == "" {
		return all
	}
	return []problem{failureProblem(t.Message, "This task has failed.",
		nextStep{"Logs", (&taskPage{Task: t}).LogsPath()})}
}

// runProblems returns the problems of a run's job that name the run, or else the run's own failure.
func (v *visit) runProblems(r *api.Run) []problem {
	all := v.jobProblemsWhere(r.Job, r.Reason, func(a api.Attention) bool { return a.Run == r.ID })
	if len(all) > 0 || r.State != "failed" || r.Reason == "" {
		return all
	}
	var logs nextStep
	if r.Task != "" {
		logs = nextStep{"Task and logs", pathOf("ui/tasks", r.Task)}
	}
	return []problem{failureProblem(r.Reason, "This run has failed.", logs)}
}

// failureProblem presents a failure that the job no longer reports, so that the API has no diagnosis for it.
func failureProblem(message, consequence string, link nextStep) problem {
	return problem{Link: link, Messages: []string{message},
		Diagnosis: api.Diagnosis{Cause: sentence(firstLine(message)), Consequence: consequence}}
}

// prose escapes a sentence of a diagnosis, shows names in backticks as code, and links the manual.
func prose(text string) template.HTML {
	var b strings.Builder
	for {
		before, rest, _ := strings.Cut(text, "`")
		name, after, isClosed := strings.Cut(rest, "`")
		if !isClosed {
			return template.HTML(b.String()) + linkManual(text)
		}
		b.WriteString(string(linkManual(before)) + "<code>" + template.HTMLEscapeString(name) + "</code>")
		text = after
	}
}
