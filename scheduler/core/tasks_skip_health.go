package core

import (
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Tasks keep running their checks while a job skips them. Core ignores the results, and tells executors not to end
// their tasks. An executor also has the remaining time, so a skip ends even if no scheduler can reach it.

// skipHealth ignores a service's health checks for a while: its instances are ready if they keep running.
func (js *jobs) skipHealth(j *job, op SkipHealth, actor string) (Result, *Error) {
	if err := j.allows().IgnoreHealth(); err != nil {
		return skipped(j, err)
	}
	if op.Until == 0 {
		if err := j.allows().HeedHealth(); err != nil {
			return skipped(j, err)
		}
		result := js.bumpRevision(j)
		js.dropTimed(j, timedSkipHealth)
		js.endSkipHealth(j, actor)
		return result, nil
	}
	result := js.bumpRevision(j)
	js.editJob(j).SkipHealth = true
	js.setTimed(j, &record.Timed{Action: timedSkipHealth, Until: op.Until, By: actor})
	js.noteHealthSkip(j)
	js.emit(&record.Event{Type: "job.health_skipped", Job: j.rec.Key, Actor: actor, Until: op.Until})
	for _, s := range j.slots {
		for _, t := range s.live {
			js.tasks.maybeMarkReady(t)
			js.tasks.syncHealthSkip(t)
		}
	}
	return result, nil
}

// noteHealthSkip records in the deploy in progress that its job skips checks.
func (s *state) noteHealthSkip(j *job) {
	if r := j.inProgress(); r != nil && j.rec.SkipHealth && r.deploy.class.spec.HasChecks() {
		s.editDeploy(r.deploy).HealthSkipped = true
	}
}

// healthSkipTrial returns how long a new task must run in place of passing its skipped checks, in ms. If another task
// serves meanwhile, that is the time that it may need to start, as far as a deploy can wait.
func (t *task) healthSkipTrial() int64 {
	if !t.job.rec.SkipHealth || t.hasPassingChecks() {
		return 0
	}
	if !t.hasServingSibling() {
		return api.DefaultReadyAfter.Millis()
	}
	startup := api.DefaultHealthStartup
	if health := t.class.spec.Health; health != nil {
		startup = health.Startup
	}
	limit := t.job.target().class.spec.Update.Deadline / 2
	return max(min(startup, limit), api.DefaultReadyAfter).Millis()
}

// healthSkipWait describes the wait for healthSkipTrial, "" if there is none.
func (t *task) healthSkipWait() string {
	if t.healthSkipTrial() == 0 {
		return ""
	}
	return "it has not passed its checks; they are skipped, so it is ready once it has run for " +
		formatMillis(t.readyAfter())
}

// endSkipHealth applies health checks again, so unhealthy tasks stop serving.
func (js *jobs) endSkipHealth(j *job, actor string) {
	js.editJob(j).SkipHealth = false
	for _, s := range j.slots {
		for _, t := range s.live {
			js.tasks.syncHealthSkip(t)
			if !t.passesChecks() {
				js.tasks.setReadyWait(t, "")
				js.tasks.markUnready(t)
			}
		}
	}
	js.touch(j)
	js.emit(&record.Event{Type: "job.health_checked", Job: j.rec.Key, Actor: actor})
}

// healthSkipOf returns the skip that a task's executor should have. A readiness check ends no task, so it needs none.
func (s *state) healthSkipOf(t *task) api.HealthSkip {
	until := t.job.rec.SkipHealthUntil()
	if until <= s.now || t.class.spec.Health == nil || t.rec.Unchecked {
		return api.HealthSkip{}
	}
	return api.HealthSkip{Until: until, For: api.Duration(time.Duration(until-s.now) * time.Millisecond)}
}

// Mesos may drop a message, so it is repeated with exponential backoff between these bounds, in ms.
const (
	minHealthSkipRetry = 1_000
	maxHealthSkipRetry = 60_000
)

// healthSkipRetry is a message that an executor has yet to confirm.
type healthSkipRetry struct {
	until   int64 // of the api.HealthSkip
	backoff int64
	dueAt   int64
}

// syncHealthSkip sends a task's executor the job's skip, unless it has confirmed that, or a retry is not due yet. Each
// status update calls it, so a new leader continues after reconciliation.
func (ts *tasks) syncHealthSkip(t *task) {
	skip := ts.healthSkipOf(t)
	hasExecutor := t.rec.State == taskStarting || t.rec.State == taskRunning
	if !hasExecutor || skip.Until == t.rec.SkipHealthUntil {
		delete(ts.healthSkipRetries, t)
		return
	}
	retry := ts.healthSkipRetries[t]
	if retry.until != skip.Until {
		retry = healthSkipRetry{until: skip.Until}
	}
	if retry.dueAt > ts.now {
		return
	}
	retry.backoff = min(max(2*retry.backoff, minHealthSkipRetry), maxHealthSkipRetry)
	retry.dueAt = ts.now + retry.backoff
	if ts.healthSkipRetries == nil {
		ts.healthSkipRetries = map[*task]healthSkipRetry{}
	}
	ts.healthSkipRetries[t] = retry
	ts.timers.add(timer{at: retry.dueAt, kind: timerHealthSkip, task: t})
	if ts.mesos.subscribed {
		key := ""
		if t.rec.ServesExec {
			key = ExecKey(ts.cluster, t.rec.Id)
		}
		ts.call(MessageExecutor{Agent: t.rec.Agent, Executor: t.rec.Executor(), Data: skip.Sign(key)})
	}
}
