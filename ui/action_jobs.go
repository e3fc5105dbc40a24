package ui

import (
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
)

func (s *Server) addJobActions() {
	s.addActions(jobRoute, scaleAction(), pauseJobAction(), resumeJobAction(), bounceAction(), rollbackAction(),
		skipHealthAction(), heedHealthAction(), resumeAutoscalingAction(), removeJobAction())
	s.addActions("/ui/jobs", bulkJobActions()...)
}

// jobBasis returns the basis of an action on the job in the path. It changes when a deploy, rollback, removal or
// permanent scale is submitted, and with the facts that the action adds.
func jobBasis(more ...func(*api.Job) fact) func(*visit, url.Values) (subject, error) {
	return func(v *visit, _ url.Values) (subject, error) {
		j, err := v.Job(v.ctx(), v.job())
		if err != nil {
			return subject{}, err
		}
		s := subject{Name: j.Job, Facts: []fact{latestDeployFact(j)}, version: fmt.Sprint(j.IntentRevision), object: j}
		if j.Kind == api.KindService {
			s.Facts = append(s.Facts, instancesFact(j))
		}
		for _, factOf := range more {
			s.Facts = append(s.Facts, factOf(j))
		}
		return s, nil
	}
}

func latestDeployFact(j *api.Job) fact {
	if j.LatestDeploy == nil {
		return fact{"Latest deploy", fmt.Sprint(j.Deploy)}
	}
	return fact{"Latest deploy", describeDeploy(j.LatestDeploy)}
}

func describeDeploy(d *api.Deploy) string {
	text := fmt.Sprint(d.Number)
	if d.Author != "" {
		text += " by " + d.Author
	}
	return withRemark(text, d.Message)
}

func instancesFact(j *api.Job) fact {
	switch timed := timedAction(j, api.TimedScale); {
	case timed != nil:
		return fact{"Instances", fmt.Sprintf("%d until %s, then %s", j.Instances, factTime(&timed.Until), timed.Revert)}
	case j.Autoscaling != nil:
		return fact{"Instances", fmt.Sprintf("autoscaled from %d to %d", j.Autoscaling.Min, j.Autoscaling.Max)}
	case j.PerAgent:
		return fact{"Instances", "one on each matching agent"}
	}
	return fact{"Instances", fmt.Sprint(j.Instances)}
}

func pauseFact(j *api.Job) fact {
	return fact{"Paused", factIf(j.Paused, withRemark(timedUntil(j, api.TimedPause), j.PauseReason))}
}

func ignoredChecksFact(j *api.Job) fact {
	return fact{"Checks ignored", factIf(j.SkipHealth, timedUntil(j, api.TimedSkipHealth))}
}

// timedAction returns a job's temporary change of a kind, or nil.
func timedAction(j *api.Job, kind api.TimedKind) *api.TimedAction {
	if i := slices.IndexFunc(j.Timed, func(t api.TimedAction) bool { return t.Action == kind }); i >= 0 {
		return &j.Timed[i]
	}
	return nil
}

func timedUntil(j *api.Job, kind api.TimedKind) string {
	if timed := timedAction(j, kind); timed != nil {
		return "until " + factTime(&timed.Until)
	}
	return "until further notice"
}

// job returns the job that a form with a jobBasis was compared with.
func (s submission) job() *api.Job { return s.subject.object.(*api.Job) }

// jobOptions returns the options for a write that the scheduler rejects if the job has changed since the comparison.
func (s submission) jobOptions() client.WriteOptions {
	o := s.options()
	o.IfMatch = &s.job().Revision
	return o
}

// timeLeft returns the value of the field "for" that keeps a temporary change temporary, or "" if there is none.
func timeLeft(v *visit, j *api.Job, kind api.TimedKind) string {
	timed := timedAction(j, kind)
	if timed == nil {
		return ""
	}
	return api.Duration(max(timed.Until.Sub(v.ui.Now()).Round(time.Minute), time.Minute)).String()
}

func scaleBasis(v *visit, values url.Values) (subject, error) {
	s, err := jobBasis()(v, values)
	if j, ok := s.object.(*api.Job); ok {
		s.settings = url.Values{"instances": {fmt.Sprint(j.Instances)}, "for": {timeLeft(v, j, api.TimedScale)}}
	}
	return s, err
}

func scaleAction() *action {
	return &action{name: "scale", operation: "scale-job", label: "Scale", basis: scaleBasis,
		explain: "Sets how many instances run. A deploy that names a number changes it again.",
		fields: func(v *visit) ([]field, error) {
			j, err := v.Job(v.ctx(), v.job())
			if err != nil {
				return nil, err
			}
			duration := durationField("for", "For", "The old number returns after this time. Without one, "+
				"the new number is permanent.")
			if j.Autoscaling != nil {
				duration = durationField("for", "For", "Autoscaling resumes after this time, by default an hour.")
			}
			return []field{
				{Name: "instances", Label: "Instances", Type: "number", Required: true},
				duration,
			}, nil
		},
		do: func(v *visit, in submission) (result, error) {
			n, err := formInt(in.Values, "instances")
			if err != nil {
				return result{}, err
			}
			d, err := formDuration(in.Values, "for")
			if err != nil {
				return result{}, err
			}
			if d == 0 {
				_, err = v.ScaleJob(v.ctx(), v.job(), n, in.jobOptions())
			} else {
				_, err = v.ScaleJobFor(v.ctx(), v.job(), n, d, in.jobOptions())
			}
			return result{text: fmt.Sprintf("Scaled %s from %d to %s.",
				v.job(), in.job().Instances, english.Count(n, "instance"))}, err
		}}
}

