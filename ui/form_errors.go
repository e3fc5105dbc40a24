package ui

import (
	"errors"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// fieldError is an invalid value in one field of a form.
type fieldError struct{ name, message string }

func (e fieldError) Error() string { return e.message }

const (
	nothingDone   = "Nothing was done. "
	correctFields = nothingDone + "Correct what is marked below."
)

// showError puts each part of an error beside the field that it is about, and the rest above the form.
func (f *form) showError(err error) {
	if invalid, ok := errors.AsType[fieldError](err); ok {
		if input := f.field(invalid.name); input != nil {
			input.Error = sentence(invalid.message)
			f.Error = correctFields
			return
		}
	}
	p, ok := errors.AsType[*api.Problem](err)
	switch {
	case ok && p.Type == api.ProblemKeyReused:
		f.Error = sentence(errSentBefore.Error())
	case ok && len(p.Errors) > 0:
		f.showInvalidInput(p.Errors)
	default:
		f.Error = sentence(withoutFlags(err.Error()))
	}
}

// describeError returns the text of an error without the API's paths.
func describeError(err error) string {
	var f form
	f.showError(err)
	return strings.TrimPrefix(f.Error, nothingDone)
}

func (f *form) showInvalidInput(problems []api.ProblemField) {
	var others []string
	for _, p := range problems {
		segments := locationSegments(p.Location)
		p.Message = withoutFlags(p.Message)
		i := slices.IndexFunc(f.Fields, func(input field) bool { return input.isAt(segments) })
		if i < 0 {
			others = append(others, sentence(nounAt(segments)+p.Message))
			continue
		}
		input := &f.Fields[i]
		input.Error = strings.TrimSpace(input.Error + " " + asStatement(p.Message))
	}
	f.Error = correctFields
	if len(others) > 0 {
		f.Error = nothingDone + strings.Join(others, " ")
	}
}

// field returns the input with a name, or nil.
func (f *form) field(name string) *field {
	if name == confirmField {
		return &f.Confirm
	}
	if i := slices.IndexFunc(f.Fields, func(input field) bool { return input.Name == name }); i >= 0 {
		return &f.Fields[i]
	}
	return nil
}

// flagAdvice matches the last clause of a message if it names a flag without its command, such as ": use --again".
var flagAdvice = lazyregexp.New(`[:;] [^:;]* --[a-z][^:;]*$`)

// withoutFlags drops advice for the command line, for which a form has its own fields.
func withoutFlags(message string) string {
	if advice := flagAdvice().FindString(message); !strings.Contains(advice, "perigee ") {
		return strings.TrimSuffix(message, advice)
	}
	return message
}

var listIndex = lazyregexp.New(`\[\d+\]`)

// locationSegments splits a location of the API, such as body.runs[0].parameters.width.
func locationSegments(location string) []string {
	return strings.Split(listIndex().ReplaceAllString(location, ""), ".")
}

// isAt reports whether a location of the API is the field's value, or a part of it.
func (f field) isAt(segments []string) bool {
	names := f.Locations
	if names == nil {
		names = []string{f.Name}
	}
	location := "." + strings.Join(segments, ".") + "."
	return slices.ContainsFunc(names, func(name string) bool { return strings.Contains(location, "."+name+".") })
}

// nounAt returns the subject for a message about a location that no field has, followed by a space.
func nounAt(segments []string) string {
	switch last := segments[len(segments)-1]; last {
	case "", "body", "path", "query":
		return ""
	default:
		return strings.ReplaceAll(last, "_", " ") + ": "
	}
}

// asStatement completes a message of the API, whose subject is its location, for display beside a field.
func asStatement(message string) string {
	verb, _, _ := strings.Cut(message, " ")
	switch verb {
	case "is", "has", "must", "cannot", "does", "contains":
		return sentence("this " + message)
	case "are":
		return sentence("these " + message)
	}
	return strings.TrimSuffix(message, ".") + "." // it may begin with a user's text, whose case matters
}
