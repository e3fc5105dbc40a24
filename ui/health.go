package ui

import (
	"fmt"
	"html/template"

	"github.com/perigee-sched/perigee/api"
)

// healthTone returns the tone of a job's health, as in tones.
func healthTone(h api.JobHealth) string {
	switch h.Severity() {
	case api.SeverityGood:
		return "good"
	case api.SeverityWarning:
		return "warn"
	case api.SeverityBad:
		return "bad"
	case api.SeverityInProgress:
		return "busy"
	default:
		return "off"
	}
}

// healthElement shows a job's health. Every page uses it, so that they all agree.
func healthElement(h api.JobHealth) template.HTML {
	return template.HTML(fmt.Sprintf(`<span class="state %s">%s</span>`,
		healthTone(h), template.HTMLEscapeString(h.Label())))
}
