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
)

// exitCodeForDeploy returns the exit status for the outcome of a deploy.
func exitCodeForDeploy(s api.DeployState) int {
	switch s {
	case api.DeploySucceeded:
		return 0
	case api.DeployRolledBack:
		return codeRolledBack
	case api.DeployCancelled:
		return codeCancelled
	case api.DeploySuperseded:
		return codeSuperseded
	case api.DeployFailed, api.DeployInProgress, api.DeployRollingBack:
	}
	return codeDeployFailed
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
		return nil
	}
	if isPausedOnFailure(end) {
		return pausedDeployError(ctx, c, end)
	}
	text := fmt.Sprintf("deploy %d of %s %s%s", end.Number, end.Job, outcomePhrase(string(end.State)),
		prefixed(": ", end.Reason))
	if !logShown && end.State != api.DeploySuperseded && end.State != api.DeployCancelled {
		text += prefixed("\n", strings.Join(failedTaskLog(ctx, c, end), "\n"))
	}
	text += fmt.Sprintf("\n`perigee explain %s` shows the current state", end.Job)
	return &exitError{code: exitCodeForDeploy(end.State), err: errors.New(text)}
}

// isPausedOnFailure reports whether a deploy has failed and waits for a user to decide how to continue.
func isPausedOnFailure(d *api.Deploy) bool {
	return !d.State.Over() && d.Rollout != nil && d.Rollout.Failed != ""
}

// pausedDeployError returns the error for a deploy that failed and is paused.
func pausedDeployError(ctx context.Context, c *client.Client, d *api.Deploy) error {
	text := fmt.Sprintf("deploy %d of %s has failed, and is paused: %s", d.Number, d.Job, d.Rollout.Failed)
	text += prefixed("\n", strings.Join(failedTaskLog(ctx, c, d), "\n"))
	view := &rolloutView{deploy: d}
	text += fmt.Sprintf("\n`perigee resume %s --deploy` continues it%s", d.Job, view.cancelHint())
	return &exitError{code: codeFailedPaused, err: errors.New(text)}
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
	if state, _ := strings.CutPrefix(outcomePhrase(string(end.State)),
		"was "); strings.HasPrefix(reason, state+" by ") {
		text += strings.TrimPrefix(reason, state)
	} else if reason != "" {
		text += "; " + reason
	}
	text += "."
	if r := end.Rollout; r != nil && r.Phase == api.PhaseKeeping && r.Until != nil {
		text += fmt.Sprintf("\nThe old set is kept until %s: `perigee rollback %s` switches back to it.",
			o.clock(*r.Until), end.Job)
	}
	o.println(text)
}

// Limits for the output of a failed task.
const (
	tailLines        = 10
	maxTailLineBytes = 2 << 10 // per line
	tailTimeout      = 5 * time.Second
)

// failedTaskLog returns a line about the last failed task of a deploy and the last lines of its output, or
// nil if no task failed.
func failedTaskLog(ctx context.Context, c *client.Client, d *api.Deploy) []string {
	if failedInBefore(d) {
		return beforeLog(d)
	}
	ctx, cancel := context.WithTimeout(ctx, tailTimeout)
	defer cancel()
	tasks, err := tasksOfJob(ctx, c, d.Job, true)
	if err != nil {
		return nil
	}
	var t *api.Task
	for i := range tasks {
		// Only instances, not the runs of a cron job with this spec.
		if x := &tasks[i]; x.Deploy == d.Number && x.Instance != nil &&
			(x.State == "failed" || x.State == "finished") &&
			(t == nil || x.EndedAt != nil && t.EndedAt != nil && x.EndedAt.After(*t.EndedAt)) {
			t = x
		}
	}
	if t == nil {
		return nil
	}
	heading := fmt.Sprintf("  task %s of %s on %s %s", t.ID, targetName(t), t.Host, t.State)
	known := d.Reason
	if d.Rollout != nil {
		known += d.Rollout.Cause + d.Rollout.Failed
	}
	if !strings.Contains(known, t.Message) {
		heading += ": " + endReason(t)
	}
	for _, stream := range []string{api.LogStderr, api.LogStdout} {
		if tail := tailLog(ctx, c, t.ID, stream); len(tail) > 0 {
			return append([]string{fmt.Sprintf("%s; its last lines in logs/%s:", heading, stream)}, tail...)
		}
	}
	return []string{heading + "; it wrote nothing, or its output is gone"}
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
		text := plain.Line(strings.TrimRight(line.Line, "\r"))
		if len(text) > maxTailLineBytes {
			text = strings.ToValidUTF8(text[:maxTailLineBytes], "") + "…"
		}
		blank = blank && strings.TrimSpace(text) == ""
		lines = append(lines, "    "+text)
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
