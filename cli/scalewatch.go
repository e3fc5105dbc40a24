package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
)

// scaleWatch follows a service that was scaled. The scheduler decides the outcome: api.Scaling for a spec, and
// api.ScaleStatus for a scale.
type scaleWatch struct {
	*output
	client    *client.Client
	job       string
	instances int
	timeout   time.Duration // of the context, for messages
	// asDeploy applies the rules of a deploy: its exit statuses, update.deadline, and no waiting for a paused job.
	asDeploy bool

	maxReady     int
	progressedAt time.Time // when maxReady last grew, or no scheduler responded
	lastLine     string
}

// run waits until the service has its instances, or cannot get them. It returns the job's last state.
func (w *scaleWatch) run(ctx context.Context) (*api.Job, error) {
	w.progressedAt = w.now()
	events, err := openWatch(ctx, w.client, client.EventFilter{Job: w.job})
	defer events.close()
	for err == nil {
		var job *api.Job
		job, err = w.client.Job(ctx, w.job)
		switch {
		case err == nil:
			if done, err := w.observe(ctx, job); done {
				if err == nil {
					warnUnconfirmed(w.output, job)
				}
				return job, err
			}
		case ctx.Err() == nil && isUnavailable(err):
			w.progressedAt = w.now()
			w.printProgress("no scheduler is reachable; retrying")
		default:
			continue
		}
		_, _, err = events.next(ctx, pollInterval)
	}
	return nil, watchAbortedError(ctx, w.output, err, "the scaling of "+w.job,
		fmt.Sprintf("`perigee explain %s` shows the current state", w.job), w.timeout)
}

// observe reports the job's progress, and returns whether the wait is over, and with which result.
func (w *scaleWatch) observe(ctx context.Context, job *api.Job) (done bool, err error) {
	if job.PerAgent || job.Spec != nil && job.Spec.Autoscale != nil { // the scheduler chooses the number
		w.instances = job.Instances
	}
	n, ready := w.instances, job.Tasks.Ready
	if job.Scale != nil {
		ready = job.Scale.Ready
	}
	if ready > w.maxReady {
		w.maxReady, w.progressedAt = ready, w.now()
	}
	stalled := w.now().Sub(w.progressedAt)
	progress := fmt.Sprintf("%d of %s ready", ready, english.Count(n, "instance")) + unconfirmedSuffix(*job)
	if job.Tasks.Stopping > 0 {
		progress += fmt.Sprintf(", %d stopping", job.Tasks.Stopping)
	}
	pending := ""
	if len(job.Pending) > 0 {
		pending = fmt.Sprintf("; %d pending: %s", job.Pending[0].Tasks, job.Pending[0].Summary)
	}
	if stalled >= waitReportDelay || w.isOverdue(job) {
		progress += pending
	}
	switch {
	case job.Instances != n:
		return true, w.errorf(codeSuperseded, "was scaled to %d in the meantime", job.Instances)
	case w.asDeploy && job.Scaling != nil:
		done, err = w.followScaling(ctx, job)
	case job.Scale != nil && !w.asDeploy:
		done, err = w.followScale(ctx, job, progress)
	default:
		done, err = w.judge(ctx, job, progress)
	}
	if !done {
		w.printProgress(progress)
	}
	return done, err
}

// followScaling returns the scheduler's verdict on a spec.
func (w *scaleWatch) followScaling(ctx context.Context, job *api.Job) (done bool, err error) {
	if job.Scaling.State == api.DeployFailed {
		return true, w.errorf(codeDeployFailed, "is scaled, but %s%s", job.Scaling.Reason, w.failureLog(ctx, job))
	}
	if job.Scaling.State == api.DeploySuperseded {
		return true, w.errorf(codeSuperseded, "is scaled, but %s", job.Scaling.Reason)
	}
	return job.Scaling.State == api.DeploySucceeded && w.checkSurplus(job), nil
}

