package ui

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client/inprocess"
	"github.com/perigee-sched/perigee/api/plain"
)

// editPage shows a job's spec in an editor, and what deploying it would do.
type editPage struct {
	Job, Path     string
	Text, Message string
	Confirm       string // text that must be typed before deploying
	Plan          *api.Plan
	Problem       *api.Problem
	Source        jobSource
	Basis         string // an editBasis
	Conflict      *editConflict
}

func (s *Server) addEditPages() {
	s.addPage(jobRoute+"/edit", "edit", func(v *visit) (string, any, error) {
		e, err := v.loadEditedJob()
		if err != nil {
			return "", nil, err
		}
		text, err := v.specText(e.job)
		return "Edit " + v.job(), &editPage{
			Job: v.job(), Path: pathOf("ui/jobs", v.job()), Text: text, Source: loadJobSource(v),
			Basis: e.basis().String(),
		}, err
	})
	s.addOutcomePage()
	s.router.HandleFunc(jobRoute+"/edit", s.handleEdit).Methods(http.MethodPost)
}

// specText returns the current spec as it was deployed, as YAML.
func (v *visit) specText(j *api.Job) (string, error) {
	spec, err := v.OriginalSpec(v.ctx(), v.job(), j.Deploy)
	if err != nil {
		return "", err
	}
	if spec == nil {
		return "", errors.New("this scheduler cannot read the job's spec")
	}
	var shown any = spec
	switch spec.Kind {
	case api.KindService:
		if !spec.PerAgent && spec.Autoscale == nil {
			spec.Instances = &j.Instances // the job may have been scaled since the deploy
		}
		if slices.ContainsFunc(j.Timed, func(t api.TimedAction) bool { return t.Action == api.TimedScale }) {
			spec.Instances = nil // the number would make a temporary scale permanent
		}
	case api.KindWorkflow: // hide the fields that a spec encodes even if they are empty
		shown = struct {
			*api.Spec
			Command   any `json:"command,omitempty"`
			Resources any `json:"resources,omitempty"`
		}{Spec: spec}
	case api.KindBatch, api.KindCron:
	}
	text, err := json.Marshal(shown)
	if err != nil {
		return "", err
	}
	text, err = plain.YAML(plain.JSON(text)) // YAML allows fewer unescaped characters than JSON
	return strings.TrimPrefix(string(text), "---\n"), err
}

// handleEdit plans or deploys the spec from the editor. It sends the text to the API unchanged, so that
// errors are reported as usual.
func (s *Server) handleEdit(w http.ResponseWriter, r *http.Request) {
	v, err := s.newVisit(r)
	if err == nil {
		err = v.readForm("plan-job")
	}
	if err != nil {
		s.fail(w, r, err)
		return
	}
	p := &editPage{
		Job:     v.job(),
		Path:    pathOf("ui/jobs", v.job()),
		Text:    r.PostFormValue("spec"),
		Message: r.PostFormValue("message"),
		Confirm: v.confirmationText(),
		Basis:   cmp.Or(r.PostFormValue("rebase"), r.PostFormValue(basisField)),
	}
	deploy, err := p.submit(v)
	if deploy != nil {
		if len(deploy.Warnings) > 0 {
			v.setNote(w, "Warning: "+strings.Join(deploy.Warnings, "; "))
		}
		http.Redirect(w, r, outcomePath(v.job(), deploy.Outcome), http.StatusSeeOther)
		return
	}
	if err != nil && !errors.As(err, &p.Problem) {
		p.Problem = &api.Problem{Title: "Invalid job spec", Detail: err.Error()}
	}
	p.Source = loadJobSource(v)
	status := http.StatusOK
	if p.Problem != nil {
		status = http.StatusUnprocessableEntity
	} else if p.Conflict != nil {
		status = http.StatusConflict
	}
	s.render(w, v, status, "edit", "Edit "+v.job(), p)
}

// submit returns the deploy of the text, or else adds its plan or its conflict to the page.
func (p *editPage) submit(v *visit) (*api.WrittenDeploy, error) {
	spec, err := v.ui.JSON(p.Text)
	if err != nil {
		return nil, err
	}
	opened, err := parseEditBasis(p.Basis)
	if err != nil {
		return nil, err
	}
	p.Conflict, err = v.findEditConflict(opened)
	if err != nil || p.Conflict != nil {
		return nil, err
	}
	if v.r.PostFormValue("do") != "deploy" {
		if err = v.post("/v1/jobs/"+v.job()+"/plan", spec, &p.Plan); err == nil {
			p.Plan.Changes = withJSONValues(p.Plan.Changes)
		}
		return nil, err
	}
	if p.Confirm != "" && strings.TrimSpace(v.r.PostFormValue("confirm")) != p.Confirm {
		return nil, &api.Problem{
			Title: "Not confirmed", Detail: "Type " + p.Confirm + " to confirm: preview the changes again.",
		}
	}
	var deploy *api.WrittenDeploy
	request := map[string]any{"spec": spec, "message": p.Message, "based_on": opened.intent}
	err = v.post("/v1/jobs/"+v.job()+"/deploys", request, &deploy)
	var problem *api.Problem
	if errors.As(err, &problem) && problem.Type == api.ProblemSuperseded {
		p.Conflict, _ = v.findEditConflict(opened) // without it, the problem still names the newer change
	}
	return deploy, err
}

// post sends JSON to the API as the visitor.
func (v *visit) post(path string, body, out any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(v.ctx(), http.MethodPost, "http://perigee"+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	if v.session != nil {
		r.Header.Set("Authorization", "Bearer "+v.session.Token)
	}
	resp, err := inprocess.Transport{API: v.ui.API, Parent: v.r}.RoundTrip(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err = io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	if resp.StatusCode >= http.StatusBadRequest {
		p := &api.Problem{Status: resp.StatusCode, Title: http.StatusText(resp.StatusCode)}
		_ = json.Unmarshal(text, p) // without a problem document, the title must do
		return p
	}
	return json.Unmarshal(text, out)
}
