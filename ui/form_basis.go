package ui

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/cut"
)

// This file keeps a form from acting on something other than what it showed. A form carries its basis, which is what it
// has shown of its object and its preview. A submission is compared with the present.

// subject is the object of an action.
type subject struct {
	Name string // as people call it
	// Facts are the properties on which the decision to act rests. They leave out what changes by itself, such as usage.
	// An object that does not exist yet has none.
	Facts []fact

	// version changes with the object where the facts may not.
	version string
	// settings are the current values of the fields that the form writes back.
	settings url.Values
	// jobs are those that the action changes, if there are several.
	jobs []string
	// confirmation is the text that must be typed, if the object always needs one.
	confirmation string
	// object is the API's response, for preconditions that the scheduler checks together with the write.
	object any
}

// fact is a property of a subject. One without a value is not shown.
type fact struct{ Label, Value string }

// maxFactSize limits a fact, or a line of a preview, in a basis.
const maxFactSize = 300

// maxWithdrawnLines limits the lines of a preview that a basis keeps, to show them if they no longer apply.
const maxWithdrawnLines = 50

// factChange is a fact that differs between two displays of a form.
type factChange struct{ Label, Old, New string }

// basis is what a form has shown.
type basis struct {
	Name     string     `json:"name,omitempty"`
	Facts    []fact     `json:"facts,omitempty"`
	Version  string     `json:"version,omitempty"` // digest of the whole facts and the subject's version
	Settings url.Values `json:"settings,omitempty"`
	Inputs   string     `json:"inputs,omitempty"` // digest of the values of the preview
	Effect   string     `json:"effect,omitempty"` // digest of the whole preview
	Preview  []string   `json:"preview,omitempty"`
}

// String returns the basis as the value of a hidden input, in characters that a browser does not alter.
func (b basis) String() string {
	text, _ := json.Marshal(b) // it has only strings
	return base64.RawURLEncoding.EncodeToString(text)
}

// parseBasis returns the basis of a submitted form. A damaged one has shown nothing.
func parseBasis(value string) (b basis) {
	text, err := base64.RawURLEncoding.DecodeString(value)
	if err != nil || json.Unmarshal(text, &b) != nil {
		return basis{}
	}
	return b
}

func digestOf(values ...any) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%#v", values))
	return base64.RawURLEncoding.EncodeToString(sum[:12])
}

// loadSubject notes the current state of the object in the form.
func (f *form) loadSubject(v *visit, values url.Values) (err error) {
	if f.action.basis == nil {
		return nil
	}
	f.Subject, err = f.action.basis(v, values)
	if err != nil {
		return err
	}
	s := &f.Subject
	if f.danger {
		f.Confirm.Label = cmp.Or(s.confirmation, v.confirmationText(s.jobs))
	}
	s.Facts = slices.DeleteFunc(s.Facts, func(f fact) bool { return f.Value == "" })
	f.basis = basis{Name: s.Name, Settings: s.settings}
	if len(s.Facts) > 0 {
		f.basis.Version = digestOf(s.Facts, s.version)
	}
	for i := range s.Facts {
		s.Facts[i].Value = cut.Ellipsis(s.Facts[i].Value, maxFactSize)
	}
	f.basis.Facts = s.Facts
	for i := range f.Fields {
		if input := &f.Fields[i]; s.settings.Has(input.Name) {
			input.Value = s.settings.Get(input.Name)
		}
	}
	return nil
}

// loadPreview notes the effect of the current values in the form.
func (f *form) loadPreview(v *visit) (err error) {
	if f.preview == nil {
		return nil
	}
	values := f.values()
	f.Preview, err = f.preview(v, values)
	if err != nil {
		return err
	}
	for _, input := range f.Fields {
		if input.IsRemark {
			values.Del(input.Name)
		}
	}
	f.basis.Inputs = digestOf(values.Encode())
	f.basis.Effect = digestOf(f.Preview)
	for _, line := range f.Preview[:min(len(f.Preview), maxWithdrawnLines)] {
		f.basis.Preview = append(f.basis.Preview, cut.Ellipsis(line, maxFactSize))
	}
	return nil
}

