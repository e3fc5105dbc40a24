package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/layout"
)

// deployFailure is the end of a failed deploy or deploy group.
type deployFailure struct {
	diagnosis api.Diagnosis
	note      string   // a sentence to add, or ""
	log       []string // see failedTaskLog
}

// newDeployFailure returns nil if there is no diagnosis.
func newDeployFailure(d api.Diagnosis, note string, log []string) *deployFailure {
	if d.Cause == "" {
		return nil
	}
	return &deployFailure{diagnosis: d, note: note, log: withoutQuoted(log, d)}
}

// withoutQuoted returns the lines of failedTaskLog, or none if the diagnosis quotes all of the task's output, and
// names the command that shows it.
func withoutQuoted(log []string, d api.Diagnosis) []string {
	quoted := 0
	for _, line := range log {
		if text, isOutput := strings.CutPrefix(line, tailIndent); isOutput {
			if !strings.Contains(d.Cause, text) {
				return log
			}
			quoted++
		}
	}
	if quoted == 0 || !strings.Contains(log[len(log)-1], "`"+d.Command+"`") {
		return log
	}
	return nil
}

// diagnosedError is an error about a failed deploy that the scheduler has diagnosed.
type diagnosedError struct {
	error
	failure *deployFailure // nil if there is no diagnosis
}

// diagnosedFailure returns the failed deploy that an error is about, or nil. An error that adds to it is not one.
func diagnosedFailure(err error) *deployFailure {
	diagnosed, ok := errors.AsType[diagnosedError](err)
	if !ok || diagnosed.Error() != err.Error() {
		return nil
	}
	return diagnosed.failure
}

// print prints the failure to Err. The task's output comes first, so that it does not scroll the cause away.
func (f *deployFailure) print(o *output) {
	for _, line := range f.log {
		fmt.Fprintln(o.Err, plain.Line(line))
	}
	p := o.layOut(func(o *output) {
		o.println()
		printDiagnosis(o, o.paint(red, "error:")+" ", f.diagnosis)
		if f.note != "" {
			o.println(plain.Line(f.note))
		}
	})
	for _, line := range p.Lines {
		fmt.Fprintln(o.Err, line)
	}
}

// summary returns the failure in a few lines, for a list of several.
func (f *deployFailure) summary() string {
	d := f.diagnosis
	return joinNonEmpty("\n", d.Cause, d.Consequence, d.NextStep, prefixed(layout.CommandPrompt, d.Command), f.note)
}
