package ui

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api/strict"
)

// field is an input in the form of an action.
type field struct {
	// Name is also the last part of the input's location in errors of the API, unless Locations lists those.
	Name        string
	Locations   []string
	Label, Help string
	Type        string // "" for text; or number, datetime-local, checkbox, textarea, select, secret
	Value       string
	Options     []string // for a select
	Required    bool
	IsRemark    bool // it is only recorded, and does not change the effect
	Error       string
}

// Kind returns the type of control that can hold the value: a text input would drop line breaks.
func (f field) Kind() string {
	if f.Type == "" && strings.ContainsAny(f.Value, "\r\n") {
		return "textarea"
	}
	return f.Type
}

// staticFields returns the fields of an action whose form is the same for every object.
func staticFields(fields ...field) func(*visit) ([]field, error) {
	return func(*visit) ([]field, error) { return slices.Clone(fields), nil }
}

// reasonField returns a field that several actions use.
func reasonField() field {
	return field{Name: "reason", Locations: []string{"reason", "message"}, Label: "Reason", IsRemark: true,
		Help: "For your team: it is recorded with the change."}
}

func durationField(name, label, help string) field {
	return field{Name: name, Label: label, Help: help + " Write it as 30m or 2h."}
}

// values returns the current values of the fields.
func (f *form) values() url.Values {
	all := url.Values{}
	for _, input := range f.Fields {
		all.Set(input.Name, input.Value)
	}
	return all
}

// lineFeeds undoes what a browser does to the line breaks of a value.
var lineFeeds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// isUnedited reports whether a browser would send a value for one that it was given. HTML cannot hold a NUL.
func isUnedited(sent, shown string) bool {
	return lineFeeds.Replace(sent) == lineFeeds.Replace(strings.ReplaceAll(shown, "\x00", "\uFFFD"))
}

// fill sets the fields to the submitted values. Those that the user has not edited keep their exact bytes.
func (f *form) fill(sent url.Values) {
	for i := range f.Fields {
		input := &f.Fields[i]
		value := sent.Get(input.Name)
		known := slices.Concat([]string{input.Value}, input.Options)
		if at := slices.IndexFunc(known, func(shown string) bool { return isUnedited(value, shown) }); at >= 0 {
			input.Value = known[at]
		} else {
			input.Value = lineFeeds.Replace(value)
		}
	}
}

// confirm fills the field whose label must be typed, and checks it.
func (f *field) confirm(sent url.Values) error {
	f.Value = strings.TrimSpace(sent.Get(confirmField))
	if f.Label != "" && f.Value != f.Label {
		return fieldError{confirmField, "type " + f.Label + " exactly"}
	}
	return nil
}

// formDuration parses an optional duration. A bare number is rejected, since its unit would be a guess.
func formDuration(values url.Values, name string) (time.Duration, error) {
	text := strings.TrimSpace(values.Get(name))
	if text == "" {
		return 0, nil
	}
	d, ok := strict.ParseDuration(text)
	if !ok || d <= 0 {
		return 0, fieldError{name,
			fmt.Sprintf("%q is not a duration: write it with a unit, as 30m, 2h or 1d", strict.Shorten(text))}
	}
	return d, nil
}

func formInt(values url.Values, name string) (int, error) {
	n, err := strconv.Atoi(strings.TrimSpace(values.Get(name)))
	if err != nil {
		return 0, fieldError{name, "enter a whole number"}
	}
	return n, nil
}

// formName returns a name without the spaces that were pasted with it.
func formName(values url.Values, name string) string { return strings.TrimSpace(values.Get(name)) }

// formList returns names that are separated by commas or spaces.
func formList(values url.Values, name string) []string {
	return strings.Fields(strings.ReplaceAll(values.Get(name), ",", " "))
}

func isChecked(values url.Values, name string) bool { return values.Get(name) != "" }
