package record

import (
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// DiagnosisOf returns the record of a diagnosis, or nil if it is zero.
func DiagnosisOf(d api.Diagnosis) *Diagnosis {
	if d == (api.Diagnosis{}) {
		return nil
	}
	valid := func(text string) string { return strings.ToValidUTF8(text, "") }
	return &Diagnosis{
		Cause: valid(d.Cause), Consequence: valid(d.Consequence),
		NextStep: valid(d.NextStep), Command: valid(d.Command),
	}
}

// API returns the API's form of a diagnosis, which may be nil.
func (d *Diagnosis) API() api.Diagnosis {
	return api.Diagnosis{
		Cause: d.GetCause(), Consequence: d.GetConsequence(), NextStep: d.GetNextStep(), Command: d.GetCommand(),
	}
}

// TextSize returns the bytes of text in a diagnosis, which may be nil.
func (d *Diagnosis) TextSize() int {
	return len(d.GetCause()) + len(d.GetConsequence()) + len(d.GetNextStep()) + len(d.GetCommand())
}
