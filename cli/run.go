package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/await"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/layout"
	"github.com/perigee-sched/perigee/internal/english"
)

type runFlags struct {
	parameters []string
	env        []string
	group      string
	count      int
	priority   int
	retries    int
	deploy     uint32
	each       string
	acceptRows []int
	wait       bool
	logs       bool
	again      bool // repeat a run that has a rerun
	timeout    time.Duration
}

func runCommand(a *app) *cobra.Command {
	var f runFlags
	c := &cobra.Command{
		Use: "run JOB", Short: "Start runs of a batch or cron job, or a workflow", Args: cobra.ExactArgs(1),
		Long: `Starts a run of a batch or cron job, or many at once.

--each starts a run for each line of a file, or for each row of a table, and puts them into
a group. With --wait, or later with ` + "`perigee run list JOB --group GROUP --watch`" + `, the group is
followed as one: failures are printed as they happen, and the exit status is 0 if all runs
have succeeded. With -o json, each run is printed as one line when it has ended.

--cpus, --memory, --disk and --gpus replace the job's resources, up to its resources.max. In a
table, the columns resources.cpus, resources.memory and so on do that for each row.`,
		Example: `  perigee run web/devel/sum --param to=1000 --wait
  perigee run web/devel/sum --param to=9 --logs
  perigee run etl/prod/load --env LOG_LEVEL=debug --wait
  perigee run ml/prod/train --cpus 4 --memory 8GiB
  perigee run ci/prod/test --each test=tests.txt --param commit=4f2a91c --group build-812 --wait
  perigee run ci/prod/test --each runs.csv`,
		ValidArgsFunction: completeJobs(a, api.KindBatch, api.KindCron, api.KindWorkflow),
		RunE: a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
			run, err := f.newRun(cmd)
			if err != nil {
				return err
			}
			if f.each != "" {
				return startEach(cmd.Context(), a, c, args[0], run, f)
			}
			return startRuns(cmd.Context(), a.output, c, args[0], run, f)
		}),
	}
	c.Flags().StringArrayVarP(&f.parameters, "param", "p", nil, "parameter, as NAME=VALUE; may be repeated")
	c.Flags().StringArrayVar(&f.env, "env", nil,
		"environment variable of this run only, as NAME=VALUE; may be repeated")
	c.Flags().StringVar(&f.group, "group", "", "group of the runs, such as a build; groups share the cluster fairly")
	c.Flags().IntVar(&f.count, "count", 1, "how many runs to start")
	c.Flags().StringVar(&f.each, "each", "", "start a run for each line of a file, as NAME=FILE with the name of a "+
		"parameter, or for each row of a CSV file that names the parameters in its first line; - is stdin")
	c.Flags().IntSliceVar(&f.acceptRows, "accept-row", nil, "with --each, accept the row in this line, although it "+
		"looks like a title, a header or totals, or has an ambiguous number; may be repeated")
	addResourceFlags(c)
	c.Flags().IntVar(&f.priority, "priority", 0, "priority instead of the job's")
	c.Flags().IntVar(&f.retries, "retries", 0, "retries instead of the job's")
	c.Flags().Uint32Var(&f.deploy, "deploy", 0, "run the spec of this deploy (default: the newest)")
	c.Flags().BoolVarP(&f.wait, "wait", "w", false,
		"wait until the runs end; the exit status is 0 if all have succeeded")
	c.Flags().BoolVar(&f.logs, "logs", false, "wait, and print the output of the run; for a single run")
	durationVar(c, &f.timeout, "timeout", 0, "stop waiting after this time; the runs continue")
	must(c.RegisterFlagCompletionFunc("param", complete(a, parameterNames, cobra.ShellCompDirectiveNoSpace)))
	return c
}

