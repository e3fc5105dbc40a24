package attention

import (
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// maxCredentialWait is how long after its launch a task may wait for secrets without needing attention.
	maxCredentialWait = 2 * time.Minute
	// trustGracePeriod is the time for an executor that had no CA to confirm its first.
	trustGracePeriod = 10 * time.Second
)

// credentialFacts has a job's oldest live task in each condition, or nil. Whether that is a problem also depends on the
// time and on the cluster, which change without the job.
type credentialFacts struct {
	waiting       *record.Task // for its secrets or first identity tokens
	blocked       *record.Task // its expiring variables cannot be read again
	lostKeys      *record.Task
	unknownTrust  *record.Task // its executor has reported no CA
	tokensOverdue *record.Task
	lostAPI       *record.Task
}

func (f *credentialFacts) add(c *record.Cluster, t *record.Task) {
	isStarting := t.State == record.TaskState_TASK_STATE_STARTING
	hasExecutor := isStarting || t.State == record.TaskState_TASK_STATE_RUNNING
	if !hasExecutor || t.StopAt != 0 {
		return
	}
	if isStarting && strings.HasPrefix(t.Message, api.CredentialWaitPrefix) {
		f.waiting = launchedFirst(f.waiting, t)
	}
	if t.Waits.GetSecrets() != "" {
		f.blocked = launchedFirst(f.blocked, t)
	}
	if core.HasLostKeys(c, t) {
		f.lostKeys = launchedFirst(f.lostKeys, t)
	}
	if t.TrustDigest == 0 {
		f.unknownTrust = launchedFirst(f.unknownTrust, t)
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
func (f *credentialFacts) problems(c *record.Cluster, now time.Time) []api.Attention {
	if t := f.lostKeys; t != nil {
		return credentialProblem(t, "has keys that a restore has dropped, so its routing, uploads, identity and exec "+
			"fail; "+replacementAdvice(t))
	}
	trust := c.GetTrust()
	if t := f.unknownTrust; t != nil && hasMissedCA(t, trust.GetAgentFingerprints(), trust.GetAgentAddedAt(), now) {
		return credentialProblem(t, "has an older executor that cannot learn the new CA in mesos.ca, so the task is "+
			"lost once its agent uses that; "+replacementAdvice(t))
	}
	if t := f.unknownTrust; t != nil && hasMissedCA(t, trust.GetFingerprints(), trust.GetAddedAt(), now) {
		return credentialProblem(t, "has an older executor that cannot learn the new CA in api.tls.ca, so its secrets, "+
			"uploads, identity and exec fail once schedulers use that; "+replacementAdvice(t))
	}
	if t := f.tokensOverdue; t != nil {
		return credentialProblem(t, "no longer renews its identity tokens, and the file stderr in its executor's "+
			"sandbox says why; fix that, or "+replacementAdvice(t))
	}
	if t := f.lostAPI; t != nil {
		return credentialProblem(t, describeLostAPI(t)+", which is no longer a scheduler or identity.api_url; "+
			replacementAdvice(t))
	}
	if t := f.waiting; t != nil && now.Sub(millis(t.LaunchedAt)) >= maxCredentialWait {
		return credentialProblem(t, t.Message)
	}
	return nil
}

func hasMissedCA(t *record.Task, fingerprints []uint64, addedAt int64, now time.Time) bool {
	hasCA := len(fingerprints) > 0
	return hasCA && t.LaunchedAt < addedAt && now.Sub(millis(addedAt)) >= trustGracePeriod
}

func describeLostAPI(t *record.Task) string {
	if len(t.ApiUrls) > 1 {
		return "may have PERIGEE_API set to " + t.GetLostApiUrl()
	}
	return "has PERIGEE_API set to " + t.GetLostApiUrl()
}

func credentialProblem(t *record.Task, problem string) []api.Attention {
	return []api.Attention{{
		Reason: api.AttentionCredentialsFailing, Task: t.Id, Message: Message("task " + t.Id + " " + problem),
	}}
}

func replacementAdvice(t *record.Task) string {
	if t.Run != "" {
		return "let its run end, or cancel and rerun it"
	}
	return "replace it with `perigee bounce " + t.Job + "`"
}
