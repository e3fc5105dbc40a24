package ui

import (
	"fmt"
	"net/url"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

// jobActions returns the actions on a job.
func jobActions() []*action {
	return []*action{
		scaleAction(), pauseJobAction(), resumeJobAction(), bounceAction(), rollbackAction(), skipHealthAction(),
		heedHealthAction(), resumeAutoscalingAction(), removeJobAction(),
	}
}

func scaleAction() *action {
	return &action{name: "scale", operation: "scale-job", label: "Scale", basis: jobBasis,
		explain: "Sets how many instances run. A deploy that names a number changes it again.",
		fields: func(v *visit) ([]field, error) {
			j, err := v.Job(v.ctx(), v.job())
			if err != nil {
				return nil, err
			}
			hint := "Leave it empty to keep the number. Otherwise the old one returns after this time."
			if j.Autoscaling != nil {
				hint = "Autoscaling resumes after this time, by default an hour."
			}
			return []field{{
				Name:     "instances",
				Label:    "Instances",
				Type:     "number",
				Value:    fmt.Sprint(j.Instances),
				Required: true,
			},
				durationField("for", "For", hint)}, nil
		},
		do: func(v *visit, form url.Values) (string, string, error) {
			n, err := formInt(form, "instances", "the number of instances")
			if err != nil {
				return "", "", err
			}
			d, err := formDuration(form, "for")
			if err != nil {
				return "", "", err
			}
			precondition, err := v.jobPrecondition(form)
			if err != nil {
				return "", "", err
			}
			if d == 0 {
				_, err = v.ScaleJob(v.ctx(), v.job(), n, precondition)
			} else {
				_, err = v.ScaleJobFor(v.ctx(), v.job(), n, d, precondition)
			}
			return fmt.Sprintf("%s now has %s.", v.job(), english.Plural(n, "instance", "instances")), "", err
		}}
}

func pauseJobAction() *action {
	return &action{name: "pause", operation: "pause-job", label: "Pause", danger: true, basis: jobBasis,
		explain: "Stops all instances of a service, and starts nothing new until the job is resumed. " +
			"Runs that have started continue, but those of workflows start no further tasks.",
		fields: func(*visit) ([]field, error) {
			return []field{
				reasonField(),
				durationField("for", "For", "Leave it empty to pause until somebody resumes the job."),
			}, nil
		},
		do: func(v *visit, form url.Values) (string, string, error) {
			d, err := formDuration(form, "for")
			if err != nil {
				return "", "", err
			}
			precondition, err := v.jobPrecondition(form)
			if err != nil {
				return "", "", err
			}
			if d == 0 {
				_, err = v.PauseJob(v.ctx(), v.job(), form.Get("reason"), precondition)
			} else {
				_, err = v.PauseJobFor(v.ctx(), v.job(), form.Get("reason"), d, precondition)
			}
			return v.job() + " is paused.", "", err
		}}
}

func resumeJobAction() *action {
	return &action{name: "resume", operation: "resume-job", label: "Resume", basis: jobBasis,
		explain: "Starts the job again.",
		do: func(v *visit, _ url.Values) (string, string, error) {
			_, err := v.ResumeJob(v.ctx(), v.job(), writeOptions())
			return v.job() + " is resumed.", "", err
		}}
}

func bounceAction() *action {
	return &action{name: "bounce", operation: "bounce-job", label: "Restart all", basis: jobBasis,
		explain: "Replaces every instance by a new one of the same spec. " +
			"Each keeps running until its replacement is ready.",
		fields: func(*visit) ([]field, error) {
			return []field{
				{Name: "incremental", Label: "One instance at a time", Type: "checkbox"},
				{Name: "message", Label: "Reason"},
			}, nil
		},
		do: func(v *visit, form url.Values) (string, string, error) {
			d, err := v.Bounce(v.ctx(), v.job(), api.BounceRequest{Incremental: form.Get("incremental") != "",
				DeployNotes: api.DeployNotes{Message: form.Get("message")}}, writeOptions())
			return deployResult(d, err, "All instances are being replaced.")
		}}
}

func skipHealthAction() *action {
	return &action{name: "skip-health", operation: "skip-health", label: "Ignore health checks", danger: true,
		basis: jobBasis,
		explain: "Instances count as ready as soon as they run, for a while. Use it when the checks are wrong, " +
			"not the service.",
		fields: func(*visit) ([]field, error) {
			return []field{
				{Name: "for", Label: "For", Value: "1h", Required: true, Help: "Write it as 30m or 2h."},
			}, nil
		},
		do: func(v *visit, form url.Values) (string, string, error) {
			d, err := formDuration(form, "for")
			if err == nil {
				_, err = v.SkipHealth(v.ctx(), v.job(), max(d, time.Minute), writeOptions())
			}
			return "Health checks of " + v.job() + " are ignored.", "", err
		}}
}

func heedHealthAction() *action {
	return &action{name: "heed-health", operation: "heed-health", label: "Restore health checks",
		explain: "Instances have to pass their health checks again.",
		do: func(v *visit, _ url.Values) (string, string, error) {
			_, err := v.HeedHealth(v.ctx(), v.job(), writeOptions())
			return "Health checks of " + v.job() + " count again.", "", err
		}}
}

func resumeAutoscalingAction() *action {
	return &action{name: "resume-autoscaling", operation: "resume-autoscaling", label: "Resume autoscaling",
		explain: "Ends the manual scale. The number of instances follows the load again.",
		do: func(v *visit, _ url.Values) (string, string, error) {
			_, err := v.ResumeAutoscaling(v.ctx(), v.job(), writeOptions())
			return v.job() + " is autoscaled again.", "", err
		}}
}

func removeJobAction() *action {
	return &action{name: "remove", operation: "remove-job", label: "Remove", danger: true, basis: jobBasis,
		explain: "Stops all tasks of the job and deletes it, with its deploys. Its history is retained.",
		fields:  func(*visit) ([]field, error) { return []field{reasonField()}, nil },
		do: func(v *visit, form url.Values) (string, string, error) {
			precondition, err := v.jobPrecondition(form)
			if err != nil {
				return "", "", err
			}
			_, err = v.RemoveJobWithReason(v.ctx(), v.job(), form.Get("reason"), precondition)
			return v.job() + " is being removed.", "/ui/jobs", err
		}}
}

// deployResult returns the result of an action that started a deploy, and leads to its page.
func deployResult(d *api.WrittenDeploy, err error, note string) (string, string, error) {
	if err != nil {
		return "", "", err
	}
	return note, pathOf("ui/jobs", d.Deploy.Job, "deploys", d.Deploy.Number), nil
}
