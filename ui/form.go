package ui

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/gorilla/mux"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

// Inputs that every form may have besides the fields of its action.
const (
	basisField   = "based_on"
	keyField     = "idempotency_key"
	confirmField = "confirm"
	previewField = "preview" // the button that asks for the preview
)

// formHandler serves the form of an action. With scripts, it opens as a dialog.
type formHandler struct {
	s *Server
	a *action
}

// form is the data of an action's page.
type form struct {
	*action
	Path, Back string
	Key        string // idempotency key
	Subject    subject
	Fields     []field
	Confirm    field // Label is the text that must be typed, or ""
	Error      string
	Warnings   []string
	Preview    []string
	// Changes and Withdrawn are how the object and the preview differ from those that the user has confirmed.
	Changes   []factChange
	Withdrawn []string

	basis basis
}

// These give templates access to the action.
func (f *form) Label() string        { return f.label }
func (f *form) Explain() string      { return f.explain }
func (f *form) Danger() bool         { return f.danger }
func (f *form) PreviewLabel() string { return f.previewLabel }
func (f *form) Basis() string        { return f.basis.String() }

// Dismiss returns the text of the button that closes the form, which must differ from the one that cancels a run or
// deploy.
func (f *form) Dismiss() string {
	if strings.HasPrefix(f.label, "Cancel") {
		return "Back"
	}
	return "Cancel"
}

func (h formHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	v, err := h.s.newVisit(r)
	if err == nil {
		err = v.readForm(h.a.operation)
	}
	if err != nil {
		h.s.fail(w, r, err)
		return
	}
	f := &form{action: h.a, Path: r.URL.RequestURI(), Back: h.s.pageAbove(r), Key: v.formKey()}
	if r.Method == http.MethodGet {
		if err := f.open(v); err != nil {
			h.s.fail(w, r, err)
			return
		}
		h.s.render(w, v, http.StatusOK, "action", f.label, f)
		return
	}
	accepted, err := h.s.submissions.once(v, f.Key, f.submit)
	switch {
	case err != nil:
		h.s.fail(w, r, err)
	case accepted != nil:
		v.leave(w, accepted)
	case f.Error != "":
		h.s.render(w, v, http.StatusUnprocessableEntity, "action", f.label, f)
	default:
		h.s.render(w, v, http.StatusOK, "action", f.label, f)
	}
}

// formKey returns the idempotency key of the submitted form, or a new one.
func (v *visit) formKey() string { return cmp.Or(v.r.PostForm.Get(keyField), rand.Text()) }

// open fills the form for its first display.
func (f *form) open(v *visit) error {
	if err := f.loadFields(v); err != nil {
		return err
	}
	if err := f.loadSubject(v, f.values()); err != nil {
		return err
	}
	if err := f.loadPreview(v); err != nil {
		f.showError(err)
		f.Error = strings.TrimPrefix(f.Error, nothingDone) // nothing was requested either
	}
	if f.warn != nil {
		f.Warnings = f.warn(v)
	}
	return nil
}

// submit performs the action, if the form is current and confirmed. Otherwise it returns nil, and f is the form to show
// again. An error means that there is no form to show, for example because the object is gone.
func (f *form) submit(v *visit) (*acceptance, error) {
	sent := v.r.PostForm
	if err := f.loadFields(v); err != nil {
		return nil, err
	}
	if err := f.loadSubject(v, sent); err != nil {
		return nil, err
	}
	f.fill(sent)
	confirmed := parseBasis(sent.Get(basisField))
	if err := f.checkCurrent(v, confirmed, sent.Has(previewField)); err != nil {
		f.showError(err)
		return nil, nil
	}
	if sent.Has(previewField) {
		return nil, nil
	}
	if err := f.Confirm.confirm(sent); err != nil {
		f.showError(err)
		return nil, nil
	}
	done, err := f.do(v, submission{Values: f.values(), subject: f.Subject, key: f.Key})
	if err != nil {
		f.Key = keyAfter(err, f.Key)
		f.showError(err)
		return nil, nil
	}
	note := note{Text: done.text, Token: done.token, Warnings: v.warnings.warnings, Action: v.r.URL.EscapedPath()}
	return &acceptance{note: note, next: cmp.Or(done.next, f.Back)}, nil
}

func (f *form) loadFields(v *visit) (err error) {
	if f.fields != nil {
		f.Fields, err = f.fields(v)
	}
	return err
}

// pageAbove returns the path of the page to which the form at a request's path belongs. Some objects, such as tokens,
// are only rows of a list.
func (s *Server) pageAbove(r *http.Request) string {
	above := url.URL{Path: r.URL.Path[:strings.LastIndex(r.URL.Path, "/do/")]}
	var match mux.RouteMatch
	s.router.Match(&http.Request{Method: http.MethodGet, URL: &above}, &match)
	if _, isPage := match.Handler.(pageHandler); !isPage {
		above.Path = path.Dir(above.Path)
	}
	return above.EscapedPath()
}

// readForm parses the submitted form. It first checks that a role of the visitor allows the operation.
func (v *visit) readForm(operation string) error {
	if !v.isOwnToken() && !v.May(operation, v.job()) {
		return &api.Problem{
			Status: http.StatusForbidden,
			Title:  "Not allowed",
			Detail: "This takes the role " + v.ui.Role(operation).String() + ".",
		}
	}
	var tooLong *http.MaxBytesError
	switch err := v.r.ParseForm(); {
	case errors.As(err, &tooLong):
		return &api.Problem{
			Status: http.StatusRequestEntityTooLarge,
			Title:  "Too long",
			Detail: fmt.Sprintf("The form is longer than the %d bytes that are allowed.", tooLong.Limit),
		}
	case err != nil:
		return &api.Problem{Status: http.StatusBadRequest, Title: "The form cannot be read", Detail: err.Error()}
	}
	return nil
}

// confirmationText returns the text that must be typed to confirm an operation on production jobs: the name of
// the job in the path, or the number of selected jobs. For other jobs it returns "".
func (v *visit) confirmationText(selected []string) string {
	isProduction := func(job string) bool {
		return slices.Contains(v.Who.ProductionStages, api.JobKey(job).Stage())
	}
	if isProduction(v.job()) {
		return v.job()
	}
	if slices.ContainsFunc(selected, isProduction) {
		return english.Count(len(selected), "job")
	}
	return ""
}
