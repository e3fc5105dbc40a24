package ui

import (
	"fmt"
	"net/url"
	"strconv"

	"github.com/perigee-sched/perigee/api"
)

const deployRoute = jobRoute + "/deploys/{number}"

// deployPage shows a deploy and its changes.
type deployPage struct {
	*api.Deploy
	Path, JobPath string
	Changes       []api.SpecChange
	Compared      bool // whether there is an earlier spec to compare with
}

// Active reports whether the deploy is in progress or can still be undone.
func (d *deployPage) Active() bool { return d.EndedAt == nil }

func (s *Server) addDeployPages() {
	s.addPage(deployRoute, "deploy", func(v *visit) (string, any, error) {
		n, err := v.deployNumber()
		if err != nil {
			return "", nil, err
		}
		d, err := v.Deploy(v.ctx(), v.job(), n)
		if err != nil {
			return "", nil, err
		}
		p := &deployPage{Deploy: d, JobPath: pathOf("ui/jobs", v.job()), Path: pathOf("ui/jobs", v.job(), "deploys", n)}
		if d.From != 0 && d.Spec != nil {
			before, err := v.Deploy(v.ctx(), v.job(), d.From)
			if err == nil && before.Spec != nil { // otherwise, the spec is no longer kept
				p.Compared, p.Changes = true, api.Diff(*before.Spec, *d.Spec)
			}
		}
		return fmt.Sprintf("Deploy %d of %s", n, v.job()), p, nil
	})
	deployAction := func(name, operation, label, explain, done string, danger bool, do func(
		*visit, uint32, string,
	) error) *action {
		return &action{name: name, operation: operation, label: label, explain: explain, danger: danger,
			fields: func(*visit) ([]field, error) { return []field{reasonField()}, nil },
			do: func(v *visit, form url.Values) (string, string, error) {
				n, err := v.deployNumber()
				if err == nil {
					err = do(v, n, form.Get("reason"))
				}
				return done, "", err
			}}
	}
	s.addActions(deployRoute,
		deployAction("pause", "pause-deploy", "Pause",
			"Replacements in progress finish, and no other instance is replaced until somebody resumes the deploy.",
			"The deploy is paused.", false,
			func(v *visit, n uint32, reason string) error {
				_, err := v.PauseDeploy(v.ctx(), v.job(), n, reason, writeOptions())
				return err
			}),
		deployAction("resume", "resume-deploy", "Resume", "Continues the deploy. Earlier failures no longer count.",
			"The deploy continues.", false,
			func(v *visit, n uint32, reason string) error {
				_, err := v.ResumeDeploy(v.ctx(), v.job(), n, reason, writeOptions())
				return err
			}),
		deployAction("promote", "promote-deploy", "Promote", "Ends the wait of this step, and begins the next.",
			"The deploy goes to its next step.", false,
			func(v *visit, n uint32, _ string) error {
				_, err := v.PromoteDeploy(v.ctx(), v.job(), n, false, writeOptions())
				return err
			}),
		deployAction("cancel", "cancel-deploy", "Cancel and roll back",
			"Ends the deploy. Instances return to the last deploy that succeeded, if there is one.",
			"The deploy is cancelled.", true,
			func(v *visit, n uint32, reason string) error {
				_, err := v.CancelDeploy(v.ctx(), v.job(), n, reason, writeOptions())
				return err
			}),
	)
}

// deployNumber returns the deploy number in the path.
func (v *visit) deployNumber() (uint32, error) {
	n, err := strconv.ParseUint(v.arg("number"), 10, 32)
	if err != nil {
		return 0, &api.Problem{
			Status: 404, Title: "Not found", Detail: fmt.Sprintf("%s has no deploy %q.", v.job(), v.arg("number")),
		}
	}
	return uint32(n), nil
}