func (f runFlags) newRun(cmd *cobra.Command) (api.NewRun, error) {
	run := api.NewRun{Group: f.group, Deploy: f.deploy}
	if cmd.Flags().Changed("priority") {
		run.Priority = &f.priority
	}
	if cmd.Flags().Changed("retries") {
		run.Retries = &f.retries
	}
	var err error
	run.Parameters, err = parsePairs("--param", "NAME=VALUE", f.parameters)
	if err != nil {
		return run, err
	}
	run.Resources, err = parseResourceFlags(cmd)
	if err != nil {
		return run, err
	}
	run.Env, err = parsePairs("--env", "NAME=VALUE", f.env)
	switch {
	case err != nil:
		return run, err
	case f.count < 1 || f.count > api.MaxRunsPerCall:
		return run, exit.Usagef("--count %d: it must be from 1 to %d", f.count, api.MaxRunsPerCall)
	case f.each != "" && (f.count > 1 || f.logs):
		return run, exit.Usagef("--each starts its own number of runs: leave out --count and --logs")
	case f.each == "" && len(f.acceptRows) > 0:
		return run, exit.Usagef("--accept-row is for the file of --each: add that, or leave it out")
	case f.logs && f.count > 1:
		return run, exit.Usagef("--logs is for one run: leave out --count, or read them with `perigee logs JOB/RUN`")
	}
	return run, checkInputOfCopies(run, f.count)
}

func startRuns(ctx context.Context, o *output, c *client.Client, job string, run api.NewRun, f runFlags) error {
	ctx, cancel := await.WithTimeout(ctx, f.timeout)
	defer cancel()
	var w *await.Watch
	if f.wait || f.logs {
		var err error
		if w, err = await.Open(ctx, c, client.EventFilter{Job: job}); err != nil {
			return err
		}
		defer w.Close()
	}
	request := api.StartRuns{Runs: slices.Repeat([]api.NewRun{run}, f.count), Again: f.again}
	written, err := c.SubmitRuns(ctx, job, request, client.WriteOptions{})
	if err != nil {
		return err
	}
	if w == nil {
		message := fmt.Sprintf("Started run %s of %s.", strings.Join(written.Runs, ""), job)
		if f.count > 1 {
			message = fmt.Sprintf("Started %d runs of %s, %s to %s.",
				f.count, job, written.Runs[0], written.Runs[len(written.Runs)-1])
		}
		return printWritten(o, written, message, message)
	}
	o.warn(written.Warnings...)
	return awaitRuns(ctx, o, w, job, written.Runs, f)
}

// awaitRuns shows runs until they have ended, and returns an error unless all succeed. The watch must have been opened
// before they started.
func awaitRuns(ctx context.Context, o *output, w *await.Watch, job string, ids []string, f runFlags) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &runWatch{
		output:    o,
		client:    w.Client(),
		watch:     w,
		job:       job,
		began:     o.now(),
		remaining: map[string]bool{},
		quiet:     f.logs || o.isJSON(),
		ids:       ids,
	}
	for _, id := range ids {
		r.remaining[id] = true
	}
	if !r.quiet {
		r.screen = newScreen(o)
	}
	var logs sync.WaitGroup
	if f.logs {
		logs.Go(func() { r.printLog(ctx, ids[0]) })
	}
	if err = r.run(ctx); err != nil {
		cancel()
	}
	logs.Wait() // print all output before the result
	if err != nil {
		return await.ExplainTimeout(err, ctx, "%s of %s not finished after %s; they continue",
			english.Count(len(r.remaining), "run"), job, f.timeout)
	}
	return r.reportOutcome(ctx)
}

// runWatch shows runs until all have ended.
type runWatch struct {
	*output
	client       *client.Client
	watch        *await.Watch
	job          string
	ids          []string
	remaining    map[string]bool
	unsuccessful []string // IDs of runs that did not succeed
	screen       *layout.Screen
	quiet        bool // whether to print no events
	began        time.Time
}

func (r *runWatch) run(ctx context.Context) error {
	defer r.screen.Close()
	defer await.PollMesos(ctx, r.client, r.job)()
	for len(r.remaining) > 0 {
		r.screen.Draw([]string{
			fmt.Sprintf("%d of %d runs finished, %s",
				len(r.ids)-len(r.remaining), len(r.ids), shortDuration(r.now().Sub(r.began))),
		})
		event, missed, err := r.watch.Next(ctx, await.PollInterval)
		switch {
		case err != nil:
			return err
		case missed:
			if err := r.pollAll(ctx); err != nil {
				return err
			}
		case event != nil && r.remaining[event.Data.Run]:
			r.handleEvent(event)
		}
	}
	return nil
}

