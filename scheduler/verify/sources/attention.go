package sources

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/internal/probe"
	"github.com/perigee-sched/perigee/internal/urlexpiry"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/discovery/directory"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
)

func isLost(check *record.SourceCheck) bool { return check.GetLoss() != "" }

// Attention returns at most one problem for a job: its first lost source, with the remedy.
func Attention(v *engine.View, specs *directory.Specs, job *record.Job) []api.Attention {
	if !slices.ContainsFunc(job.GetSources(), isLost) {
		return nil
	}
	// A deploy may have replaced a source since its check.
	lost := slices.DeleteFunc(sourcesOf(v, specs, job), func(s source) bool { return !isLost(recorded(job.Sources, s.id())) })
	if len(lost) == 0 {
		return nil
	}
	check := recorded(job.Sources, lost[0].id())
	message := check.Problem
	if len(lost) > 1 {
		message += fmt.Sprintf(" (and %s)", english.Plural(len(lost)-1, "more source", "more sources"))
	}
	d := api.Diagnosis{Cause: diagnose.Sentence(message),
		Consequence: "Tasks start only on agents that have cached it.",
		NextStep:    "Give the job access to it again."}
	if advice := remedy(job, lost[0], probe.Outcome(check.Loss)); advice != "" {
		d.NextStep = diagnose.Sentence(advice)
		if strings.HasPrefix(advice, redeployCommand(job)) {
			d.NextStep, d.Command = "Redeploy the job, which resolves its images again.", "perigee redeploy "+job.Key
		}
		message += "; tasks start only on agents that have cached it: " + advice
	}
	return []api.Attention{{
		Reason: api.AttentionSourceGone, Job: job.Key, Message: message, At: record.OptionalTime(check.LostAt),
		Diagnosis: d,
	}}
}

func redeployCommand(job *record.Job) string { return "`perigee redeploy " + job.Key + "`" }

// remedy returns "" if the problem's own text has one.
func remedy(job *record.Job, s source, loss probe.Outcome) string {
	_, hasTag := registry.Tagged(s.image)
	_, isPresigned := urlexpiry.Of(s.location)
	switch {
	case loss == probe.NotGranted, loss == probe.Unusable:
		return ""
	case loss == probe.Denied && strings.HasPrefix(s.location, "s3:"):
		return "upload it again, or ask an operator to check the scheduler's access to the bucket"
	case loss == probe.Denied && !isPresigned:
		return fmt.Sprintf("restore it or its permissions, or store a login with `perigee secret set %s/logins %s=-`",
			api.JobKey(job.Key).Team(), s.store)
	case s.deploy != job.Deploy:
		return fmt.Sprintf("complete deploy %d, since only the instances of deploy %d need it", job.Deploy, s.deploy)
	case loss == probe.Expired, loss == probe.Denied:
		return "deploy it with s3://, or another URL that does not expire"
	case !s.isImage():
		return "upload it again, or deploy another build"
	case hasTag:
		return redeployCommand(job) + " deploys the tag's current image"
	case s.isCopy():
		return redeployCommand(job) + " copies it to the mirror again"
	}
	return "push it again, or deploy another image"
}
