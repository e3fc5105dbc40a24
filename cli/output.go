package cli

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/paging"
	"github.com/perigee-sched/perigee/internal/english"
)

func outputNoun(a *app) *cobra.Command {
	const source = "JOB[/RUN|/INSTANCE]|TASK"
	download := outputsCommand(a)
	download.PreRunE = func(cmd *cobra.Command, args []string) error {
		if all, _ := cmd.Flags().GetBool("all"); len(args) == 1 && !all {
			return exit.Usagef("name the files to download, or pass --all")
		}
		return nil
	}
	return noun("output", "List, show and download the files that tasks have uploaded", download,
		verb{use: "list " + source, short: "List the files that a task has uploaded", args: cobra.ExactArgs(1),
			flags: []string{"group"}}.of(outputsCommand(a)),
		verb{use: "show " + source + " FILE", short: "Print a file that a task has uploaded", args: cobra.ExactArgs(2),
			preset: map[string]string{"to": "-"}}.of(outputsCommand(a)))
}

func outputsCommand(a *app) *cobra.Command {
	var dest, group string
	var allFiles bool
	c := &cobra.Command{
		Use:   "download JOB[/RUN|/INSTANCE]|TASK [FILE...]",
		Short: "Download the files that a task has uploaded", Args: cobra.MinimumNArgs(1),
		Long: `Downloads files that a task uploaded when it ended: those that match outputs in its job
file. For a run or instance, they are those of the last attempt that has ended; name a task
for another one. For a cron or batch job, they are those of the latest run that has ended.

Name the FILEs, or pass --all. They go into the current directory, or into --to. "--to -"
writes them to stdout. A FILE may be a directory, or a pattern such as 'shots/*.{png,jpg}';
'!PATTERN' excludes files.

With JOB --group GROUP, it does the same for all finished runs of a group, failures first.
Each run's files go into a directory named after the run.`,
		Example: "  perigee output download ci/prod/test/r1 junit.xml --to -\n" +
			"  perigee output download ci/prod/test/r1 --all --to results\n" +
			"  perigee output download ci/prod/test --group build-812 junit.xml --to results",
		ValidArgsFunction: completeTargets(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			t, err := parseTarget(args[0])
			if err != nil {
				return err
			}
			if cmd.Flags().Changed("group") {
				if t.job == "" || t.rest != "" || group == "" {
					return exit.Usagef("name a job and a group of its runs: `perigee output list JOB --group GROUP`")
				}
				runs, err := a.groupOutputs(cmd.Context(), c, t.job, group)
				if err != nil {
					return err
				}
				if len(args) == 1 && !allFiles {
					return a.listGroupOutputs(runs)
				}
				return a.downloadGroup(cmd.Context(), c, runs, outputSelection{args[1:], allFiles}, dest)
			}
			if t.job != "" && t.rest == "" {
				t.rest, err = latestEndedRun(cmd.Context(), c, t.job)
				if err != nil {
					return err
				}
				a.notice("%s/%s is the latest run that has ended", t.job, t.rest)
			}
			task, err := endedTask(cmd.Context(), c, t)
			if err != nil {
				return err
			}
			list, err := c.Outputs(cmd.Context(), task)
			if err != nil {
				return err
			}
			if len(args) == 1 && !allFiles {
				return a.listOutputs(list)
			}
			files, err := outputSelection{args[1:], allFiles}.apply(list.Files, "task "+task)
			if err != nil {
				return err
			}
			if list.Problem != "" {
				a.warn(list.Problem)
			}
			if allFiles {
				a.warnNotUploaded(list.Files)
			}
			return a.download(cmd.Context(), c, task, files, dest)
		}),
	}
	c.Flags().BoolVar(&allFiles, "all", false, "download all files")
	c.Flags().StringVar(&dest, "to", ".",
		"directory to download into, which is made if it does not exist; - for stdout")
	c.Flags().StringVar(&group, "group", "", "the outputs of all finished runs in this group")
	must(c.MarkFlagDirname("to"))
	return c
}

// endedTask returns the ID of a task, or the newest task of an instance or run that has ended.
func endedTask(ctx context.Context, c *client.Client, t target) (string, error) {
	switch {
	case t.task != "":
		return t.task, nil
	case t.isRun():
		run, err := c.Run(ctx, t.job, t.rest)
		if err == nil && run.Task == "" {
			err = exit.NotFoundf("run %s of %s has no outputs: it %s", run.ID, t.job, runStatePhrase(run.State))
		}
		if err != nil {
			return "", err
		}
		return newAttemptFinder(ctx, c, t.job).lastEnded(ctx, run)
	}
	n, _ := t.instance()
	ended, err := newestEnded(ctx, c, t.job, func(task *api.Task) bool {
		return task.Instance != nil && *task.Instance == n
	})
	if err == nil && ended == "" {
		err = exit.NotFoundf("%s has no instance %d with a task that has ended", t.job, n)
	}
	return ended, err
}

