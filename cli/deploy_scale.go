package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/english"
)

// followScaling reports a spec of a service that needed no deploy of its own. Unless the user does not want to wait, it
// first waits for the outcome.
func followScaling(ctx context.Context, o *output, c *client.Client, w *api.WrittenDeploy, f waitFlags) error {
	o.warn(w.Warnings...)
	message := strings.NewReplacer("JOB", w.Job, "NUMBER", fmt.Sprint(w.Number)).Replace(describeScaling(w))
	if f.detached() && !w.Outcome.State.Over() {
		return o.show(w, func() { o.printf("%s. `perigee status %s` shows the progress.\n", message, w.Job) })
	}
	hasNews := w.Changed || !w.Outcome.State.Over()
	outcome, err := awaitScaling(ctx, o, c, w.Job, w.Outcome, f.timeout)
	if err != nil {
		return err
	}
	w.Outcome = outcome
	if !outcome.State.OK() {
		return errors.Join(changeError(ctx, c, w), o.show(w, nil))
	}
	if outcome.Reason != "" && !slices.Contains(w.Warnings, outcome.Reason) {
		o.warn(outcome.Reason)
	}
	if !hasNews {
		return o.show(w, func() { o.printf("Nothing to change: %s.\n", message) })
	}
	if job, err := c.Job(ctx, w.Job); err == nil && job.Scale != nil { // the outcome stands without the counts
		w.Updated, w.Instances, w.Scaling = job.Scale.Ready, job.Instances, job.Scaling
		message += fmt.Sprintf("; %d of %d ready", w.Updated, w.Instances)
	}
	return o.show(w, func() { o.println(message + ".") })
}

func describeScaling(w *api.WrittenDeploy) string {
	switch {
	case !w.Changed:
		return "JOB already has this spec, from deploy NUMBER"
	case w.Outcome.ScaledFrom == nil:
		return "JOB already has this spec, and needs no deploy"
	}
	return "Only the number of instances differs: JOB is scaled " + scaledTo(w.Outcome, w.Instances) +
		", without a deploy"
}

// scaledTo returns "from 8 to 2 instances".
func scaledTo(outcome api.Outcome, instances int) string {
	to := "to " + english.Count(instances, "instance")
	if outcome.ScaledFrom == nil {
		return to
	}
	return fmt.Sprintf("from %d %s", *outcome.ScaledFrom, to)
}

// changeError returns the error for a write whose outcome is a failure.
func changeError(ctx context.Context, c *client.Client, w *api.WrittenDeploy) error {
	outcome := w.Outcome
	if outcome.Deploy != 0 {
		if d, err := c.Deploy(ctx, w.Job, outcome.Deploy); err == nil && d.AsOutcome().State == outcome.State {
			return deployError(ctx, c, d, false)
		}
	}
	subject := w.Job + " has this spec"
	if outcome.State == api.OutcomeSuperseded || outcome.Deploy != 0 {
		subject = "the change of " + w.Job + " was accepted"
	}
	return &exit.Error{Code: exitCodeForOutcome(outcome.State), Err: scalingError(ctx, c, w.Job, subject, outcome)}
}

// scalingError describes a failure, with the output of the last failed task if instances are crash-looping.
func scalingError(ctx context.Context, c *client.Client, name, subject string, outcome api.Outcome) error {
	var log []string
	if job, err := c.Job(ctx, name); err == nil && job.Tasks.Failing > 0 && outcome.State == api.OutcomeFailed {
		log = failedTaskLog(ctx, c, &api.Deploy{Job: name, Number: job.Deploy})
	}
	return fmt.Errorf("%s, but %s%s\n`perigee explain %s` shows the current state",
		subject, outcome.Reason, prefixed("\n", strings.Join(log, "\n")), name)
}

// awaitScaling waits for the outcome of a change without a deploy, and shows how many instances are ready meanwhile.
func awaitScaling(
	ctx context.Context, o *output, c *client.Client, job string, outcome api.Outcome, timeout time.Duration,
) (api.Outcome, error) {
	var progress func(api.Outcome)
	if !o.isJSON() {
		began, last := o.now(), ""
		show := func(line string) {
			if line != last {
				o.printf("%s  %s: %s\n", o.clock(o.now()), job, line)
			}
			last = line
		}
		o.onDisconnect = func(error) { show("no scheduler is reachable; retrying") }
		progress = func(api.Outcome) {
			if j, err := c.Job(ctx, job); err == nil && j.Scale != nil { // the wait reports errors
				show(describeReadiness(j, o.now().Sub(began) >= waitReportDelay))
			}
		}
	}
	outcome, err := c.Await(ctx, outcome, progress)
	if err != nil {
		return outcome, watchAbortedError(ctx, o, err, "the scaling of "+job,
			fmt.Sprintf("`perigee explain %s` shows the current state", job), timeout)
	}
	return outcome, nil
}

func describeReadiness(j *api.Job, withCause bool) string {
	line := fmt.Sprintf("%d of %s ready", j.Scale.Ready, english.Count(j.Instances, "instance")) + unconfirmedSuffix(*j)
	if j.Tasks.Stopping > 0 {
		line += fmt.Sprintf(", %d stopping", j.Tasks.Stopping)
	}
	if withCause && len(j.Pending) > 0 {
		line += fmt.Sprintf("; %d pending: %s", j.Pending[0].Tasks, j.Pending[0].Summary)
	}
	if withCause {
		line += prefixed("; ", j.StopWait)
	}
	return line
}
