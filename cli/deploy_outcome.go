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
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/cut"
	"github.com/perigee-sched/perigee/internal/deployfailure"
)

// exitCodeForDeploy returns the exit status for the final state of a deploy or group.
func exitCodeForDeploy(s api.DeployState) int { return exitCodeForOutcome(api.OutcomeState(s)) }

// exitCodeForOutcome returns the exit status for the outcome of a deploy.
func exitCodeForOutcome(s api.OutcomeState) int {
	switch s {
	case api.OutcomeSucceeded, api.OutcomeDeferred:
		return 0
	case api.OutcomeRolledBack:
		return exit.RolledBack
	case api.OutcomeCancelled:
		return exit.Cancelled
	case api.OutcomeSuperseded:
		return exit.Superseded
	case api.OutcomePaused:
		return exit.FailedPaused
	case api.OutcomeFailed, api.OutcomeInProgress:
	}
	return exit.DeployFailed
}

// isDecided reports whether a watch of a deploy is over. A user who watches a deferred one waits for it to begin.
func isDecided(d *api.Deploy) bool {
	state := d.AsOutcome().State
	return state.Over() && state != api.OutcomeDeferred
}

// reportDeployOutcome reports the outcome of a deploy. It returns an error unless the deploy is in one of the wanted
// states. The error includes the output of the failed task, unless logShown is set.
func reportDeployOutcome(
	ctx context.Context, o *output, c *client.Client, end *api.Deploy, logShown bool, wanted ...api.DeployState,
) error {
	if slices.Contains(wanted, end.State) {
		if !o.isJSON() {
			printDeployEnd(o, end)
		}
		if end.State == api.DeploySucceeded {
			warnOfUnreachablePorts(ctx, o, c, end.Job, end.Number)
		}
		return nil
	}
	return deployError(ctx, c, end, logShown)
}

// deployError returns the error for a deploy that has not ended as the user wanted.
func deployError(ctx context.Context, c *client.Client, end *api.Deploy, logShown bool) error {
	if isPausedOnFailure(end) {
		return pausedDeployError(ctx, c, end)
	}
	var log []string
	if !logShown && end.State != api.DeploySuperseded && end.State != api.DeployCancelled {
		log = failedTaskLog(ctx, c, end)
	}
	text := fmt.Sprintf("deploy %d of %s %s%s", end.Number, end.Job, outcomePhrase(string(end.State)),
		prefixed(": ", end.Reason))
	text += prefixed("\n", strings.Join(log, "\n"))
	text += fmt.Sprintf("\n`perigee explain %s` shows the current state", end.Job)
	return &exit.Error{Code: exitCodeForDeploy(end.State),
		Err: diagnosedError{errors.New(text), newDeployFailure(end.Diagnosis, "", log)}}
}

// isPausedOnFailure reports whether a deploy has failed and waits for a user to decide how to continue.
func isPausedOnFailure(d *api.Deploy) bool { return d.AsOutcome().State == api.OutcomePaused }

// pausedDeployError returns the error for a deploy that failed and is paused.
func pausedDeployError(ctx context.Context, c *client.Client, d *api.Deploy) error {
	log := failedTaskLog(ctx, c, d)
	view := &rolloutView{deploy: d}
	choices := fmt.Sprintf("`perigee resume %s --deploy` continues it%s", d.Job, view.cancelHint())
	text := fmt.Sprintf("deploy %d of %s has failed, and is paused: %s", d.Number, d.Job, d.Rollout.Failed)
	text += prefixed("\n", strings.Join(log, "\n")) + "\n" + choices
	return &exit.Error{Code: exit.FailedPaused,
		Err: diagnosedError{errors.New(text), newDeployFailure(d.Diagnosis, choices+".", log)}}
}

// printDeployEnd prints the outcome of a deploy that ended in the state that the user wanted.
func printDeployEnd(o *output, end *api.Deploy) {
	text := fmt.Sprintf("Deploy %d of %s %s", end.Number, end.Job, o.state(outcomePhrase(string(end.State))))
	// 0 after a later deploy has started.
	if end.State == api.DeploySucceeded && end.Updated > 0 && end.Kind != api.DeployInPlace {
		text += fmt.Sprintf(": %d of %d instances ready, in %s",
			end.Updated, end.Instances, o.elapsed(&end.CreatedAt, end.EndedAt))
	}
	// "was rolled back by ann", not "was rolled back; rolled back by ann".
	reason := strings.TrimSuffix(end.Reason, ".")
	if o.hasWarned(end.Reason) {
		reason = ""
	}
	if state, _ := strings.CutPrefix(outcomePhrase(string(end.State)),
		"was "); strings.HasPrefix(reason, state+" by ") {
		text += strings.TrimPrefix(reason, state)
	} else if reason != "" {
		text += "; " + reason
	}
	text += "."
	if r := end.Rollout; r != nil && r.Phase == api.PhaseKeeping && r.Until != nil {
		text += fmt.Sprintf("\nThe old set is kept until %s: `%s` switches back to it.",
			o.clock(*r.Until), switchBackCommand(end))
	}
	o.println(text)
}