// latestEndedRun returns the ID of the newest run of a cron or batch job that had a task and has ended.
func latestEndedRun(ctx context.Context, c *client.Client, job string) (string, error) {
	j, err := c.Job(ctx, job)
	switch {
	case err != nil:
		return "", err
	case j.Kind == api.KindService || j.Kind == api.KindWorkflow:
		return "", wholeJobError(ctx, c, job,
			"name one of its instances, JOB/0, or a task; `perigee task list JOB` lists them",
			"name the run of one of its tasks; `perigee workflow show JOB` lists them")
	}
	runs, err := paging.First(1, func(_ int, cursor string) (*api.Page[api.Run], error) {
		page, err := c.RunsAndPast(ctx, job, client.RunFilter{Cursor: cursor}, j.CreatedAt)
		if err != nil {
			return nil, err
		}
		page.Items = slices.DeleteFunc(page.Items, func(r api.Run) bool { return r.Task == "" || r.EndedAt == nil })
		if len(page.Items) > 0 {
			page.Next = ""
		}
		return &page.Page, paging.HistoryUnavailable(page.HistoryErr)
	})
	switch {
	case err != nil:
		return "", err
	case len(runs.Items) > 0:
		return runs.Items[0].ID, nil
	case len(runs.Missing) > 0:
		return "", exit.Failf("no recent run of %s has ended, and %s", job, runs.Missing[0])
	}
	return "", exit.NotFoundf("no run of %s has ended yet: `perigee run list %[1]s` lists its runs", job)
}

// attemptFinder finds the attempts that have the outputs of a job's runs. It lists the job's tasks at most once.
type attemptFinder struct {
	client *client.Client
	live   func() ([]api.Task, error)
}

func newAttemptFinder(ctx context.Context, c *client.Client, job string) attemptFinder {
	return attemptFinder{c, sync.OnceValues(func() ([]api.Task, error) { return tasksOfJob(ctx, c, job, true) })}
}

// lastEnded returns the ID of a run's last attempt that has ended on an agent, or else of its last task. A retry that
// was cancelled while it waited has no outputs.
func (f attemptFinder) lastEnded(ctx context.Context, run *api.Run) (string, error) {
	if run.Attempts < 2 || run.State == "succeeded" {
		return run.Task, nil
	}
	hasEnded := func(t api.Task) bool { return t.Run == run.ID && t.Host != "" && t.EndedAt != nil }
	if last, err := f.client.Task(ctx, run.Task); err == nil && hasEnded(*last) {
		return run.Task, nil
	}
	live, err := f.live()
	if err != nil && !isNotFound(err) { // the job may be only in history
		return "", err
	}
	for _, task := range slices.Backward(live) {
		if hasEnded(task) {
			return task.ID, nil
		}
	}
	past, err := f.client.PastTasks(ctx, api.HistoryFilter{Job: run.Job, Run: run.ID})
	if err != nil {
		return run.Task, nil // history may be disabled
	}
	if i := slices.IndexFunc(past.Items, hasEnded); i >= 0 {
		return past.Items[i].ID, nil
	}
	return run.Task, nil
}

// newestEnded returns the ID of a job's newest finished task that satisfies match, or "".
func newestEnded(ctx context.Context, c *client.Client, job string, match func(*api.Task) bool) (string, error) {
	tasks, err := tasksOfJob(ctx, c, job, true)
	for _, task := range slices.Backward(tasks) {
		if task.EndedAt != nil && match(&task) {
			return task.ID, err
		}
	}
	return "", err
}

func (a *app) listOutputs(all *api.Outputs) error {
	emptyMsg := fmt.Sprintf("Task %s has uploaded no files.", all.Task)
	if a.isJSON() {
		return a.printJSON(all)
	}
	err := list(a.output, all.Files, emptyMsg, []string{"FILE", "SIZE", "NOTE"}, func(f api.Output) []string {
		return []string{plain.Line(f.Path), formatSize(api.Bytes(f.Size)), prefixed("not uploaded: ", f.Error)}
	})
	if all.Problem != "" {
		a.warn(all.Problem)
	}
	return err
}

