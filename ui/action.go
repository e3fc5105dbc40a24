package ui

import (
	"cmp"
	"errors"
	"fmt"
	"html/template"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
)

// action is an operation on an object. Its form explains what will happen and asks for the inputs. With
// scripts, it opens as a dialog.
type action struct {
	name      string // last part of its path: …/do/NAME
	operation string // API operation, which determines the required role
	label     string // text of the button that opens the form and of the one that submits it
	explain   string // what will happen
	danger    bool   // show the button as dangerous; for production jobs, also require the job's name to be typed
	fields    func(*visit) ([]field, error)
	// basis identifies the state that the form is about. If that changes, the user must confirm again. It may be nil.
	basis func(*visit, []field) (uint64, error)
	// preview returns lines that describe the effect of submitting the form with its current values. It may be nil.
	preview func(v *visit, form url.Values) ([]string, error)
	// warn returns warnings for the form when it opens. Unlike a preview, they never hold up the action. It may be nil.
	warn func(v *visit, form url.Values) []string
	// do returns a message for the next page, and the path of that page, or "" for the object's own. The
	// API's warnings are appended to the message.
	do func(v *visit, form url.Values) (note, next string, err error)
}

// field is an input in the form of an action.
type field struct {
	Name, Label, Help string
	Type              string // "" for text; or number, checkbox, textarea, select, secret, hidden
	Value             string
	Options           []string // for a select
	Required          bool
}

// addAllActions registers the actions of all pages.
func (s *Server) addAllActions() {
	s.addAdminActions()
	s.addAgentsActions()
	s.addSchedulersActions()
	s.addDeploygroupsActions()
	s.addDeploysActions()
	s.addGrantsActions()
	s.addJobsActions()
	s.addClusterActions()
	s.addPoolsActions()
	s.addRepositoriesActions()
	s.addRunsActions()
	s.addSecretsActions()
	s.addTasksActions()
	s.addQuotasActions()
	s.addVolumesActions()
	s.addWorkflowsActions()
}

// addActions registers actions for the objects at a path.
func (s *Server) addActions(path string, actions ...*action) {
	for _, a := range actions {
		s.actions[path] = append(s.actions[path], a)
		s.router.Handle(path+"/do/"+a.name, actionHandler{s, a}).Methods(http.MethodGet, http.MethodPost)
	}
}

// actionHandler is the handler of an action.
type actionHandler struct {
	s *Server
	a *action
}

// form is the data of an action page.
type form struct {
	*action
	Path, Back string
	Fields     []field
	Confirm    string // text that must be typed
	Error      string
	Warnings   []string
	Preview    []string // what the action would do
	// Basis and Previewed are sent back with the form, for checkCurrent.
	Basis, Previewed string
}

// Label, Explain and Danger give templates access to the action.
func (f form) Label() string   { return f.label }
func (f form) Explain() string { return f.explain }
func (f form) Danger() bool    { return f.danger }
func (f form) Previews() bool  { return f.preview != nil }

// Dismiss returns the text of the button that closes the form, which must differ from the one that cancels a run or
// deploy.
func (f form) Dismiss() string {
	if strings.HasPrefix(f.label, "Cancel") {
		return "Back"
	}
	return "Cancel"
}

// loadPreview fills in the preview.
func (f *form) loadPreview(v *visit, values url.Values) (err error) {
	if f.preview != nil {
		f.Preview, err = f.preview(v, values)
		f.Previewed = fmt.Sprintf("%s%x", f.inputsDigest(values), digestOf(f.Preview))
	}
	return err
}

// values returns the current values of the fields.
func (f *form) values() url.Values {
	all := url.Values{}
	for _, field := range f.Fields {
		all.Set(field.Name, field.Value)
	}
	return all
}

// fill sets the fields to the submitted values. Secret fields stay empty, so that no page contains a secret.
func (f *form) fill(values url.Values) {
	seen := map[string]int{}
	for i := range f.Fields {
		input := &f.Fields[i]
		if input.Type == "hidden" { // it describes the form as it is shown now
			continue
		}
		if all := values[input.Name]; input.Type != "secret" && seen[input.Name] < len(all) {
			input.Value = all[seen[input.Name]]
		} else {
			input.Value = ""
		}
		seen[input.Name]++
	}
}