func (r *runWatch) handleEvent(e *api.Event) {
	// With many runs, only show how each one ends.
	finished := strings.HasPrefix(shortType(e), "run.") && terminalRunStates[e.Data.State]
	if !r.quiet && (finished || len(r.ids) <= 3) {
		r.screen.PrintLine(r.Out, eventLine(r.output, e, false))
	}
	if r.quiet && !r.isJSON() && shortType(e) == "task.lost" { // it may have no log that says so
		r.notice("task %s was lost%s%s", e.Data.Task, prefixed(" on ", e.Data.Host), prefixed(": ", e.Data.Message))
	}
	if finished {
		r.markEnded(e.Data.Run, e.Data.State)
	}
}

// printLog follows the output of a run until it ends.
func (r *runWatch) printLog(ctx context.Context, id string) {
	run, err := r.client.Run(ctx, r.job, id)
	logs := &logReader{output: r.output, client: r.client, lines: -1, follow: true}
	logs.selectStreams(logs.isJSON(), false, false) // with JSON, stderr is for the problem details of a failed run
	if err == nil && run.Task == "" && isWorkflow(ctx, r.client, r.job) {
		err = logs.printWorkflow(ctx, &api.WorkflowRun{Run: *run})
	} else if err == nil {
		// Clocks may differ.
		log := logs.jobReader(target{job: r.job, rest: id},
			client.JobLogOptions{Lines: -1, Follow: true, From: run.CreatedAt.Add(-time.Minute)})
		log.quiet = true
		err = log.read(ctx)
	}
	if err != nil && ctx.Err() == nil {
		r.warn("the output of the run cannot be read: " + err.Error())
	}
}

var terminalRunStates = map[string]bool{
	"succeeded": true, "failed": true, "cancelled": true, "skipped": true, "missed": true,
}

func (r *runWatch) markEnded(id, state string) {
	delete(r.remaining, id)
	if state != "succeeded" {
		r.unsuccessful = append(r.unsuccessful, id)
	}
}

// pollAll checks all runs after events were missed.
func (r *runWatch) pollAll(ctx context.Context) error {
	for id := range r.remaining {
		run, err := r.client.Run(ctx, r.job, id)
		if err != nil {
			return err
		}
		if terminalRunStates[run.State] {
			r.markEnded(id, run.State)
		}
	}
	return nil
}

// reportOutcome reports how the runs ended. It returns an error unless all succeeded.
func (r *runWatch) reportOutcome(ctx context.Context) error {
	if r.isJSON() {
		runs := []*api.Run{}
		for _, id := range r.ids {
			run, err := r.client.Run(ctx, r.job, id)
			if err != nil {
				return err
			}
			runs = append(runs, run)
		}
		if err := r.printJSON(runs); err != nil {
			return err
		}
	}
	if len(r.unsuccessful) == 0 {
		return nil
	}
	first, err := r.client.Run(ctx, r.job, r.unsuccessful[0])
	if err != nil {
		return err
	}
	text := fmt.Sprintf("run %s of %s %s%s", first.ID, r.job, outcomePhrase(first.State), prefixed(": ", first.Reason))
	if first.Task != "" {
		if task, err := r.client.Task(ctx, first.Task); err == nil && !strings.Contains(first.Reason, task.Message) {
			text += fmt.Sprintf("\n  task %s: %s", task.ID, task.Message)
		}
		text += r.logsHint(ctx, first)
	} else if w, err := r.client.WorkflowRun(ctx, r.job, first.ID); err == nil {
		text += prefixed("\n", failureLogsHint(w))
	}
	if len(r.unsuccessful) > 1 {
		text = fmt.Sprintf("%d of %d runs did not succeed; the first: %s", len(r.unsuccessful), len(r.ids), text)
	}
	return exit.Failf("%s", text)
}

// logsHint returns the command that shows a run's output, or "" if there is none.
func (r *runWatch) logsHint(ctx context.Context, run *api.Run) string {
	ctx, cancel := context.WithTimeout(ctx, tailTimeout)
	defer cancel()
	if streamTails(ctx, r.client, run.Task) == nil {
		return ""
	}
	return fmt.Sprintf("\n`perigee logs %s/%s` shows its output", run.Job, run.ID)
}
