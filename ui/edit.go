package ui

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/plain"
)

// editPage shows a job's spec in an editor, and what deploying it would do.
type editPage struct {
	Job, Path     string
	Text, Message string
	Confirm       field  // its label is the text that must be typed before deploying
	Key           string // idempotency key
	Plan          *api.Plan
	Planned       string // digest of the text and its plan
	Error         string
	Mistakes      []api.ProblemField // in the text
	Source        jobSource
	Basis         string // an editBasis
	Conflict      *editConflict
}

func (s *Server) addEditPages() {
	s.addPage(jobRoute+"/edit", "edit", func(v *visit) (string, any, error) {
		if err := v.readForm("start-deploy"); err != nil {
			return "", nil, err
		}
		e, err := v.loadEditedJob()
		if err != nil {
			return "", nil, err
		}
		text, err := v.specText(e.job)
		return "Edit " + v.job(), &editPage{
			Job: v.job(), Path: pathOf("ui/jobs", v.job()), Text: text, Source: loadJobSource(v),
			Basis: e.basis().String(), Key: v.formKey(),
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
		if timed := timedAction(j, api.TimedScale); timed != nil && timed.Instances != nil {
			spec.Instances = timed.Instances // this number leaves the temporary scale as it is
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

// handleEdit plans or deploys the spec from the editor.
func (s *Server) handleEdit(w http.ResponseWriter, r *http.Request) {
	v, err := s.newVisit(r)
	if err == nil {
		err = v.readForm("start-deploy")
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
		Confirm: field{Label: v.confirmationText(nil)},
		Key:     v.formKey(),
		Basis:   cmp.Or(r.PostFormValue("rebase"), r.PostFormValue(basisField)),
	}
	accepted, err := s.submissions.once(v, p.Key, p.submit)
	if accepted != nil {
		v.leave(w, accepted)
		return
	}
	p.Source = loadJobSource(v)
	status := http.StatusOK
	if err != nil {
		p.showError(err)
		status = http.StatusUnprocessableEntity
	} else if p.Conflict != nil {
		status = http.StatusConflict
	}
	s.render(w, v, status, "edit", "Edit "+v.job(), p)
}

var errNotPlanned = errors.New("this text or its effect differs from the plan that was shown, so nothing was " +
	"deployed. Check the new plan, and deploy again")

// submit deploys the text if the user has seen its plan. Otherwise it adds the plan or a conflict to the page.
func (p *editPage) submit(v *visit) (*acceptance, error) {
	sent := v.r.PostForm
	spec, err := v.ui.ParseSpec(p.Job, p.Text)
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
	request := &api.DeployRequest{Spec: spec, BasedOn: &opened.intent}
	request.Message = p.Message
	if err := p.loadPlan(v, request); err != nil || sent.Get("do") != "deploy" {
		return nil, err
	}
	if sent.Get("planned") != p.Planned {
		return nil, errNotPlanned
	}
	if err := p.Confirm.confirm(sent); err != nil {
		return nil, err
	}
	deploy, err := v.StartDeploy(v.ctx(), request, client.WriteOptions{IdempotencyKey: p.Key})
	if err != nil {
		p.Key = keyAfter(err, p.Key)
		p.Conflict, _ = v.findEditConflict(opened) // without it, the error still names a newer change
		return nil, err
	}
	return &acceptance{note: note{Warnings: deploy.Warnings}, next: outcomePath(p.Job, deploy.Outcome)}, nil
}

func (p *editPage) loadPlan(v *visit, request *api.DeployRequest) (err error) {
	p.Plan, err = v.Plan(v.ctx(), request)
	if err != nil {
		return err
	}
	p.Plan.Changes = withJSONValues(p.Plan.Changes)
	// Capacity and the steps change by themselves, and are left out.
	p.Planned = digestOf(lineFeeds.Replace(p.Text), p.Plan.Digest, formatJSON(p.Plan.Changes))
	return nil
}

// showError puts an error on the page: beside the confirmation, as a list of the spec's invalid fields, or on top.
func (p *editPage) showError(err error) {
	if invalid, ok := errors.AsType[fieldError](err); ok {
		p.Confirm.Error = sentence(invalid.message)
		p.Error = correctFields
		return
	}
	problem, ok := errors.AsType[*api.Problem](err)
	if !ok || len(problem.Errors) == 0 {
		p.Error = describeError(err)
		return
	}
	p.Error = correctFields
	for _, mistake := range problem.Errors {
		mistake.Location = strings.TrimPrefix(strings.TrimPrefix(mistake.Location, "body."), "spec.")
		p.Mistakes = append(p.Mistakes, mistake)
	}
}
