package ui

import (
	"cmp"
	"html/template"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// causes has the causes that a page has shown so far, so that it shows each once. Its template adds to them from top to
// bottom. A repetition is folded away and not dropped, since it may differ in its details.
type causes struct {
	shown   []string
	lastRow string // the cause of the latest row
}

// runTime matches the part of a message in which the crashes of a crash loop differ.
var runTime = lazyregexp.New(` after [0-9][0-9.hmsµn]*`)

// causeIn returns the part of a message by which it is compared with others.
func causeIn(message string) string { return runTime().ReplaceAllString(firstLine(message), "") }

func causesOf(problems []problem) *causes {
	c := &causes{}
	for _, p := range problems {
		c.add(p.Messages...)
	}
	return c
}

func (c *causes) add(messages ...string) {
	for _, message := range messages {
		if line := causeIn(message); line != "" && !slices.Contains(c.shown, line) {
			c.shown = append(c.shown, line)
		}
	}
}

// IsShown reports whether the page has shown a message, alone or as a part of a longer one.
func (c *causes) IsShown(message string) bool {
	line := causeIn(message)
	return line != "" && slices.ContainsFunc(c.shown, func(shown string) bool { return quotes(shown, line) })
}

// Repeats reports whether a message is one that the page has shown, or quotes one.
func (c *causes) Repeats(message string) bool {
	line := causeIn(message)
	return c.IsShown(message) || slices.ContainsFunc(c.shown, func(shown string) bool { return quotes(line, shown) })
}

// quotes reports whether a text contains a message up to the end of a word: "status 137" does not quote "status 1".
func quotes(text, message string) bool {
	_, rest, ok := strings.Cut(text, message)
	return ok && (rest == "" || strings.ContainsAny(rest[:1], " ;:,.)"))
}

// Note returns a message, and counts it as shown.
func (c *causes) Note(message string) string {
	c.add(message)
	return message
}

// Once shows the first line of a message, folded away if the page has shown it.
func (c *causes) Once(message string) template.HTML {
	return c.show(message, template.HTML(template.HTMLEscapeString(firstLine(message))))
}

// OnceOfTask is Once for the trouble of a live task. Tasks that fail the same check have the same cause, however often
// each has failed it.
func (c *causes) OnceOfTask(t api.Task) template.HTML {
	if failure := t.CheckFailure(); failure != "" {
		return c.show(notServingReason(t), template.HTML(template.HTMLEscapeString(failure)))
	}
	return c.Once(cmp.Or(t.SidecarFailure(), t.Check, t.Message))
}

// OnceOfDeploy is Once for the outcome of a deploy.
func (c *causes) OnceOfDeploy(d *api.Deploy) template.HTML {
	if cause := d.Diagnosis.Cause; cause != "" {
		return c.show(cause, prose(cause))
	}
	return c.Once(d.Reason)
}

func (c *causes) show(cause string, text template.HTML) template.HTML {
	row := causeIn(cause)
	followsAnother := c.lastRow != "" && !quotes(c.lastRow, row) && !quotes(row, c.lastRow)
	c.lastRow = cmp.Or(row, c.lastRow)
	if !c.IsShown(cause) {
		c.add(cause)
		return text
	}
	summary := template.HTML("See above")
	if followsAnother { // "above" would be that one
		summary = "An earlier cause"
	}
	return `<details class="repeat"><summary>` + summary + `</summary>` + text + `</details>`
}
