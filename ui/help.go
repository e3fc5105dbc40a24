package ui

import (
	"cmp"
	"html/template"

	"github.com/perigee-sched/perigee/docs"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/ui/manual"
)

// helpPages has the page of the manual for each template that has its own.
var helpPages = map[string]string{
	"agent": "maintenance", "agents": "maintenance", "area": "maintenance",
	"audit": "access", "sign-in": "access", "tokens": "access",
	"deploy": "deploys", "edit": "job-files", "history": "history", "identity": "identity",
	"output": "outputs", "outputs": "outputs",
	"pools": "workflows", "workflowrun": "workflows", "workflowtask": "workflows",
	"repositories": "repositories", "repository": "repositories", "schedulers": "operations",
	"secret": "secrets", "secrets": "secrets", "task": "failures", "teams": "teams", "volumes": "volumes",
	"webhook": "webhooks", "webhooks": "webhooks",
}

func helpPath(template string) string {
	return manual.Path + "/" + docs.Path(cmp.Or(helpPages[template], "ui"))
}

var manualMention = lazyregexp.New(`(^|[ (])(docs/[a-z/-]+\.md(?:#[a-z0-9-]+)?)`)

// linkManual escapes a message, and links the pages of the manual that it mentions.
func linkManual(message string) template.HTML {
	return template.HTML(manualMention().ReplaceAllString(template.HTMLEscapeString(message), `$1<a href="/$2">$2</a>`))
}