// Limits for the output of a failed task.
const (
	tailIndent       = "    "
	tailLines        = 10
	maxTailLineBytes = 2 << 10 // per line
	tailTimeout      = 5 * time.Second
)

// failedTaskLog returns a line about the last failed task of a deploy, the last lines of its output, and the command
// that shows all of it. It returns nil if no task is to blame.
func failedTaskLog(ctx context.Context, c *client.Client, d *api.Deploy) []string {
	if failedInBefore(d) {
		return beforeLog(d)
	}
	ctx, cancel := context.WithTimeout(ctx, tailTimeout)
	defer cancel()
	tasks, err := deployfailure.Tasks(ctx, c, d)
	if err != nil || len(tasks) == 0 {
		return nil
	}
	t := &tasks[0]
	known := d.Reason
	if d.Rollout != nil {
		known += d.Rollout.Cause + d.Rollout.Failed
	}
	heading := fmt.Sprintf("  task %s of %s on %s", t.ID, targetName(t), t.Host)
	if t.Failed() || t.State == "finished" {
		heading += " " + t.State
		if !strings.Contains(known, t.Message) {
			heading += ": " + endReason(t)
		}
	} else if t.ReadyAt == nil {
		heading += " did not become ready"
	}
	tails := streamTails(ctx, c, t.ID)
	if tails == nil && t.RunningAt == nil {
		return []string{heading + "; its command did not start"}
	}
	if tails == nil {
		return []string{heading + "; it wrote nothing, or its output cannot be read", logsCommandHint(t)}
	}
	tails[0] = heading + "; " + strings.TrimSpace(tails[0])
	return append(tails, logsCommandHint(t))
}

// streamTails returns the last lines of both streams of a task, each below a heading. It returns nil if there are none.
func streamTails(ctx context.Context, c *client.Client, task string) (lines []string) {
	for _, stream := range []string{api.LogStderr, api.LogStdout} {
		if tail := tailLog(ctx, c, task, stream); len(tail) > 0 {
			lines = append(append(lines, "  its last lines in logs/"+stream+":"), tail...)
		}
	}
	return lines
}

// logsCommandHint names the task by its ID, since the name of its instance stands for the task that has replaced it.
func logsCommandHint(t *api.Task) string {
	hint := "  `perigee logs " + t.ID + "` shows its output"
	for _, p := range t.Processes {
		if p.Failures > 0 && !p.Recovered {
			return hint + ", and `--process " + p.Name + "` that of its crashing sidecar"
		}
	}
	return hint
}

// deployFailureLog is like failedTaskLog, for a deploy that need not have failed. d may be nil.
func deployFailureLog(ctx context.Context, c *client.Client, d *api.Deploy) []string {
	if d == nil || !deployfailure.HasFailures(d) {
		return nil
	}
	return failedTaskLog(ctx, c, d)
}

// tailLog returns the last lines of a task's log, or nil if they are blank or cannot be read.
func tailLog(ctx context.Context, c *client.Client, task, stream string) []string {
	log, err := c.ReadLog(ctx, task, client.LogOptions{Stream: stream, Lines: tailLines})
	if err != nil {
		return nil
	}
	defer log.Close()
	var lines []string
	blank := true
	for {
		line, err := log.Next()
		if err != nil {
			break
		}
		text := cut.Ellipsis(plain.Line(strings.TrimRight(line.Line, "\r")), maxTailLineBytes)
		blank = blank && strings.TrimSpace(text) == ""
		lines = append(lines, tailIndent+text)
	}
	if blank {
		return nil
	}
	return lines
}

// outcomePhrase returns a verb phrase for the final state of a deploy or run, such as "was rolled back".
func outcomePhrase(state string) string {
	switch state {
	case "superseded", "cancelled", "skipped", "missed":
		return "was " + state
	case "rolled_back":
		return "was rolled back"
	}
	return strings.ReplaceAll(state, "_", " ")
}
