package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/confirm"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/build"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/store/restore"
)

// restoreFlags are the flags of `state restore`.
type restoreFlags struct {
	journalFlags
	cluster                                              string
	replace, newFramework, offline, dryRun, yes, verbose bool
}

func restoreCommand(a *app) *cobra.Command {
	var f restoreFlags
	c := &cobra.Command{
		Use: "restore FILE", Short: "Restore the state of a cluster from a backup", Args: cobra.ExactArgs(1),
		Long: `Writes the state of a backup to the journal of --journal, or of the scheduler's
configuration. No scheduler may be running on that journal. The restored cluster is a new
incarnation: IDs of tasks and events get a new prefix, and consumers of events must start
over (status 410).

Before it writes, it asks the Mesos master which tasks run, and shows what the first
scheduler would do: which tasks continue, which it would kill because the backup does not
contain them, which it would start, and what happens to crons, deploys and timed actions.
Then it asks for confirmation. If a restore is interrupted, repeat it: no scheduler starts with
a partial state.`,
		Example: "  perigee state restore perigee.backup --plan\n" +
			"  perigee state restore perigee.backup --journal zk://z1:2181/perigee --replace",
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := journalConfig(a, f.journalFlags, cmd)
			if err != nil {
				return err
			}
			return restoreState(a, cmd, s, f, args[0])
		},
	}
	f.add(c, "mesos", "defaults")
	c.Flags().BoolVar(&f.replace, "replace", false, "replace the state in the journal, after saving it to a backup")
	c.Flags().StringVar(&f.cluster, "as-cluster", "", "name of the restored cluster, if the backup is of another one")
	c.Flags().BoolVar(&f.newFramework, "new-framework", false,
		"register as a new framework, which abandons the tasks that Mesos runs")
	c.Flags().BoolVar(&f.offline, "offline", false,
		"do not query Mesos, and do not show which tasks would be killed or started")
	c.Flags().BoolVar(&f.dryRun, "plan", false, "only show what would happen")
	confirm.AddFlag(c, &f.yes, "do not ask for confirmation")
	c.Flags().BoolVarP(&f.verbose, "verbose", "v", false, "list all tasks, not only the first of each kind")
	return c
}

func restoreState(a *app, cmd *cobra.Command, c *config.Server, f restoreFlags, path string) error {
	state, h, _, err := readBackup(a, path)
	if err != nil {
		return err
	}
	if f.cluster != "" {
		c.Cluster = f.cluster
	}
	o := restore.Options{
		Config: c, Log: newLogger(a.Err, c.Log), Version: build.Version, Mesos: daemon.MesosOptions, State: state,
		Header: h, By: actor(), Replace: f.replace, SaveTo: restore.SaveDir(path),
		History:   daemon.LastInHistory(cmd.Context(), c),
		AsCluster: f.cluster != "", NewFramework: f.newFramework, Offline: f.offline, DryRun: f.dryRun,
		Confirm: func(p *restore.Plan) error {
			if !a.isJSON() {
				printRestorePlan(a.output, p, f.verbose)
			}
			if f.dryRun {
				return nil
			}
			return a.confirmIn(p.Cluster, f.yes, "Restore it?")
		},
	}
	plan, err := restore.Run(cmd.Context(), o)
	if _, ok := errors.AsType[*restore.RejectedError](err); ok {
		return &exit.Error{Code: exit.Conflict, Err: err}
	}
	if err != nil {
		return err
	}
	return a.printResult(plan, !f.dryRun, nil,
		fmt.Sprintf("Restored: %s is incarnation %s of cluster %s now. Start its schedulers.",
			c.Journal.URL, plan.Incarnation, plan.Cluster), "Nothing was changed.")
}

// maxRestoreTasksShown is the maximum number of tasks of a kind to list without --verbose.
const maxRestoreTasksShown = 20

