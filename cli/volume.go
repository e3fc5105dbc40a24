package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/confirm"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/paging"
	"github.com/perigee-sched/perigee/internal/english"
)

func volumeCommand(a *app) *cobra.Command {
	return noun("volume", "List, open, abandon and remove persistent volumes", listVolumesCommand(a),
		showVolumeCommand(a), execVolumeCommand(a), abandonVolumeCommand(a), reattachVolumeCommand(a),
		acceptVolumeCommand(a), removeVolumeCommand(a))
}

func listVolumesCommand(a *app) *cobra.Command {
	var f client.VolumeFilter
	var team string
	c := &cobra.Command{
		Use: "list [JOB]", Short: "List persistent volumes, including those of removed jobs",
		Args: cobra.MaximumNArgs(1), ValidArgsFunction: completeJobs(a),
		Example: "  perigee volume list 'shop/prod/*'\n  perigee volume list --state orphaned",
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			f.Job = strings.Join(args, "")
			all, err := paging.All(func(limit int, cursor string) (*api.Page[api.PersistentVolume], error) {
				f.Cursor, f.Limit = cursor, limit
				return c.Volumes(cmd.Context(), f)
			})
			if err != nil {
				return err
			}
			filtersOnlyByJob := f.Job != "" && f.Host == "" && f.State == ""
			if len(all) == 0 && filtersOnlyByJob {
				if err := requireJob(cmd.Context(), c, f.Job); err != nil {
					return err
				}
			}
			all = slices.DeleteFunc(all, func(v api.PersistentVolume) bool {
				return team != "" && api.JobKey(v.Job).Team() != team
			})
			return list(a.output, all, "No volumes were found.",
				[]string{"VOLUME", "INSTANCE", "NAME", "STATE", "SIZE", "USED", "HOST", "NOTE"},
				func(v api.PersistentVolume) []string {
					used := ""
					if v.Usage != nil && !v.Usage.Stale {
						used = fmt.Sprintf("%d%%", v.PercentUsed())
					}
					return []string{v.ID, fmt.Sprintf("%s/%d", v.Job, v.Instance), v.Name, a.state(string(v.State)),
						v.Size.String(), used, v.Host, cmp.Or(v.Problem, v.Orphaned)}
				})
		}),
	}
	c.Flags().StringVar(&team, "team", "", "only this team")
	c.Flags().StringVar(&f.Host, "host", "", "only those on this machine")
	c.Flags().StringVar((*string)(&f.State), "state", "",
		"only those in this state: creating, ready, orphaned, unreachable, lost or removing")
	return c
}

// withVolume is like withClient, for a command whose argument is the ID of a volume.
func (a *app) withVolume(
	run func(cmd *cobra.Command, c *client.Client, v *api.PersistentVolume) error,
) func(*cobra.Command, []string) error {
	return a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
		if args[0] == "" || strings.Contains(args[0], "/") {
			return exit.Usagef("%q is not the ID of a volume: `perigee volume list` shows them", args[0])
		}
		v, err := c.Volume(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return run(cmd, c, v)
	})
}

func showVolumeCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "show VOLUME", Short: "Show a persistent volume and its reservation", Args: cobra.ExactArgs(1),
		RunE: a.withVolume(func(_ *cobra.Command, _ *client.Client, v *api.PersistentVolume) error {
			return a.show(v, func() { printVolume(a.output, v) })
		}),
	}
}