func (h actionHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	v, err := h.s.newVisit(r)
	if err != nil {
		h.s.fail(w, r, err)
		return
	}
	back := url.URL{Path: r.URL.Path[:strings.LastIndex(r.URL.Path, "/do/")]}
	f := form{action: h.a, Path: r.URL.RequestURI(), Back: back.EscapedPath()}
	if h.a.danger {
		f.Confirm = v.confirmationText()
	}
	if h.a.fields != nil {
		f.Fields, err = h.a.fields(v)
		if err != nil {
			h.s.fail(w, r, err)
			return
		}
	}
	status, basisErr := http.StatusOK, f.loadBasis(v)
	if r.Method == http.MethodGet {
		if err := cmp.Or(basisErr, f.loadPreview(v, f.values())); err != nil {
			f.Error = problemText(err)
		}
		if f.warn != nil {
			f.Warnings = f.warn(v, f.values())
		}
	} else {
		if err := v.readForm(h.a.operation); err != nil {
			h.s.fail(w, r, err)
			return
		}
		note, next, err := "", "", error(nil)
		previewOnly := f.Previews() && r.PostForm.Get("preview") != ""
		switch {
		case basisErr != nil:
			f.Basis = r.PostForm.Get(basisField)
			err = basisErr
		case previewOnly:
			err = f.loadPreview(v, r.PostForm)
		default:
			note, next, err = f.submit(v, r.PostForm)
		}
		if err == nil && !previewOnly {
			v.setNote(w, v.warnings.appendTo(note))
			http.Redirect(w, r, cmp.Or(next, f.Back), http.StatusSeeOther)
			return
		}
		if err != nil {
			f.Error, status = problemText(err), http.StatusUnprocessableEntity
		}
		f.fill(r.PostForm)
	}
	h.s.render(w, v, status, "action", h.a.label, f)
}

// submit performs the action, if its form is current and confirmed.
func (f *form) submit(v *visit, values url.Values) (note, next string, err error) {
	if err := f.checkCurrent(v, values); err != nil {
		return "", "", err
	}
	if f.Confirm != "" && strings.TrimSpace(values.Get("confirm")) != f.Confirm {
		return "", "", fmt.Errorf("type %s to confirm", f.Confirm)
	}
	return f.do(v, values)
}

// readForm parses the submitted form. It first checks that a role of the visitor allows the operation.
func (v *visit) readForm(operation string) error {
	own := v.arg("token") != "" && v.arg("token") == v.Who.ID // everybody may revoke the token in use
	if !own && !v.May(operation, v.job()) {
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

// confirmationText returns the text that must be typed to confirm an operation on production jobs: the job's
// name, or the number of selected jobs. For other jobs it returns "".
func (v *visit) confirmationText() string {
	isProduction := func(job string) bool {
		return v.Who != nil && slices.Contains(v.Who.ProductionStages, api.JobKey(job).Stage())
	}
	if isProduction(v.job()) {
		return v.job()
	}
	jobs := v.selectedJobs()
	if slices.ContainsFunc(jobs, isProduction) {
		return english.Plural(len(jobs), "job", "jobs")
	}
	return ""
}

// button returns a link to an action on the object at a path, if the visitor may perform it.
func (f *frame) button(name, route, path string) (template.HTML, error) {
	for _, a := range f.V.ui.actions[route] {
		if a.name != name {
			continue
		}
		if !f.V.May(a.operation, jobOfPath(path)) {
			return "", nil
		}
		return template.HTML(fmt.Sprintf(`<a class="button" href="%s" data-dialog>%s</a>`,
			template.HTMLEscapeString(path+"/do/"+name), template.HTMLEscapeString(a.label))), nil
	}
	return "", fmt.Errorf("there is no action %s of %s", name, route)
}

// reasonField returns a field that several actions use.
func reasonField() field {
	return field{
		Name: "reason", Label: "Reason", Help: "For your team: it is shown with the change and in the audit log.",
	}
}

func durationField(name, label, help string) field {
	return field{Name: name, Label: label, Help: help + " Write it as 30m or 2h."}
}

// formDuration parses an optional duration.
func formDuration(form url.Values, name string) (time.Duration, error) {
	text := strings.TrimSpace(form.Get(name))
	if text == "" {
		return 0, nil
	}
	var d api.Duration
	if err := d.UnmarshalText([]byte(text)); err != nil || d <= 0 {
		return 0, fmt.Errorf("%q is not a duration: write it as 30m, 2h or 1d", text)
	}
	return d.Std(), nil
}

func formInt(form url.Values, name, label string) (int, error) {
	n, err := strconv.Atoi(strings.TrimSpace(form.Get(name)))
	if err != nil {
		return 0, fmt.Errorf("%s must be a whole number", label)
	}
	return n, nil
}

// writeOptions returns the options for all writes from pages.
func writeOptions() client.WriteOptions { return client.WriteOptions{} }
