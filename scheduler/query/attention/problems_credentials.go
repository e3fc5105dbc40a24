package attention

import (
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// credentialFacts has a job's oldest live task in each condition, or nil. Whether that is a problem also depends on the
// time, which changes without the job.
type credentialFacts struct {
	waiting       *record.Task // for its secrets or first identity tokens
	blocked       *record.Task // its expiring variables cannot be read again
	lostKeys      *record.Task
	tokensOverdue *record.Task
	lostAPI       *record.Task
}

func (f *credentialFacts) add(c *record.Cluster, t *record.Task) {
	isStarting := t.State == record.TaskState_TASK_STATE_STARTING
	hasExecutor := isStarting || t.State == record.TaskState_TASK_STATE_RUNNING
	if !hasExecutor || t.StopAt != 0 {
		return
	}
	if t.AwaitsCredentials() {
		f.waiting = launchedFirst(f.waiting, t)
	}
	if t.Waits.GetSecrets() != "" {
		f.blocked = launchedFirst(f.blocked, t)
	}
	if core.HasLostKeys(c, t) {
		f.lostKeys = launchedFirst(f.lostKeys, t)
	}
	if t.TokensOverdue {
		f.tokensOverdue = launchedFirst(f.tokensOverdue, t)
	}
	if t.GetLostApiUrl() != "" {
		f.lostAPI = launchedFirst(f.lostAPI, t)
	}
}

// launchedFirst returns the older task. a may be nil.
func launchedFirst(a, b *record.Task) *record.Task {
	if a == nil || b.LaunchedAt < a.LaunchedAt {
		return b
	}
	return a
}

// problems returns at most one problem, and prefers a cause to its symptoms.
func (f *credentialFacts) problems(now time.Time) []api.Attention {
	if t := f.lostKeys; t != nil {
		return credentialProblem(t, "has keys that a restore has dropped, so its routing, uploads, identity and exec "+
			"fail; "+replacementAdvice(t),
			diagnoseLostKeys(t))
	}
	if t := f.tokensOverdue; t != nil {
		return credentialProblem(t, "no longer renews its identity tokens, and the file stderr in its executor's "+
			"sandbox says why; fix that, or "+replacementAdvice(t),
			diagnoseOverdueTokens(t))
	}
	if t := f.lostAPI; t != nil {
		return credentialProblem(t, describeLostAPI(t)+", which is no longer a scheduler or identity.api_url; "+
			replacementAdvice(t),
			diagnoseLostAPI(t))
	}
	if t := f.waiting; t != nil && now.Sub(millis(t.LaunchedAt)) >= waitGrace {
		return credentialProblem(t, t.Message,
			diagnose.Because(diagnose.OfCredentialWait(t), "The task does not start."))
	}
	return nil
}

func describeLostAPI(t *record.Task) string {
	if len(t.ApiUrls) > 1 {
		return "may have PERIGEE_API set to " + t.GetLostApiUrl()
	}
	return "has PERIGEE_API set to " + t.GetLostApiUrl()
}

func credentialProblem(t *record.Task, problem string, d api.Diagnosis) []api.Attention {
	return []api.Attention{{
		Reason: api.AttentionCredentialsFailing, Task: t.Id, Message: Message("task " + t.Id + " " + problem),
		Diagnosis: d,
	}}
}

func replacementAdvice(t *record.Task) string {
	if t.Run != "" {
		return "let its run end, or cancel and rerun it"
	}
	return "replace it with `perigee bounce " + t.Job + "`"
}

func diagnoseLostKeys(t *record.Task) api.Diagnosis {
	return needsReplacement(t, "A restore has dropped the keys of a task.",
		"Its routing, uploads, identity and exec fail.")
}

func diagnoseOverdueTokens(t *record.Task) api.Diagnosis {
	return needsReplacement(t, "A task no longer renews its identity tokens.",
		"Other systems reject the task once its tokens expire.")
}

func diagnoseLostAPI(t *record.Task) api.Diagnosis {
	return needsReplacement(t,
		diagnose.Sentence("A task "+describeLostAPI(t)+", which is no longer a scheduler or `identity.api_url`"),
		"The task may not reach the API.")
}

// needsReplacement returns the diagnosis of a problem that a new task would not have.
func needsReplacement(t *record.Task, cause, consequence string) api.Diagnosis {
	d := api.Diagnosis{Cause: cause, Consequence: consequence,
		NextStep: "Replace the job's tasks.", Command: "perigee bounce " + t.Job}
	if t.Run != "" {
		d.NextStep, d.Command = "Let the run end, or cancel and rerun it.", "perigee task show "+t.Id
	}
	return d
}