func printVolume(o *output, v *api.PersistentVolume) {
	t := o.table()
	t.addField("Volume", v.ID)
	t.addField("Instance", fmt.Sprintf("%s/%d", v.Job, v.Instance))
	t.addField("Name", v.Name)
	t.addField("State", o.state(string(v.State)))
	t.addField("Orphaned", v.Orphaned)
	t.addField("Size", fmt.Sprintf("%s, on the %s disk%s", v.Size, v.Disk, prefixed(" ", v.Mount)))
	t.addField("Used", describeVolumeUsage(o, v))
	t.addField("Agent", v.Host+" ("+v.Agent+")")
	if r := v.Reserved; r != (api.Resources{}) {
		text := fmt.Sprintf("%g CPUs, %s memory", r.CPUs, r.Memory)
		if r.Disk > 0 {
			text += ", " + r.Disk.String() + " disk"
		}
		if r.GPUs > 0 {
			text += ", " + english.Count(r.GPUs, "GPU")
		}
		t.addField("Reserved", text)
	}
	t.addField("Task", v.Task)
	t.addField("Age", o.ago(v.CreatedAt))
	t.print()
	if v.Problem != "" {
		o.println(o.paint(red, "It "+v.Problem+"."))
	}
}

func describeVolumeUsage(o *output, v *api.PersistentVolume) string {
	u := v.Usage
	if u == nil {
		return "unknown"
	}
	text := fmt.Sprintf("%s (%d%%) with %s available, measured %s ago", formatSize(api.Bytes(u.UsedBytes)),
		v.PercentUsed(), formatSize(api.Bytes(u.AvailableBytes)), o.ago(u.MeasuredAt))
	if u.Stale {
		return "unknown; it was " + text
	}
	return text
}

func execVolumeCommand(a *app) *cobra.Command {
	var e api.VolumeExec
	c := &cobra.Command{
		Use: "exec VOLUME [-- COMMAND]", Short: "Run a shell or another command on a volume that no task uses",
		Long: `Starts a task on the volume, with the image, artifacts, files, user and environment of its job,
and runs a command in the volume's directory. Without a command, it runs sh. It gets no secrets
or ports, and no templates that need them.

The instance waits until the command has ended. If the cluster interrupts the command, the job
is paused, since the data may be incomplete.

Input, output, exit status, roles and the audit log are those of ` + "`perigee exec`.",
		Example: "  perigee volume exec k3xq-000004 -- tar c . > data.tar\n" +
			"  perigee volume exec k3xq-000009 --image busybox -- tar x < data.tar",
		Args: cobra.MinimumNArgs(1),
		RunE: a.withVolume(func(cmd *cobra.Command, c *client.Client, v *api.PersistentVolume) error {
			command, err := commandOrShell(cmd.Flags().Args()[1:])
			if err != nil {
				return err
			}
			return a.exec(true, func(s client.ExecStreams) (int, error) {
				defer announceWait(&s)()
				e.Command, e.Terminal = command, s.Sizes != nil
				return c.ExecVolume(cmd.Context(), v.ID, e, s)
			})
		}),
	}
	c.Flags().StringVar(&e.Reason, "reason", "", "reason, recorded in the audit log")
	c.Flags().StringVar(&e.Image, "image", "", "run in this image, if the job's lacks the program")
	c.Flags().StringVar(&e.User, "user", "", "run as this user")
	return c
}

// quietWait is how long a script waits for its task without a notice, so that its stderr is usually the command's.
const quietWait = 5 * time.Second

// announceWait says that a command waits for its task: at once on a terminal, and otherwise if that takes a while.
func announceWait(s *client.ExecStreams) (cancel func()) {
	stderr := s.Err
	announce := func() { fmt.Fprintln(stderr, "Waiting up to 2 minutes for a task on the volume's agent.") }
	if isTerminal(stderr) {
		announce()
		return func() {}
	}
	timer := time.AfterFunc(quietWait, announce)
	cancel = func() { timer.Stop() }
	s.In = notifyingReader{s.In, cancel} // the client reads the input once the command has started
	return cancel
}

// notifyingReader calls onRead before each Read.
type notifyingReader struct {
	io.Reader
	onRead func()
}

func (r notifyingReader) Read(p []byte) (int, error) {
	r.onRead()
	return r.Reader.Read(p)
}

