package cli

import (
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/layout"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// diagnosisOf returns the diagnosis of a problem, with its message in place of a missing cause.
func diagnosisOf(a api.Attention) api.Diagnosis {
	d := a.Diagnosis
	d.Cause = a.Headline()
	return d
}

// printDiagnosis prints the cause after a prefix, and below it the consequence and the next step.
func printDiagnosis(o *output, prefix string, d api.Diagnosis) {
	o.println(prefix + o.paint(bold, plain.Line(d.Cause)))
	if text := joinNonEmpty(" ", d.Consequence, d.NextStep); text != "" {
		o.println("  " + plain.Line(text))
	}
	if d.Command != "" {
		o.println("  " + layout.CommandPrompt + plain.Line(d.Command))
	}
}

// seeAbove replaces an error that was already shown.
const seeAbove = "see above"

// errorDetails matches what differs between repetitions of one error: run times, and the addresses that checks use.
var errorDetails = lazyregexp.New(`after [\d.]+[\d.hmµns]*|(?:GET https?://|connect to |gRPC )[^/ ]+:\d+`)

// shownErrors remembers the errors that an output has explained or quoted. A nil value remembers none.
type shownErrors struct {
	texts   []string
	lastRow string // the error of the latest row, without its details
}

func (s *shownErrors) add(text string) {
	if s != nil {
		s.texts = append(s.texts, errorDetails().ReplaceAllString(text, "…"))
	}
}

// has reports whether an error is a part of those that were shown. "status 1" is not a part of "status 137".
func (s *shownErrors) has(text string) bool {
	if s == nil || text == "" {
		return false
	}
	text = errorDetails().ReplaceAllString(text, "…")
	return slices.ContainsFunc(s.texts, func(shown string) bool {
		return strings.HasSuffix(shown, text) || strings.Contains(shown, text+"; ")
	})
}

// once returns the error of a row the first time, and seeAbove later, unless that would point at another error.
func (s *shownErrors) once(text string) string {
	if s == nil || text == "" {
		return text
	}
	row := errorDetails().ReplaceAllString(text, "…")
	followsAnother := s.lastRow != "" && !strings.HasSuffix(s.lastRow, row) && !strings.HasSuffix(row, s.lastRow)
	s.lastRow = row
	if s.has(text) && !followsAnother {
		return seeAbove
	}
	s.add(text)
	return text
}
