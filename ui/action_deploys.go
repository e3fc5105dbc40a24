package ui

import (
	"fmt"
	"net/url"
	"strconv"

	"github.com/perigee-sched/perigee/api"
)

func (s *Server) addDeploysActions() {
	deployAction := func(name, operation, label, explain, done string, danger bool, do func(
		*visit, uint32, string,
	) error) *action {
		return &action{name: name, operation: operation, label: label, explain: explain, danger: danger,
			basis:  deployBasis,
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
		deployAction("resume", "resume-deploy", "Resume",
			"Continues the deploy. If failures have paused it, they no longer count.",
			"The deploy continues.", false,
			func(v *visit, n uint32, reason string) error {
				_, err := v.ResumeDeploy(v.ctx(), v.job(), n, reason, writeOptions())
				return err
			}),
		promoteAction(),
		deployAction("cancel", "cancel-deploy", "Cancel and roll back",
			"Ends the deploy. Instances return to the last deploy that succeeded, if there is one. A rollback only stops.",
			"The deploy is cancelled.", true,
			func(v *visit, n uint32, reason string) error {
				_, err := v.CancelDeploy(v.ctx(), v.job(), n, reason, writeOptions())
				return err
			}),
	)
}

// promoteAction promotes only the step that its form has shown.
func promoteAction() *action {
	return &action{name: "promote", operation: "promote-deploy", label: "Promote", basis: deployBasis,
		explain: "Ends the wait of this step, and begins the next.",
		fields: func(v *visit) ([]field, error) {
			d, err := v.selectedDeploy()
			if err != nil || d.Rollout == nil {
				return nil, err
			}
			return []field{{Name: "step", Type: "hidden", Value: fmt.Sprint(d.Rollout.Step),
				Help: fmt.Sprintf("This is step %d of %d.", d.Rollout.Step, d.Rollout.Steps)}}, nil
		},
		do: func(v *visit, form url.Values) (string, string, error) {
			d, err := v.selectedDeploy()
			if err != nil {
				return "", "", err
			}
			step, err := strconv.ParseUint(form.Get("step"), 10, 32)
			if d.Rollout != nil && (err != nil || d.Rollout.Step != int(step)) {
				return "", "", errOutdated
			}
			path := pathOf("v1/jobs", d.Job, "deploys", d.Number, "promote")
			err = v.post(path, api.PromoteRequest{Step: uint32(step)}, new(api.WrittenDeploy))
			return "The deploy goes to its next step.", "", err
		}}
}