// printRestorePlan prints to stderr what a restore would do.
func printRestorePlan(o *output, p *restore.Plan, verbose bool) {
	out, h := o.Err, p.Backup
	fmt.Fprintf(out, "Backup     %s of cluster %s, incarnation %s, entry %d, %s ago, by perigee %s\n",
		formatUTC(h.At), orUnknown(h.Cluster), h.Incarnation, h.Index, o.ago(h.At), h.Program)
	fmt.Fprintf(out, "Into       %s, cluster %s, as incarnation %s\n", p.Journal, p.Cluster, p.Incarnation)
	switch {
	case p.Replaces != nil:
		fmt.Fprintf(out, "Replaces   incarnation %s, entry %d, which is saved to %s\n",
			p.Replaces.Incarnation, p.Replaces.Index, p.SavedTo)
	case p.Unfinished:
		fmt.Fprintln(out, "Replaces   what an interrupted restore has left")
	}
	if p.Framework != "" {
		fmt.Fprintf(out, "Framework  %s\n", p.Framework)
	}
	printKept(o, p.Kept, p.Warnings)
	fmt.Fprintln(out)
	printOutlook(out, p, verbose)
}

func orUnknown(name string) string {
	if name == "" {
		return "(unknown)"
	}
	return name
}

func printOutlook(out io.Writer, p *restore.Plan, verbose bool) {
	o := p.Outlook
	if p.Master != "" {
		fmt.Fprintf(out, "%s kept: in the backup, and Mesos (%s) runs them.\n", english.Count(o.Kept, "task"), p.Master)
	}
	printOutlookTasks(out, o.Killed, "would be killed: Mesos runs them, but the backup does not contain them", verbose)
	printOutlookTasks(out, o.Missing, "alive in the backup, but unknown to Mesos", verbose)
	printOutlookTasks(out, o.Started, "would be started", verbose)
	printOutlookTasks(out, o.Waiting, "would wait for a user's decision", verbose)
	printOutlookTasks(out, o.Stopped, "would be stopped", verbose)
	fmt.Fprintln(out, "Persistent volumes are kept. A job that has got one since the backup would run without it, and "+
		"need attention, until it is deployed again.")
	for _, c := range o.Crons {
		fmt.Fprintf(out, "cron %s: of the runs due since the backup, %s\n", c.Job, cronOutlook(c))
	}
	for _, d := range o.Deploys {
		fmt.Fprintf(out, "deploy %d of %s would continue (%s)\n", d.Deploy, d.Job, d.Phase)
	}
	for i, c := range o.Changes {
		if i == maxRestoreTasksShown && !verbose {
			fmt.Fprintf(out, "and %d more changes: -v lists them\n", len(o.Changes)-i)
			break
		}
		fmt.Fprintf(out, "immediately: %s %s%s\n", c.Job, c.Type, prefixed(": ", plain.Line(c.What)))
	}
	if o.Webhooks > 0 {
		fmt.Fprintf(out, "%s would resume from the backup, and report a gap after it.\n",
			english.Count(o.Webhooks, "webhook"))
	}
}

func printOutlookTasks(out io.Writer, tasks []restore.Task, label string, verbose bool) {
	if len(tasks) == 0 {
		return
	}
	fmt.Fprintf(out, "%s %s:\n", english.Count(len(tasks), "task"), label)
	for i, t := range tasks {
		if i == maxRestoreTasksShown && !verbose {
			fmt.Fprintf(out, "  and %d more: -v lists them\n", len(tasks)-i)
			return
		}
		fmt.Fprintf(out, "  %s %s%s%s\n", t.ID, t.Name, prefixed(" on ", t.Host), prefixed(": ", plain.Line(t.Note)))
	}
}

func cronOutlook(c restore.Cron) string {
	var parts []string
	for _, count := range []struct {
		n       int
		outcome string
	}{{c.Run, "would run"}, {c.Missed, "would be recorded as missed"}, {c.Skipped, "would be skipped"}} {
		if count.n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", count.n, count.outcome))
		}
	}
	return strings.Join(parts, ", ")
}
