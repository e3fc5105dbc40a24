package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/jobpattern"
	"github.com/perigee-sched/perigee/internal/retry"
)

func logsCommand(a *app) *cobra.Command {
	var stdout, stderr, follow, previous bool
	var lines int
	var grep, since, process string
	c := &cobra.Command{
		Use: "logs JOB[/INSTANCE|/RUN]|TASK...", Short: "Show the output of tasks", Args: cobra.MinimumNArgs(1),
		Long: `Shows the last lines that tasks wrote, on the stream that they wrote them to. For a service,
these are the tasks of all instances, with the instance in front of each line; for a cron or
batch job, the latest run. If the newest attempt has written nothing yet, because it waits to
start or is fetching its artifacts, you see the attempt before it, and a note on stderr.
--previous shows the last finished attempt, even if a new one is running.

For a workflow, JOB/RUN/TASK shows a task, and 'JOB/RUN/TASK[ITEM]' an item of a mapped
task, by default the first that failed. JOB/RUN shows what has failed, or else every task.

--since and --grep show the lines of all instances or runs, and of their earlier attempts,
in the order in which they were written.

Several arguments, or patterns such as 'web/prod/*', show one job after the other, with the
job in front of each line. -f follows all jobs that match when it starts.

--process shows the output of a sidecar or hook, which ` + "`perigee task show`" + ` lists by name.

-f follows the output, including that of tasks that start later; for a cron or batch job,
that of all active runs. With -o json, each line is an object with the job, the instance
or run, the task and the line.`,
		Example: "  perigee logs -f web/devel/hello\n  perigee logs --stderr -n -1 web/devel/hello/0\n" +
			"  perigee logs --previous web/devel/hello/0\n  perigee logs --since 10m --grep timeout web/devel/hello\n" +
			"  perigee logs -f 'web/prod/worker-*'",
		ValidArgsFunction: completeTargets(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			a.outages.isFollowing = follow
			if previous && follow {
				return exit.Usagef("--previous shows a finished attempt: leave out --follow")
			}
			o := client.JobLogOptions{Lines: max(lines, -1), Follow: follow, Grep: grep}
			if since != "" {
				ago, err := parseAgo(since)
				if err != nil {
					return err
				}
				o.From = a.now().Add(-ago)
				if !cmd.Flags().Changed("lines") && !cmd.Flags().Changed("tail") {
					o.Lines = -1
				}
			}
			if isSearch(o) && previous {
				return exit.Usagef("--since and --grep include all attempts: leave out --previous")
			}
			r := &logReader{
				output:   a.output,
				client:   c,
				process:  process,
				lines:    max(lines, -1),
				follow:   follow,
				previous: previous,
			}
			r.selectStreams(stdout, stderr, grep != "")
			if jobpattern.SelectsSeveral(args) {
				return r.printSeveral(cmd.Context(), args, o)
			}
			return r.printSource(cmd.Context(), args[0], o)
		}),
	}
	c.Flags().BoolVar(&stdout, "stdout", false, "only stdout; with --stderr, both on stdout")
	c.Flags().BoolVar(&stderr, "stderr", false, "only stderr, on stdout")
	c.Flags().StringVar(&process, "process", "",
		"output of the sidecar or hook with this name, not of the main process")
	c.Flags().BoolVarP(&follow, "follow", "f", false, "follow the output")
	c.Flags().BoolVarP(&previous, "previous", "p", false, "show the last finished attempt, not the current one")
	c.Flags().StringVar(&since, "since", "", "only lines written within this `duration`: 30m, 3h, 7d")
	c.Flags().StringVar(&grep, "grep", "", "only lines that contain this text, ignoring case")
	c.Flags().IntVarP(&lines, "lines", "n", 100,
		"start with this many lines of each stream of a task, or with --since or --grep in all; -1 for all")
	c.Flags().IntVar(&lines, "tail", 100, "the same as --lines")
	must(c.Flags().MarkHidden("tail"))
	return c
}

// logReader prints the logs of tasks.
type logReader struct {
	*output
	client   *client.Client
	streams  []string
	splits   bool   // whether a task's stderr goes to our stderr
	process  string // "" is the main one
	lines    int    // number of existing lines to show; -1 for all
	follow   bool
	previous bool
	// namesJobs is set if the output has several jobs, so that each line starts with its own.
	namesJobs bool
}

// isSearch reports whether --since or --grep is set.
func isSearch(o client.JobLogOptions) bool { return !o.From.IsZero() || o.Grep != "" }

