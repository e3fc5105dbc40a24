package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
)

func deployGroupNoun(a *app) *cobra.Command {
	c := noun("deploy-group", "List and show deploys of several jobs",
		verb{use: "list", short: "List deploy groups, newest first", args: cobra.NoArgs,
			flags: []string{"limit"}}.of(groupsCommand(a)),
		verb{use: "show GROUP", short: "Show or watch a deploy group", args: cobra.ExactArgs(1),
			flags: []string{"watch", "timeout"}}.of(groupsCommand(a)))
	c.Long = "Deploying a file with several jobs creates a deploy group. For a group of runs, such as\n" +
		"a build, use `perigee run list JOB --group GROUP`."
	return c
}

func groupsCommand(a *app) *cobra.Command {
	var limit int
	var watching bool
	var timeout time.Duration
	c := &cobra.Command{
		Use: "groups [GROUP]", Short: "List deploy groups, or show one", Args: cobra.MaximumNArgs(1),
		Long: `Lists deploy groups, newest first, or shows one. Deploying a file with several jobs creates
a group. --watch follows it until it ends, with the exit status of ` + "`perigee deploy`.",
		ValidArgsFunction: completeFirst(a, groupNames),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if len(args) == 0 {
				return listGroups(cmd.Context(), a.output, c, limit)
			}
			g, err := c.Group(cmd.Context(), args[0])
			if isNotFound(err) {
				return fmt.Errorf("%w\nFor a group of runs, use `perigee run list JOB --group %s`", err,
					shellQuote(args[0]))
			}
			if err != nil {
				return err
			}
			if watching {
				ctx, cancel := withOptionalTimeout(cmd.Context(), timeout)
				defer cancel()
				return awaitGroup(ctx, a.output, c, g, timeout)
			}
			return a.show(g, func() {
				printGroup(a.output, g)
				a.printLines(groupFailureLog(cmd.Context(), c, g))
			})
		}),
	}
	c.Flags().IntVarP(&limit, "limit", "n", 20, "list at most this many")
	c.Flags().BoolVarP(&watching, "watch", "w", false, "follow the group until it ends")
	durationVar(c, &timeout, "timeout", 0, "stop watching after this time")
	return c
}

func listGroups(ctx context.Context, o *output, c *client.Client, limit int) error {
	groups, err := fetchNewest(limit, func(limit int, cursor string) (*api.Page[api.DeployGroup], error) {
		return c.Groups(ctx, limit, cursor)
	})
	if err != nil {
		return err
	}
	return list(o, groups, "No deploy groups. `perigee deploy` creates one for a file with several jobs.",
		[]string{"GROUP", "STATE", "JOBS", "BY", "BEGAN", "TOOK", "NOTE"}, func(g api.DeployGroup) []string {
			return []string{g.ID, o.state(string(g.State)), fmt.Sprint(len(g.Members)), g.Author,
				o.ago(g.CreatedAt) + " ago",
				o.elapsed(&g.CreatedAt, g.EndedAt), joinNonEmpty("; ", g.Message, g.Reason)}
		})
}

func printGroup(o *output, g *api.DeployGroup) {
	o.printf("%s  %s, began %s ago%s\n", o.paint(bold, "group "+g.ID), o.state(string(g.State)), o.ago(g.CreatedAt),
		prefixed(", ", authorAndMessage(&api.Deploy{Author: g.Author, Message: g.Message})))
	if g.Reason != "" {
		o.println("  " + g.Reason)
	}
	for _, name := range slices.Sorted(maps.Keys(g.Links)) {
		o.printf("  %s %s\n", o.paint(dim, name), g.Links[name])
	}
	o.println()
	printList(o, g.Members, "", []string{"JOB", "DEPLOY", "STATE", "UNDONE BY", "NOTE"},
		func(m api.DeployGroupEntry) []string {
			return []string{
				m.Job, formatNonZero(m.Deploy), o.state(string(m.State)), formatNonZero(m.Rollback), m.Reason,
			}
		})
}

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
	w := &groupWatch{output: o, client: c, group: g, reported: map[string]string{}}
	if err := w.run(ctx); err != nil {
		return watchAbortedError(ctx, o, err, "group "+g.ID,
			fmt.Sprintf("`perigee deploy-group show %s --watch` follows it, `perigee cancel %s` ends it", g.ID, g.ID),
			timeout)
	}
	end := w.group
	if end.State == api.DeploySucceeded {
		if err := awaitScaledMembers(ctx, o, c, end, timeout); err != nil {
			return errors.Join(err, o.show(end, nil))
		}
		for _, m := range end.Members {
			if m.Deploy != 0 {
				warnOfUnreachablePorts(ctx, o, c, m.Job, m.Deploy)
			}
		}
		return errors.Join(o.show(end, func() {
			o.printf("Group %s %s: %s, in %s.\n", end.ID, o.state(outcomePhrase(string(end.State))),
				english.Count(len(end.Members), "job"), o.elapsed(&end.CreatedAt, end.EndedAt))
		}), checkUnchangedMembers(ctx, o, c, end))
	}
	if err := o.show(end, nil); err != nil {
		return err
	}
	text := fmt.Sprintf("group %s %s%s", end.ID, outcomePhrase(string(end.State)), prefixed(": ", end.Reason))
	if !w.failureLogShown {
		text += prefixed("\n", strings.Join(groupFailureLog(ctx, c, end), "\n"))
	}
	return &exitError{
		code: exitCodeForDeploy(end.State),
		err:  errors.New(text + fmt.Sprintf("\n`perigee deploy-group show %s` shows more", end.ID)),
	}
}

