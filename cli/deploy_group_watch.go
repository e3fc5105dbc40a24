package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/internal/retry"
)

// groupWatch shows the deploys of a group, one after the other.
type groupWatch struct {
	*output
	client          *client.Client
	group           *api.DeployGroup
	reported        map[string]string // last reported state of members, by job
	failureLogShown bool
}

// groupPollInterval is how long to wait at a time while a group is between two deploys.
const groupPollInterval = time.Second

// awaitGroup watches a group until it ends. It returns an error unless the group succeeded.
func awaitGroup(ctx context.Context, o *output, c *client.Client, g *api.DeployGroup, timeout time.Duration) error {
	return newGroupWatch(o, c, g).await(ctx, timeout)
}

func newGroupWatch(o *output, c *client.Client, g *api.DeployGroup) *groupWatch {
	return &groupWatch{output: o, client: c, group: g, reported: map[string]string{}}
}

func (w *groupWatch) await(ctx context.Context, timeout time.Duration) error {
	o, c, g := w.output, w.client, w.group
	if err := w.run(ctx); err != nil {
		return watchAbortedError(ctx, o, err, "group "+g.ID,
			fmt.Sprintf("`perigee deploy-group show %s --watch` follows it, `perigee cancel %s` ends it", g.ID, g.ID),
			timeout)
	}
	end := w.group
	if end.State == api.DeploySucceeded {
		for _, m := range end.Members {
			if m.Deploy != 0 {
				warnOfUnreachablePorts(ctx, o, c, m.Job, m.Deploy)
			}
		}
		return errors.Join(o.show(end, func() {
			o.printf("Group %s %s: %s, in %s%s.\n", end.ID, o.state(outcomePhrase(string(end.State))),
				english.Count(len(end.Members), "job"), o.elapsed(&end.CreatedAt, end.EndedAt),
				prefixed("; ", end.Reason))
		}), failuresError(end.Failures))
	}
	if err := o.show(end, nil); err != nil {
		return err
	}
	return groupError(ctx, c, end, w.failureLogShown)
}

// groupError returns the error for a group that has not succeeded.
func groupError(ctx context.Context, c *client.Client, g *api.DeployGroup, logShown bool) error {
	failed := failedMembers(ctx, c, g)
	var log []string
	if !logShown {
		log = failedTaskLogs(ctx, c, failed)
	}
	outcome := g.ID + " " + outcomePhrase(string(g.State))
	more := fmt.Sprintf("`perigee deploy-group show %s` shows more", g.ID)
	text := "group " + outcome + prefixed(": ", g.Reason) + undeployedSuffix(g) +
		prefixed("\n", strings.Join(log, "\n")) + "\n" + more
	err := &exit.Error{Code: exitCodeForDeploy(g.State), Err: errors.New(text)}
	diagnosed := slices.DeleteFunc(failed, func(d *api.Deploy) bool { return d.Diagnosis.Cause == "" })
	// Otherwise the group's reason says more, such as which jobs are left on the new version.
	if len(diagnosed) == 1 && g.State == api.DeployRolledBack {
		d, undeployed := diagnosed[0], strings.ReplaceAll(undeployedSuffix(g), "\n", "; ")
		err.Err = diagnosedError{err.Err, newDeployFailure(d.Diagnosis,
			fmt.Sprintf("Group %s because of %s%s; %s.", outcome, d.Job, undeployed, more), log)}
	}
	return err
}

// failedTaskLogs returns the output of the tasks that have failed deploys.
func failedTaskLogs(ctx context.Context, c *client.Client, deploys []*api.Deploy) (lines []string) {
	for _, d := range deploys {
		lines = append(lines, failedTaskLog(ctx, c, d)...)
	}
	return lines
}

// failedMembers returns the deploys of a group that have failed or were rolled back.
func failedMembers(ctx context.Context, c *client.Client, g *api.DeployGroup) (deploys []*api.Deploy) {
	for _, m := range g.Members {
		if m.State != api.DeployRolledBack && m.State != api.DeployFailed {
			continue
		}
		d, err := c.Deploy(ctx, m.Job, m.Deploy)
		if err != nil { // undoing a group removes the jobs that it created
			d = &api.Deploy{Job: m.Job, Number: m.Deploy, Reason: g.Reason, CreatedAt: g.CreatedAt, EndedAt: g.EndedAt}
		}
		deploys = append(deploys, d)
	}
	return deploys
}