// followScale returns the scheduler's verdict on a scale.
func (w *scaleWatch) followScale(ctx context.Context, job *api.Job, progress string) (done bool, err error) {
	if job.Scale.State != api.DeployFailed {
		return job.Scale.State == api.DeploySucceeded, nil
	}
	details := ""
	if job.Tasks.Failing > 0 {
		details = ": " + progress + w.failureLog(ctx, job)
	}
	return true, w.errorf(codeDeployFailed, "is scaled, but %s%s", job.Scale.Reason, details)
}

// checkSurplus reports whether a successful deploy has waited long enough for surplus tasks to stop.
func (w *scaleWatch) checkSurplus(job *api.Job) bool {
	switch {
	case job.Paused && job.Tasks.Ready < w.instances:
		w.warn(fmt.Sprintf("%s is paused: its instances start after `perigee resume %[1]s`", w.job))
	case job.Scale == nil || job.Scale.Surplus == 0: // only services have a scale
		return true
	case w.isOverdue(job):
		w.warn(fmt.Sprintf("%s is ready, but its surplus tasks have not stopped yet", w.job))
	default:
		return false
	}
	return true
}

// judge decides if the scheduler has no verdict on a spec, because a later deploy has removed it.
func (w *scaleWatch) judge(ctx context.Context, job *api.Job, progress string) (done bool, err error) {
	n, ready := w.instances, job.Tasks.Ready
	switch {
	case ready == n && placedTasks(job.Tasks) == n:
		return true, nil
	case lacksBefore(job):
		return true, w.errorf(codeDeployFailed,
			"is scaled, but no instance starts until update.before has succeeded: deploy it again")
	case w.asDeploy && (job.Paused || ready >= n):
		return w.checkSurplus(job), nil
	case job.Paused && ready < n:
		return true, w.errorf(codeFailed, "is scaled, but paused")
	case job.Tasks.Failing > 0 && ready < n:
		return true, w.errorf(codeDeployFailed, "is scaled, but %s crash-looping: %s%s",
			english.Plural(job.Tasks.Failing, "instance is", "instances are"), progress, w.failureLog(ctx, job))
	case w.asDeploy && w.isOverdue(job):
		return true, w.errorf(codeDeployFailed, "is scaled, but no instance became ready within %s: %s",
			api.Duration(updateDeadline(job)), progress)
	}
	return false, nil
}

func (w *scaleWatch) isOverdue(job *api.Job) bool {
	return w.now().Sub(w.progressedAt) >= updateDeadline(job)
}

// failureLog returns a message suffix with the output of the last failed task, if instances are crash-looping.
func (w *scaleWatch) failureLog(ctx context.Context, job *api.Job) string {
	if job.Tasks.Failing == 0 {
		return ""
	}
	return prefixed("\n", strings.Join(failedTaskLog(ctx, w.client, &api.Deploy{Job: w.job, Number: job.Deploy}), "\n"))
}

// updateDeadline returns how long a deploy of a service may go without progress.
func updateDeadline(job *api.Job) time.Duration {
	if job.Spec == nil || job.Spec.Update == nil {
		return api.DefaultUpdateDeadline.Std()
	}
	return job.Spec.Update.Deadline.Std()
}

// errorf returns an error about the job. code is its exit status in a deploy.
func (w *scaleWatch) errorf(code int, format string, args ...any) error {
	if !w.asDeploy {
		code = codeFailed
	}
	return &exitError{code: code, err: fmt.Errorf("%s %s\n`perigee explain %[1]s` shows the current state",
		w.job, fmt.Sprintf(format, args...))}
}

// printProgress prints a line, unless it repeats the last one.
func (w *scaleWatch) printProgress(line string) {
	if line != w.lastLine && !w.isJSON() {
		w.printf("%s  %s: %s\n", w.clock(w.now()), w.job, line)
	}
	w.lastLine = line
}