// confirmVolume asks about a volume, and fails if its state or use changes during the question.
func (a *app) confirmVolume(
	ctx context.Context, c *client.Client, shown *api.PersistentVolume, yes bool, question string,
) error {
	if err := a.confirm(yes, question); err != nil || yes {
		return err
	}
	v, err := c.Volume(ctx, shown.ID)
	if err != nil {
		return err
	}
	hasSameOwner := v.Abandoned == shown.Abandoned && v.Orphaned == shown.Orphaned
	cameIntoUse := v.Task != "" && shown.Task == ""
	if v.State != shown.State || !hasSameOwner || cameIntoUse {
		return confirm.ChangedMeanwhile("volume " + v.ID)
	}
	return nil
}

func reattachVolumeCommand(a *app) *cobra.Command {
	var yes bool
	var host string
	c := &cobra.Command{
		Use: "reattach VOLUME", Short: "Give an abandoned volume back to its instance, or choose among candidates",
		Long: "Give an abandoned volume back to its instance. If an instance waits for a choice, because a restore has " +
			"left two volumes or another machine has a copy of its volume, say which one has the current data.",
		Example: "  perigee volume reattach k3xq-000004\n  perigee volume reattach k3xq-000004 --host agent18",
		Args:    cobra.ExactArgs(1),
		RunE: a.withVolume(func(cmd *cobra.Command, c *client.Client, v *api.PersistentVolume) error {
			question := "Restart the instance on " + v.Describe() + ", and abandon the volumes that it has got since?"
			if len(v.Copies) > 0 {
				question = fmt.Sprintf("Use the data on %s for %s from now on, and ignore the other machines?",
					cmp.Or(host, v.Copies[0]), v.Describe())
			}
			hasEffect := v.Abandoned || len(v.Copies)+len(v.Rivals) > 0
			if err := a.confirmVolume(cmd.Context(), c, v, yes || !hasEffect, question); err != nil {
				return err
			}
			changed, err := c.ReattachVolumeOn(cmd.Context(), v.ID, v.Job, host, client.WriteOptions{})
			if err != nil {
				return err
			}
			done := "Volume " + v.ID + " belongs to its instance again."
			if v.Abandoned && len(v.Copies) > 0 {
				done = "Volume " + v.ID + " has moved, and is still abandoned. Reattach it again to use it."
			}
			return a.printResult(changed, changed.Changed, nil, done, "Volume "+v.ID+" is not abandoned.")
		}),
	}
	confirm.AddFlag(c, &yes, "do not ask for confirmation")
	c.Flags().StringVar(&host, "host", "", "use the data on this machine, if several have the volume")
	return c
}

func acceptVolumeCommand(a *app) *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use: "accept VOLUME", Short: "Let the job's spec start on a volume that an unknown deploy has opened",
		Long: "After a restore, a volume may have the data of a deploy that the scheduler no longer knows, and only " +
			"that deploy's spec starts on it. This lets other specs start on all volumes of the instance.",
		Args: cobra.ExactArgs(1),
		RunE: a.withVolume(func(cmd *cobra.Command, c *client.Client, v *api.PersistentVolume) error {
			question := fmt.Sprintf("Start the job's spec on %s, although deploy %d may have changed the data?",
				v.Describe(), v.UnknownDeploy)
			if err := a.confirmVolume(cmd.Context(), c, v, yes || v.UnknownDeploy == 0, question); err != nil {
				return err
			}
			changed, err := c.AcceptVolume(cmd.Context(), v.ID, v.Job, client.WriteOptions{})
			if err != nil {
				return err
			}
			return a.printResult(changed, changed.Changed, nil, "The instance may start on volume "+v.ID+".",
				"No task has found an unknown deploy on volume "+v.ID+".")
		}),
	}
	confirm.AddFlag(c, &yes, "do not ask for confirmation")
	return c
}