// warnNotUploaded names the outputs that --all cannot download. A task's own summary omits those that it skipped, such
// as links out of the sandbox.
func (a *app) warnNotUploaded(outputs []api.Output) {
	missing := slices.DeleteFunc(slices.Clone(outputs), func(f api.Output) bool { return f.Error == "" })
	if len(missing) > 0 {
		a.warn("not uploaded: " + english.ListFunc(missing, 10, func(f api.Output) string {
			return plain.Line(f.Path + " (" + f.Error + ")")
		}))
	}
}

// outputSelection specifies the outputs to download. A name may be a directory or a pattern, as in a job file.
type outputSelection struct {
	names []string
	all   bool
}

// apply returns the selected outputs, each path once. owner names their task or group in errors.
func (s outputSelection) apply(outputs []api.Output, owner string) (files []api.Output, err error) {
	uploaded := slices.DeleteFunc(slices.Clone(outputs), func(f api.Output) bool { return f.Error != "" })
	if s.all {
		files = slices.Clone(uploaded)
	}
	for i, name := range s.names {
		isNamed := func(f api.Output) bool { return f.Path == path.Clean(name) }
		if idx := slices.IndexFunc(uploaded, isNamed); idx >= 0 {
			files = append(files, uploaded[idx])
			continue
		}
		if idx := slices.IndexFunc(outputs, isNamed); idx >= 0 {
			return nil, exit.NotFoundf("%s was not uploaded: %s", name, outputs[idx].Error)
		}
		pattern, exclude := strings.CutPrefix(name, "!")
		globs := api.ExpandOutputs([]string{path.Clean(pattern)})
		matches := func(f api.Output) bool { ok, _ := globs.Match(f.Path); return ok }
		switch {
		case exclude && i == 0 && !s.all:
			return nil, exit.Usagef("%s has nothing to exclude from: name files before it, or add --all", name)
		case exclude:
			files = slices.DeleteFunc(files, matches)
		case !slices.ContainsFunc(uploaded, matches):
			return nil, exit.NotFoundf("%s has no output %s", owner, name)
		default:
			files = append(files,
				slices.DeleteFunc(slices.Clone(uploaded), func(f api.Output) bool { return !matches(f) })...)
		}
	}
	seen := map[string]int{}
	return slices.DeleteFunc(files, func(f api.Output) bool { seen[f.Path]++; return seen[f.Path] > 1 }), nil
}

// maxDownloadErrors ends a download during an outage, in which every file would wait for a timeout.
const maxDownloadErrors = 10

// download writes files into a directory, which their untrusted names cannot escape. It continues after a failure.
func (a *app) download(ctx context.Context, c *client.Client, task string, files []api.Output, dest string) error {
	var dir *os.Root
	if dest != "-" {
		err := os.MkdirAll(dest, 0o755)
		if err == nil {
			dir, err = os.OpenRoot(dest)
		}
		if err != nil {
			return err
		}
		defer dir.Close()
	}
	var errs []error
	for _, f := range files {
		if err := a.downloadOne(ctx, c, task, f, dir); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", plain.Line(f.Path), err))
			if dir == nil || ctx.Err() != nil { // on stdout, the next file would hide the gap
				break
			}
			if len(errs) == maxDownloadErrors {
				errs = append(errs, fmt.Errorf("stopped after %d failed downloads", maxDownloadErrors))
				break
			}
		} else if dir != nil && !a.isJSON() {
			a.println(plain.Line(path.Join(dest, f.Path)))
		}
	}
	return errors.Join(errs...)
}

func (a *app) downloadOne(ctx context.Context, c *client.Client, task string, f api.Output, dir *os.Root) (err error) {
	src, err := c.ReadOutput(ctx, task, f.Path)
	if err != nil {
		return err
	}
	defer src.Close()
	if dir == nil {
		return copyVerified(a.Out, src, f)
	}
	if err := dir.MkdirAll(path.Dir(f.Path), 0o755); err != nil {
		return err
	}
	file, err := dir.Create(f.Path)
	if err != nil {
		return err
	}
	return errors.Join(copyVerified(file, src, f), file.Close())
}

// copyVerified copies an output, and compares its checksum.
func copyVerified(dest io.Writer, src io.Reader, f api.Output) error {
	hash := sha256.New()
	_, err := io.Copy(io.MultiWriter(dest, hash), src)
	if sum := hex.EncodeToString(hash.Sum(nil)); err == nil && sum != f.SHA256 {
		err = fmt.Errorf("checksum mismatch: the store returned SHA-256 %s, but the task uploaded %s", sum, f.SHA256)
	}
	return err
}
