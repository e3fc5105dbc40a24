package ui

import (
	"cmp"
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

// pendingProblem returns why tasks are pending, or false if they only wait for their turn.
func pendingProblem(r *api.PendingReason) (problem, bool) {
	if r == nil || r.Diagnosis.Cause == "" {
		return problem{}, false
	}
	return problem{Diagnosis: r.Diagnosis, Messages: []string{r.Summary}}, true
}

// taskProblems returns why a task has failed or is pending, or else the problems of its job that it is part of.
func (v *visit) taskProblems(t *api.Task) []problem {
	if t.Diagnosis.Cause != "" {
		return []problem{{Diagnosis: t.Diagnosis, Messages: []string{t.Message}}}
	}
	if p, ok := pendingProblem(t.Pending); ok {
		return []problem{p}
	}
	if t.EndedAt != nil {
		return nil
	}
	j, err := optional(v, v.Job, t.Job)
	if err != nil { // the page still has the task's own messages
		return nil
	}
	check := cmp.Or(t.Check, t.ReadyCheck)
	all := problemsOf(slices.DeleteFunc(j.Attention, func(a api.Attention) bool {
		failsSameCheck := check != "" && quotes(a.Message, check)
		return a.Task != t.ID && !failsSameCheck
	}))
	for i := range all {
		all[i].Link = nextStep{}
		all[i].Messages = append(all[i].Messages, t.CheckFailure())
	}
	return all
}

// runProblems returns why a run has failed. tasks are its attempts, the last one first.
func runProblems(r *api.Run, tasks []api.Task) []problem {
	if r.State != "failed" || r.Reason == "" {
		return nil
	}
	p := problem{Diagnosis: api.Diagnosis{Cause: sentence(firstLine(r.Reason))}, Messages: []string{r.Reason}}
	if len(tasks) > 0 {
		p.Diagnosis = cmp.Or(tasks[0].Diagnosis, p.Diagnosis)
		p.Link = nextStep{"Task and logs", pathOf("ui/tasks", tasks[0].ID)}
	}
	p.Consequence = "This run failed."
	if r.Rerun != nil { // somebody has taken the next step
		p.NextStep, p.Command = "", ""
	}
	return []problem{p}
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
