package ui

import (
	"fmt"
	"html/template"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// jobLink links to a job in a list of tasks. For a task job, it names the workflow and the workflow task.
func jobLink(v *visit, job string) template.HTML {
	owner, task := ownerOf(v, job)
	link := fmt.Sprintf(`<a href="%s">%s</a>`, template.HTMLEscapeString(pathOf("ui/jobs", owner)),
		template.HTMLEscapeString(owner))
	if task != "" {
		link += ` <span class="faint">task</span> ` + template.HTMLEscapeString(task)
	}
	return template.HTML(link)
}

// pastJobLink is jobLink for a record that may have outlived its job.
func pastJobLink(v *visit, job string) template.HTML {
	if !v.HasJob(job) {
		return template.HTML(template.HTMLEscapeString(job) + ` <span class="faint">removed</span>`)
	}
	return jobLink(v, job)
}

// HasJob reports whether a job has a page.
func (v *visit) HasJob(job string) bool { return cachedSpec(v, job) != nil }

// ownerOf returns the workflow and task of a task job, or else the job itself. The name alone is ambiguous, since any
// job or task may have two hyphens in its name.
func ownerOf(v *visit, job string) (owner, task string) {
	for i := range job {
		task, ok := strings.CutPrefix(job[i:], "--")
		if !ok {
			continue
		}
		if spec := cachedSpec(v, job[:i]); spec != nil &&
			(spec.Part(task) != nil || task == api.BeforeTask && spec.Before() != nil) {
			return job[:i], task
		}
	}
	return job, ""
}

// cachedSpec reads the spec of a job once per visit. It returns nil if there is no such job, and an empty spec if
// it cannot be read.
func cachedSpec(v *visit, job string) *api.Spec {
	spec, ok := v.specs[job]
	if !ok {
		j, err := v.Job(v.ctx(), job)
		if err == nil && j.Spec != nil {
			spec = j.Spec
		} else if !isNotFound(err) {
			spec = &api.Spec{}
		}
		v.specs[job] = spec
	}
	return spec
}