// printSource prints the log that one argument names.
func (r *logReader) printSource(ctx context.Context, arg string, o client.JobLogOptions) error {
	t, err := logTarget(ctx, r.output, r.client, arg)
	if err != nil {
		return err
	}
	if isSearch(o) && t.task != "" {
		return exit.Usagef("--since and --grep need a job, an instance or a run, not a task")
	}
	if t.job != "" && isWorkflow(ctx, r.client, t.job) {
		if isSearch(o) || r.previous {
			return exit.Usagef("--since, --grep and --previous need one task of a workflow: write it as JOB/RUN/TASK")
		}
		w, err := resolveWorkflowRun(ctx, r.client, arg)
		if err != nil {
			return err
		}
		return r.printWorkflow(ctx, w)
	}
	if isSearch(o) {
		return r.jobReader(t, o).read(ctx)
	}
	return r.run(ctx, t)
}

func (r *logReader) run(ctx context.Context, t target) error {
	if r.follow && t.task == "" {
		return r.followJob(ctx, t)
	}
	found, err := r.attempts(ctx, t)
	if err != nil {
		return err
	}
	var missing []error
	var firstErr error // the remaining logs are still shown
	for _, a := range found {
		err := r.show(ctx, t, a, t.job != "" && len(found) > 1)
		switch {
		case ctx.Err() != nil:
			return err
		case exitCode(err) == exit.NotFound:
			missing = append(missing, err)
		default:
			firstErr = cmp.Or(firstErr, err)
		}
	}
	if len(missing) > 0 && len(missing) == len(found) {
		return missing[0]
	}
	for _, err := range missing {
		fmt.Fprintln(r.Err, r.paint(dim, plain.Line(err.Error())))
	}
	return firstErr
}

// show prints the log of one attempt.
func (r *logReader) show(ctx context.Context, t target, a attempts, withPrefix bool) (err error) {
	shown := a.newest()
	if t.task == "" {
		if shown, err = r.chooseAttempt(ctx, a); err != nil {
			return err
		}
	}
	w := r.writer(shown.ID, targetName(shown), withPrefix)
	found, err := r.printTask(ctx, w)
	if err != nil || found || r.follow || r.lines == 0 || r.isJSON() {
		return err
	}
	hint := fmt.Sprintf("%s: task %s has written nothing to %s", targetName(shown), shown.ID, r.streamNames())
	if len(a) > 1 && !r.previous {
		hint += "; --previous shows the attempt before"
	}
	fmt.Fprintln(r.Err, r.paint(dim, hint))
	return nil
}

// print prints one stream of a task, or continues after the last line that was printed.
func (r *logReader) print(ctx context.Context, w *logWriter, dst io.Writer) error {
	log, err := r.client.ReadLog(ctx, w.task, client.LogOptions{
		Stream: w.stream, Process: r.process, Lines: r.lines, After: w.pos, Follow: r.follow,
	})
	if err != nil {
		return err
	}
	return copyLines(dst, log, func(out []byte, l *api.LogLine) []byte {
		w.pos = l.Place
		return w.add(out, l)
	}, w.flush)
}

// printBufferSize is how many bytes to buffer before writing while more lines are available.
const printBufferSize = 32 << 10

// copyLines prints the lines of a log as they arrive, and closes it. add appends the output for a line, and end
// what remains to be printed after the last one.
func copyLines[Line any](dst io.Writer, log interface {
	Next() (*Line, error)
	Ready() bool // whether more has arrived
	Close() error
}, add func([]byte, *Line) []byte, end func([]byte) []byte) error {
	defer log.Close()
	var out []byte
	for {
		line, err := log.Next()
		if err == nil {
			out = add(out, line)
		} else if err == io.EOF {
			out = end(out)
		}
		if len(out) >= printBufferSize || len(out) > 0 && (err != nil || !log.Ready()) {
			if _, writeErr := dst.Write(out); writeErr != nil {
				return writeErr
			}
			out = out[:0]
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// withReconnect calls read, and retries it whenever the scheduler becomes unavailable. read must resume where it left
// off.
func withReconnect(ctx context.Context, read func() error) error {
	for {
		err := read()
		if err == nil || ctx.Err() != nil || !client.IsTransient(err) {
			return err
		}
		if err := retry.Sleep(ctx, reconnectDelay); err != nil {
			return err
		}
	}
}

// reconnectDelay is the time between attempts to reach a scheduler.
const reconnectDelay = 500 * time.Millisecond