// groupFailureLog returns the output of the tasks that have failed deploys of a group.
func groupFailureLog(ctx context.Context, c *client.Client, g *api.DeployGroup) (lines []string) {
	for _, m := range g.Members {
		if m.State != api.DeployRolledBack && m.State != api.DeployFailed {
			continue
		}
		d, err := c.Deploy(ctx, m.Job, m.Deploy)
		if err != nil { // undoing a group removes the jobs that it created
			d = &api.Deploy{Job: m.Job, Number: m.Deploy, Reason: g.Reason, CreatedAt: g.CreatedAt, EndedAt: g.EndedAt}
		}
		lines = append(lines, failedTaskLog(ctx, c, d)...)
	}
	return lines
}

func (w *groupWatch) run(ctx context.Context) error {
	for {
		w.reportSkipped()
		if w.group.State.Over() {
			return nil
		}
		d, err := w.current(ctx)
		if err != nil {
			return err
		}
		if d != nil {
			// By the time a deploy ends, the group has already chosen its next action.
			if err = w.watch(ctx, d); err == nil || isGone(err) {
				w.group, err = w.client.Group(ctx, w.group.ID)
			}
		} else {
			w.group, err = w.client.AwaitGroup(ctx, w.group.ID, groupPollInterval)
		}
		if err != nil {
			return err
		}
	}
}

// isGone reports whether a deploy no longer exists: undoing a group removes the jobs that it created.
func isGone(err error) bool { return err != nil && exitCode(err) == codeNotFound }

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
			case !d.State.Over():
				return d, nil
			}
		}
	}
	return nil, nil
}

func (w *groupWatch) watch(ctx context.Context, d *api.Deploy) error {
	watch := newDeployWatch(w.output, w.client, d, w.memberLines(d.Job)...)
	end, err := watch.run(ctx)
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
		case m.State == "":
			lines = append(lines, w.paint(dim, "· "+m.Job))
		case m.State == api.DeploySucceeded && m.Rollback == 0:
			lines = append(lines, w.paint(green, "✓ ")+w.paint(dim, m.Job))
		default:
			lines = append(lines, w.paint(yellow, "↩ ")+m.Job)
		}
	}
	return append(lines, "")
}

// reportSkipped reports jobs that needed no change or cannot be undone.
func (w *groupWatch) reportSkipped() {
	for _, m := range w.group.Members {
		if m.Reason != "" && w.reported[m.Job] != m.Reason {
			w.reported[m.Job] = m.Reason
			w.printLine(m.Job + ": " + m.Reason)
		}
	}
}

func (w *groupWatch) printLine(text string) {
	if !w.isJSON() {
		w.println(w.clock(w.now()) + "  " + text)
	}
}

func (d *submission) deployGroup(ctx context.Context) error {
	o, c, f, jobs := d.output, d.client, d.flags, d.manifest.Jobs
	r := api.DeployGroupRequest{DeployNotes: d.notes, Replace: f.supersede}
	for _, j := range jobs {
		r.Specs = append(r.Specs, j.Spec)
	}
	var w *api.WrittenGroup
	err := d.send(ctx, func(pools map[string]api.PoolRequest) (err error) {
		r.Pools = pools
		w, err = c.StartGroup(ctx, &r, client.WriteOptions{IdempotencyKey: f.key})
		return err
	})
	if err != nil {
		return err
	}
	w.Warnings = d.withPlanWarnings(w.Warnings)
	switch {
	case w.State.Over() && (!w.Changed || f.wait.detached()):
		return reportFinishedGroup(ctx, o, c, w)
	case f.wait.detached():
		message := fmt.Sprintf("Group %s of %d jobs has started: `perigee deploy-group show %s --watch` follows it.",
			w.ID, len(jobs), w.ID)
		return o.printResult(w, w.Changed, w.Warnings, message, message)
	}
	o.warn(w.Warnings...)
	return awaitGroup(ctx, o, c, &w.DeployGroup, f.wait.timeout)
}

// reportFinishedGroup reports a group that had already ended when its request returned, without waiting for instances.
func reportFinishedGroup(ctx context.Context, o *output, c *client.Client, w *api.WrittenGroup) error {
	scaled, err := scaledMembers(ctx, c, &w.DeployGroup)
	if err != nil {
		return err
	}
	message := fmt.Sprintf("Nothing to change: the %d jobs already have these specs.", len(w.Members))
	hasDeploys := slices.ContainsFunc(w.Members, func(m api.DeployGroupEntry) bool { return m.Deploy != 0 })
	if w.Changed && (hasDeploys || len(scaled) > 0) {
		message = fmt.Sprintf("Group %s of %d jobs %s: `perigee deploy-group show %[1]s` has the details.",
			w.ID, len(w.Members), outcomePhrase(string(w.State)))
	}
	return errors.Join(o.printResult(w, w.Changed, w.Warnings, message, message),
		checkUnchangedMembers(ctx, o, c, &w.DeployGroup))
}