func (w *groupWatch) run(ctx context.Context) error {
	for {
		w.reportSkipped()
		if w.group.State.Over() {
			return nil
		}
		if err := w.client.Outlast(ctx, func() error { return w.advance(ctx) }); err != nil {
			return err
		}
	}
}

// advance shows the group's deploy in progress, if it has one, and then reads the group again.
func (w *groupWatch) advance(ctx context.Context) error {
	d, err := w.current(ctx)
	if err != nil {
		return err
	}
	var next *api.DeployGroup
	if d == nil {
		next, err = w.client.AwaitGroup(ctx, w.group.ID, groupPollInterval)
	} else if err = w.watch(ctx, d); err == nil || isGone(err) {
		// By the time a deploy ends, the group has already chosen its next action.
		next, err = w.client.Group(ctx, w.group.ID)
	}
	if err == nil {
		w.group = next
	}
	return err
}

// endsBefore waits for the end of the group, and reports whether a deploy continues without it.
func (w *groupWatch) endsBefore(ctx context.Context, d *api.Deploy) bool {
	for retry.Sleep(ctx, groupPollInterval) == nil {
		g, err := w.client.AwaitGroup(ctx, w.group.ID, api.MaxWait)
		if err != nil || !g.State.Over() {
			continue // the watch of the deploy reports errors
		}
		if latest, err := w.client.Deploy(ctx, d.Job, d.Number); err == nil {
			return !latest.State.Over()
		}
	}
	return false
}

// isGone reports whether a deploy no longer exists: undoing a group removes the jobs that it created.
func isGone(err error) bool { return err != nil && exitCode(err) == exit.NotFound }

// current returns the group's deploy that is in progress, or nil.
func (w *groupWatch) current(ctx context.Context) (*api.Deploy, error) {
	for _, m := range w.group.Members {
		for _, number := range []uint32{m.Rollback, m.Deploy} {
			if number == 0 {
				continue
			}
			d, err := w.client.Deploy(ctx, m.Job, number)
			switch {
			case isGone(err):
			case err != nil:
				return nil, err
			case !d.State.Over() && !awaitsResume(d):
				return d, nil
			}
		}
	}
	return nil, nil
}

func (w *groupWatch) watch(ctx context.Context, d *api.Deploy) error {
	watch := newDeployWatch(w.output, w.client, d, w.memberLines(d.Job)...)
	watchCtx, stop := context.WithCancel(ctx)
	var waiter sync.WaitGroup
	defer waiter.Wait()
	defer stop()
	waiter.Go(func() {
		if w.endsBefore(watchCtx, d) {
			stop()
		}
	})
	end, err := watch.run(watchCtx)
	if hasGroupEnded := watchCtx.Err() != nil && ctx.Err() == nil; hasGroupEnded {
		return nil
	}
	if err != nil {
		return err
	}
	if isPausedOnFailure(end) {
		return pausedDeployError(ctx, w.client, end)
	}
	w.failureLogShown = w.failureLogShown || watch.failureLogShown
	w.printLine(fmt.Sprintf("deploy %d of %s %s%s", end.Number, end.Job, w.state(outcomePhrase(string(end.State))),
		prefixed(": ", end.Reason)))
	return nil
}

// memberLines returns a line for the group, and one for each of its jobs except the current one.
func (w *groupWatch) memberLines(current string) []string {
	lines := []string{fmt.Sprintf("%s, %s%s",
		w.paint(bold, "group "+w.group.ID), english.Count(len(w.group.Members), "job"),
		prefixed(", ", authorAndMessage(&api.Deploy{Author: w.group.Author, Message: w.group.Message})))}
	for _, m := range w.group.Members {
		switch {
		case m.Job == current:
			lines = append(lines, w.paint(bold, "▸ ")+m.Job)
		case m.State == "" || m.State == api.DeployInProgress:
			lines = append(lines, w.paint(dim, "· "+m.Job))
		case m.State == api.DeploySucceeded && m.Rollback == 0:
			lines = append(lines, w.paint(green, "✓ ")+w.paint(dim, m.Job))
		default:
			lines = append(lines, w.paint(yellow, "↩ ")+m.Job)
		}
	}
	return append(lines, "")
}

// reportSkipped reports jobs that were skipped or removed, or cannot be undone.
func (w *groupWatch) reportSkipped() {
	for _, m := range w.group.Members {
		if note := memberNote(m); note != "" && w.reported[m.Job] != note {
			w.reported[m.Job] = note
			w.printLine(m.Job + ": " + note)
		}
	}
}

func (w *groupWatch) printLine(text string) {
	if !w.isJSON() {
		w.println(w.clock(w.now()) + "  " + text)
	}
}