var (
	errOutdated = errors.New("this has changed since the form was opened, so nothing was done. " +
		"Check it, and confirm again")
	errNotPreviewed = errors.New("the effect of these values had not been shown, so nothing was done. " +
		"Check it below, and confirm again")
)

// checkCurrent returns an error unless the user has seen what submitting the form would do now. It leaves the current
// preview and the differences in the form.
func (f *form) checkCurrent(v *visit, seen basis, onlyPreviews bool) error {
	now := &f.basis
	namesAnother := seen.Name != now.Name
	namesNewObject := namesAnother && len(now.Facts) == 0
	isOutdated := seen.Version != now.Version && !namesNewObject
	if isOutdated {
		f.followSettings(seen.Settings)
	}
	previewErr := f.loadPreview(v)
	if !onlyPreviews {
		f.Withdrawn = slices.DeleteFunc(seen.Preview, func(line string) bool {
			return slices.Contains(now.Preview, line)
		})
	}
	switch {
	case isOutdated && namesAnother && len(seen.Facts) == 0 && len(f.Fields) > 0:
		return fmt.Errorf("%s already exists, so nothing was done. Check it, and confirm again to change it", now.Name)
	case isOutdated:
		f.Changes = diffFacts(seen.Facts, now.Facts)
		return errors.Join(errOutdated, previewErr)
	case previewErr != nil || onlyPreviews:
		return previewErr
	case seen.Inputs != now.Inputs:
		return errNotPreviewed
	case seen.Effect != now.Effect:
		return errOutdated
	}
	return nil
}

// followSettings gives the fields that the user has not edited their current values, so that confirming again does not
// undo a colleague's change.
func (f *form) followSettings(seen url.Values) {
	for i := range f.Fields {
		input := &f.Fields[i]
		if f.Subject.settings.Has(input.Name) && isUnedited(input.Value, seen.Get(input.Name)) {
			input.Value = f.Subject.settings.Get(input.Name)
		}
	}
}

// diffFacts returns the facts that differ, those that still exist first.
func diffFacts(old, current []fact) (changes []factChange) {
	const absent = "none"
	oldValues := map[string]string{}
	for _, f := range old {
		oldValues[f.Label] = f.Value
	}
	for _, f := range current {
		if oldValues[f.Label] != f.Value {
			changes = append(changes, factChange{f.Label, cmp.Or(oldValues[f.Label], absent), f.Value})
		}
		delete(oldValues, f.Label)
	}
	for _, f := range old {
		if value, isGone := oldValues[f.Label]; isGone {
			changes = append(changes, factChange{f.Label, value, absent})
			delete(oldValues, f.Label)
		}
	}
	return changes
}

func notFound(detail string) error {
	return &api.Problem{Status: http.StatusNotFound, Title: "Not found", Detail: detail}
}

// isNew reports whether looking up a name that the user has typed found nothing to overwrite. If the name is invalid or
// forbidden, the write says so.
func isNew(lookupErr error) bool {
	return slices.ContainsFunc([]int{
		http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound, http.StatusUnprocessableEntity,
	}, func(status int) bool { return hasStatus(lookupErr, status) })
}

// factTime formats a time that may be absent. Unlike the times on pages, it does not change as time passes.
func factTime(t *time.Time) string {
	if t == nil {
		return ""
	}
	return t.UTC().Format("2006-01-02 15:04:05 UTC")
}

// factIf returns a value if a condition holds, and otherwise none.
func factIf(holds bool, value string) string {
	if holds {
		return value
	}
	return ""
}

// withRemark appends a user's reason or message, which may be empty, to a fact.
func withRemark(value, remark string) string {
	if remark == "" {
		return value
	}
	return value + ": " + firstLine(remark)
}
