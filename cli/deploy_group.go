package cli

import (
	"cmp"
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
	"github.com/perigee-sched/perigee/cli/await"
	"github.com/perigee-sched/perigee/cli/paging"
	"github.com/perigee-sched/perigee/config"
)

func deployGroupNoun(a *app) *cobra.Command {
	c := noun("deploy-group", "List and show deploys of several jobs", groupListCommand(a), groupShowCommand(a))
	c.Long = "Deploying a file with several jobs creates a deploy group. For a group of runs, such as\n" +
		"a build, use `perigee run list JOB --group GROUP`."
	return c
}

func groupListCommand(a *app) *cobra.Command {
	var limit int
	c := &cobra.Command{
		Use: "list", Short: "List deploy groups, newest first", Args: cobra.NoArgs,
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			return listGroups(cmd.Context(), a.output, c, limit)
		}),
	}
	addLimitFlag(c, &limit)
	return c
}

func groupShowCommand(a *app) *cobra.Command {
	var watching bool
	var timeout time.Duration
	c := &cobra.Command{
		Use: "show GROUP", Short: "Show or watch a deploy group", Args: cobra.ExactArgs(1),
		ValidArgsFunction: completeFirst(a, groupNames),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			g, err := c.Group(cmd.Context(), args[0])
			if isNotFound(err) {
				return fmt.Errorf("%w\nFor a group of runs, use `perigee run list JOB --group %s`", err,
					shellQuote(args[0]))
			}
			if err != nil {
				return err
			}
			if watching {
				ctx, cancel := await.WithTimeout(cmd.Context(), timeout)
				defer cancel()
				return awaitGroup(ctx, a.output, c, g, timeout)
			}
			return a.show(g, func() {
				printGroup(a.output, g)
				a.printLines(failedTaskLogs(cmd.Context(), c, failedMembers(cmd.Context(), c, g)))
			})
		}),
	}
	c.Flags().BoolVarP(&watching, "watch", "w", false, "follow the group until it ends")
	durationVar(c, &timeout, "timeout", 0, "stop watching after this time")
	return c
}

func listGroups(ctx context.Context, o *output, c *client.Client, limit int) error {
	groups, err := paging.First(limit, func(limit int, cursor string) (*api.Page[api.DeployGroup], error) {
		return c.Groups(ctx, limit, cursor)
	})
	if err != nil {
		return err
	}
	return listPart(o, groups, "No deploy groups. `perigee deploy` creates one for a file with several jobs.",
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
				m.Job, formatNonZero(m.Deploy), o.state(string(m.State)), formatNonZero(m.Rollback), memberNote(m),
			}
		})
}

// memberNote says what a group has done with a job, if its state does not.
func memberNote(m api.DeployGroupEntry) string {
	switch {
	case m.Removed:
		return joinNonEmpty("; ", "removed by the rollback, since the group had created it", m.Reason)
	case m.SupersededBy != "" && m.Deploy == 0:
		return "skipped: superseded by " + m.SupersededBy
	case m.SupersededBy != "":
		return cmp.Or(m.Reason, "superseded by "+m.SupersededBy)
	}
	return m.Reason
}

// undeployedSuffix returns a line with the jobs for which a group has started no deploy, or "".
func undeployedSuffix(g *api.DeployGroup) string {
	var jobs []string
	for _, m := range g.Members {
		if m.Deploy == 0 {
			jobs = append(jobs, m.Job)
		}
	}
	return prefixed("\nit started no deploy of ", strings.Join(jobs, ", "))
}

func (d *submission) deployGroup(ctx context.Context) error {
	o, c, f, jobs := d.output, d.client, d.flags, d.manifest.Jobs
	r := f.groupRequest(jobs, d.notes, d.basedOn)
	r.Pools = config.PoolRequests(d.manifest.Pools)
	w, err := c.StartGroup(ctx, r, client.WriteOptions{IdempotencyKey: f.key})
	if err != nil {
		return explainDeployConflict(o, err, "--replace")
	}
	printPoolSettings(o, d.pools)
	w.Warnings = d.withPlanWarnings(w.Warnings)
	switch {
	case w.State == api.DeploySucceeded && (!w.Changed || f.wait.detached()):
		return reportFinishedGroup(o, w)
	case !w.State.Over() && f.wait.detached():
		message := fmt.Sprintf("Group %s of %d jobs has started: `perigee deploy-group show %s --watch` follows it.",
			w.ID, len(jobs), w.ID)
		return o.printResult(w, w.Changed, w.Warnings, message, message)
	}
	o.warn(w.Warnings...)
	return awaitGroup(ctx, o, c, &w.DeployGroup, f.wait.timeout)
}

// reportFinishedGroup reports a group that had already succeeded when its request returned.
func reportFinishedGroup(o *output, w *api.WrittenGroup) error {
	message := fmt.Sprintf("Nothing to change: the %d jobs already have these specs.", len(w.Members))
	hasChanges := slices.ContainsFunc(w.Members, func(m api.DeployGroupEntry) bool { return m.Deploy != 0 || m.Scaled })
	if w.Changed && hasChanges {
		message = fmt.Sprintf("Group %s of %d jobs %s: `perigee deploy-group show %[1]s` has the details.",
			w.ID, len(w.Members), outcomePhrase(string(w.State)))
	}
	return errors.Join(o.printResult(w, w.Changed, w.Warnings, message, message), failuresError(w.Failures))
}