func pauseBasis(v *visit, values url.Values) (subject, error) {
	s, err := jobBasis(pauseFact)(v, values)
	if j, ok := s.object.(*api.Job); ok {
		s.settings = url.Values{"reason": {j.PauseReason}, "for": {timeLeft(v, j, api.TimedPause)}}
	}
	return s, err
}

func pauseJobAction() *action {
	return &action{name: "pause", operation: "pause-job", label: "Pause", danger: true, basis: pauseBasis,
		explain: "Stops all instances of a service, and starts nothing new until the job is resumed. " +
			"Runs that have started continue, but those of workflows start no further tasks.",
		fields: staticFields(reasonField(),
			durationField("for", "For", "Leave it empty to pause until somebody resumes the job.")),
		do: func(v *visit, in submission) (result, error) {
			d, err := formDuration(in.Values, "for")
			if err != nil {
				return result{}, err
			}
			if d == 0 {
				_, err = v.PauseJob(v.ctx(), v.job(), in.Get("reason"), in.jobOptions())
			} else {
				_, err = v.PauseJobFor(v.ctx(), v.job(), in.Get("reason"), d, in.jobOptions())
			}
			return result{text: "Paused " + v.job() + "."}, err
		}}
}

func resumeJobAction() *action {
	return &action{name: "resume", operation: "resume-job", label: "Resume", basis: jobBasis(pauseFact),
		explain: "Starts the job again.",
		do: func(v *visit, in submission) (result, error) {
			_, err := v.ResumeJob(v.ctx(), v.job(), in.jobOptions())
			return result{text: "Resumed " + v.job() + "."}, err
		}}
}

func bounceAction() *action {
	return &action{name: "bounce", operation: "bounce-job", label: "Restart all", basis: jobBasis(pauseFact),
		explain: "Replaces every instance by a new one of the same spec. " +
			"Each keeps running until its replacement is ready.",
		fields: staticFields(field{Name: "incremental", Label: "One instance at a time", Type: "checkbox"},
			reasonField()),
		do: func(v *visit, in submission) (result, error) {
			request := api.BounceRequest{Incremental: isChecked(in.Values, "incremental")}
			request.Message = in.Get("reason")
			d, err := v.Bounce(v.ctx(), v.job(), request, in.jobOptions())
			if err != nil {
				return result{}, err
			}
			return deployResult(d, "Started to replace all instances."), nil
		}}
}

func skipHealthAction() *action {
	duration := durationField("for", "For", "The checks count again after this time.")
	duration.Value, duration.Required = "1h", true
	return &action{name: "skip-health", operation: "skip-health", label: "Ignore health checks", danger: true,
		basis: jobBasis(ignoredChecksFact), fields: staticFields(duration),
		explain: "Instances count as ready as soon as they run, for a while. Use it when the checks are wrong, " +
			"not the service.",
		do: func(v *visit, in submission) (result, error) {
			d, err := formDuration(in.Values, "for")
			if err != nil {
				return result{}, err
			}
			if d == 0 {
				return result{}, fieldError{"for", "say for how long, such as 30m"}
			}
			_, err = v.SkipHealth(v.ctx(), v.job(), d, in.jobOptions())
			return result{text: "Suspended the health checks of " + v.job() + "."}, err
		}}
}

func heedHealthAction() *action {
	return &action{name: "heed-health", operation: "heed-health", label: "Restore health checks",
		explain: "Instances have to pass their health checks again.", basis: jobBasis(ignoredChecksFact),
		do: func(v *visit, in submission) (result, error) {
			_, err := v.HeedHealth(v.ctx(), v.job(), in.jobOptions())
			return result{text: "Restored the health checks of " + v.job() + "."}, err
		}}
}

func resumeAutoscalingAction() *action {
	return &action{name: "resume-autoscaling", operation: "resume-autoscaling", label: "Resume autoscaling",
		explain: "Ends the manual scale. The number of instances follows the load again.", basis: jobBasis(),
		do: func(v *visit, in submission) (result, error) {
			_, err := v.ResumeAutoscaling(v.ctx(), v.job(), in.jobOptions())
			return result{text: "Resumed the autoscaling of " + v.job() + "."}, err
		}}
}

func removeJobAction() *action {
	return &action{name: "remove", operation: "remove-job", label: "Remove", danger: true, basis: jobBasis(),
		explain: "Stops all tasks of the job and deletes it, with its deploys. Its history is retained.",
		fields:  staticFields(reasonField()),
		do: func(v *visit, in submission) (result, error) {
			_, err := v.RemoveJobWithReason(v.ctx(), v.job(), in.Get("reason"), in.jobOptions())
			return result{text: "Started to remove " + v.job() + ".", next: "/ui/jobs"}, err
		}}
}

// deployResult returns the result of an action that started a deploy, and leads to its page.
func deployResult(d *api.WrittenDeploy, text string) result {
	return result{text: text, next: pathOf("ui/jobs", d.Deploy.Job, "deploys", d.Deploy.Number)}
}