func abandonVolumeCommand(a *app) *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use: "abandon VOLUME", Short: "Give up the volumes of an instance, so that it starts with empty ones elsewhere",
		Long: "Give up the volumes of an instance, so that it starts with empty ones, if possible on another agent. " +
			"Its task is stopped. The old data is kept until you remove it, and `perigee volume reattach` undoes this.",
		Args: cobra.ExactArgs(1),
		RunE: a.withVolume(func(cmd *cobra.Command, c *client.Client, v *api.PersistentVolume) error {
			question := "Abandon " + v.Describe() + ", and start the instance with empty volumes?"
			if v.Orphaned != "" {
				question = "Abandon " + v.Describe() + ", so that the instance does not get it back?"
			}
			if v.Task != "" && !v.Abandoned {
				a.warn("this stops task " + v.Task + " at once, regardless of the job's availability")
			}
			if err := a.confirmVolume(cmd.Context(), c, v, yes || v.Abandoned, question); err != nil {
				return err
			}
			changed, err := c.AbandonVolume(cmd.Context(), v.ID, v.Job, client.WriteOptions{})
			if err != nil {
				return err
			}
			if changed.Changed && v.Orphaned == "" {
				a.warn("the instance starts on empty volumes, and serves clients as soon as it is ready; " +
					"`perigee volume reattach " + v.ID + "` undoes this")
			}
			return a.printResult(changed, changed.Changed, nil, fmt.Sprintf("Volume %s is abandoned. Its data is kept "+
				"until `perigee volume remove %[1]s`.", v.ID), "Volume "+v.ID+" was given up already.")
		}),
	}
	confirm.AddFlag(c, &yes, "do not ask for confirmation")
	return c
}

func removeVolumeCommand(a *app) *cobra.Command {
	var yes, forget, force bool
	c := &cobra.Command{
		Use: "remove VOLUME", Short: "Destroy a persistent volume with its data", Args: cobra.ExactArgs(1),
		RunE: a.withVolume(func(cmd *cobra.Command, c *client.Client, v *api.PersistentVolume) error {
			question, remove, outcome := "Destroy "+v.Describe()+" with all its data?", c.RemoveVolume, "is being removed"
			switch {
			case forget:
				question, remove, outcome = "Forget "+v.Describe()+"?", c.ForgetVolume, "is forgotten"
			case v.State == api.VolumeUnreachable:
				outcome = "will be destroyed when " + v.Host + " returns"
			case v.State == api.VolumeLost:
				outcome += ". Since it is lost, its data may remain on " + v.Host + ": erase that by hand"
			case !force:
				outcome += ", once a task has verified its disk. If it stays, `perigee volume list` says why"
			}
			if force && !forget {
				question, remove = strings.TrimSpace(v.EraseWarning()+" "+question), c.ForceRemoveVolume
			}
			if err := a.confirmVolume(cmd.Context(), c, v, yes, question); err != nil {
				return err
			}
			changed, err := remove(cmd.Context(), v.ID, v.Job, client.WriteOptions{})
			if err != nil {
				return err
			}
			return a.printResult(changed, changed.Changed, nil, "Volume "+v.ID+" "+outcome+".",
				"Volume "+v.ID+" is already being removed.")
		}),
	}
	confirm.AddFlag(c, &yes, "do not ask for confirmation")
	c.Flags().BoolVar(&forget, "forget", false, "only drop it from the list, since its machine is gone for good")
	c.Flags().BoolVar(&force, "force", false, "erase its disk without verifying that it has the volume's data")
	return c
}

// volumeWarnings names the volumes that stay on machines that are drained.
func volumeWarnings(all []api.PersistentVolume) (warnings []string) {
	for _, v := range all[:min(len(all), maxHostsNamed)] {
		text := v.Describe() + " cannot move"
		if v.Orphaned == "" {
			text += ", and neither can its instance: see `perigee volume list --host " + v.Host + "`"
		}
		warnings = append(warnings, text)
	}
	if len(all) > maxHostsNamed {
		warnings = append(warnings, "`perigee volume list` shows more volumes on these machines")
	}
	return warnings
}

// volumeProblem returns the problem of a volume that a job needs, as a sentence, or "".
func volumeProblem(j *api.Job) string {
	for _, a := range j.Attention {
		if a.Reason == api.AttentionVolumeUnavailable {
			return "The " + a.Message + "."
		}
	}
	return ""
}
