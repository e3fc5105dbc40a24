package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/await"
	"github.com/perigee-sched/perigee/cli/confirm"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/jobpattern"
	"github.com/perigee-sched/perigee/internal/english"
)

const (
	// maxParallelChanges is how many jobs a bulkChange works on at a time.
	maxParallelChanges = 8
	// maxJobsNamed limits the names in a summary.
	maxJobsNamed = 10
)

const bulkHelp = `

Several names, or patterns such as 'web/prod/*', select several jobs. A pattern lists its
jobs and needs confirmation, or --yes. If one job fails, the others are still changed. The
exit status is then that of the failures, or 1 if they differ.`

// bulkChange applies a command to several jobs.
type bulkChange struct {
	verb    string // starts the question: "Pause"
	effect  string // ends it: " to 3 instances each"
	yes     bool
	timeout time.Duration // for all jobs together; 0 for none
	// needsYes means that even a script that names each job has to confirm, as it does for a single one.
	needsYes bool
	// skip returns why a pattern leaves out a job, or "".
	skip func(*api.Job) string
	// allowsNone means that the command has reached its goal if all jobs are left out.
	allowsNone bool
	// check rejects the whole command because of one job. It may be nil.
	check func(*api.Job) error
	// prepare reads what the command needs of the selected jobs, and returns those that it changes. It may be nil.
	prepare func(context.Context, []api.Job) ([]api.Job, error)
	// list shows the jobs before the question; by default as in `job list`.
	list  func(*output, []api.Job)
	apply func(context.Context, *output, *api.Job, client.WriteOptions) error
}

// bulkResult is the outcome for one job in the output of -o json.
type bulkResult struct {
	Job        string          `json:"job"`
	ExitStatus int             `json:"exit_status"`
	Error      string          `json:"error,omitempty"`
	Result     json.RawMessage `json:"result,omitempty"` // the command's output for this job alone

	err error
}

func (b bulkChange) run(cmd *cobra.Command, a *app, c *client.Client, args []string) error {
	ctx := cmd.Context()
	if cmd.Parent().Name() == "workflow" {
		b.skip = onlyWorkflows(b.skip)
	}
	jobs, err := b.selectJobs(ctx, a.output, c, args)
	switch {
	case err != nil:
		return err
	case len(jobs) == 0 && b.allowsNone:
		return a.show([]bulkResult{}, func() { a.println("Nothing to do.") })
	case len(jobs) == 0:
		return &exit.Error{Code: exit.Conflict, Err: fmt.Errorf(
			"no matching job is left to %s", strings.ToLower(b.verb))}
	}
	scriptNamesEachJob := !a.canAsk() && !slices.ContainsFunc(args, jobpattern.Begins)
	b.yes = b.yes || scriptNamesEachJob && !b.needsYes
	listing := *a.output
	if !b.yes { // it belongs to the question, also if the output is redirected
		listing.Out, listing.format = a.Err, ""
	}
	if b.list == nil {
		b.list = printJobs
	}
	if !listing.isJSON() {
		b.list(&listing, jobs)
	}
	if err := a.confirm(b.yes, b.verb+" "+english.Count(len(jobs), "job")+b.effect+"?"); err != nil {
		return err
	}
	ctx, cancel := await.WithTimeout(ctx, b.timeout)
	defer cancel()
	return reportBulkResults(a.output, b.applyAll(ctx, a.output, c, jobs))
}

// onlyWorkflows keeps the pattern of `workflow pause` from stopping services.
func onlyWorkflows(skip func(*api.Job) string) func(*api.Job) string {
	return func(j *api.Job) string {
		if j.Kind != api.KindWorkflow {
			return "not a workflow"
		}
		return skip(j)
	}
}

// selectJobs returns each job of the arguments once, by name.
func (b bulkChange) selectJobs(ctx context.Context, o *output, c *client.Client, args []string) ([]api.Job, error) {
	jobs, err := jobsOf(ctx, c, args)
	if err != nil {
		return nil, err
	}
	var skipped []string
	jobs = slices.DeleteFunc(jobs, func(j api.Job) bool {
		reason := b.skip(&j)
		isSkipped := reason != "" && !slices.Contains(args, j.Job)
		if isSkipped {
			skipped = append(skipped, j.Job+" ("+reason+")")
		}
		return isSkipped
	})
	noteLeftOut(o, skipped)
	slices.SortFunc(jobs, func(x, y api.Job) int { return strings.Compare(x.Job, y.Job) })
	for i := 0; i < len(jobs) && b.check != nil; i++ {
		if err := b.check(&jobs[i]); err != nil {
			return nil, err
		}
	}
	if b.prepare != nil {
		return b.prepare(ctx, jobs)
	}
	return jobs, nil
}

// noteLeftOut names the jobs that a command leaves out, each with its reason.
func noteLeftOut(o *output, jobs []string) {
	if len(jobs) > 0 {
		o.notice("left out: %s", english.List(jobs, maxJobsNamed))
	}
}

// applyAll changes the jobs, and prints the text of each when it is done.
func (b bulkChange) applyAll(ctx context.Context, o *output, c *client.Client, jobs []api.Job) []bulkResult {
	results := make([]bulkResult, len(jobs))
	var printing sync.Mutex
	var workers errgroup.Group
	workers.SetLimit(maxParallelChanges)
	for i := range jobs {
		workers.Go(func() error {
			var text, warnings bytes.Buffer
			own := *o
			own.Out, own.Err = &text, &warnings
			if o.isJSON() {
				own.format = "json"
			}
			err := b.applyOne(ctx, &own, c, &jobs[i])
			results[i] = bulkResult{Job: jobs[i].Job, ExitStatus: exitCode(err), Result: text.Bytes(), err: err}
			if err != nil {
				results[i].Error = explainError(err)
			}
			printing.Lock()
			defer printing.Unlock()
			fmt.Fprint(o.Err, warnings.String())
			if o.isJSON() {
				return nil
			}
			o.print(text.String())
			if err != nil {
				printJobError(o, jobs[i].Job, err)
			}
			return nil
		})
	}
	_ = workers.Wait() // the errors are in results
	return results
}

func (b bulkChange) applyOne(ctx context.Context, o *output, c *client.Client, j *api.Job) (err error) {
	if ctx.Err() != nil {
		return abortedError(ctx, "its turn had not come, so it is unchanged")
	}
	var precondition client.WriteOptions
	if !b.yes {
		precondition, err = confirm.RequireUnchanged(ctx, c, j)
	}
	if err == nil {
		err = b.apply(ctx, o, j, precondition)
	}
	if err != nil && ctx.Err() != nil {
		return abortedError(ctx, "its change may continue: `perigee status "+j.Job+"` shows it")
	}
	return err
}

// abortedError reports the effect of a timeout or an interruption.
func abortedError(ctx context.Context, effect string) error {
	if ctx.Err() == context.DeadlineExceeded {
		return exit.Timeoutf("--timeout expired; %s", effect)
	}
	return &exit.Error{Code: exit.Interrupted, Err: fmt.Errorf("interrupted; %s", effect)}
}

// printJobError reports the failure of one job among several.
func printJobError(o *output, job string, err error) {
	fmt.Fprintln(o.Err, o.paint(red, job+":"), plain.Output(explainError(err)))
}

func reportBulkResults(o *output, results []bulkResult) error {
	var failed []string
	var errs []error
	for _, r := range results {
		if r.err != nil {
			failed = append(failed, r.Job)
			errs = append(errs, r.err)
		}
	}
	if err := o.show(results, nil); err != nil || len(errs) == 0 {
		return err
	}
	return &exit.Error{Code: combinedExitCode(errs), Err: fmt.Errorf("the command did not succeed for %d of %s: %s",
		len(errs), english.Count(len(results), "job"), english.List(failed, maxJobsNamed))}
}

// awaitQuietly is awaitDeploy for one of several jobs: it prints only the outcome.
func awaitQuietly(
	ctx context.Context, o *output, c *client.Client, w *api.WrittenDeploy, wanted ...api.DeployState,
) error {
	if _, err := c.Await(ctx, w.Outcome, nil); err != nil {
		return err
	}
	var end *api.Deploy
	err := c.Outlast(ctx, func() (err error) {
		end, err = c.Deploy(ctx, w.Job, w.Number)
		return err
	})
	if err != nil {
		return err
	}
	end.Spec, end.Variables = nil, nil // they may have passwords
	if err := o.show(end, nil); err != nil {
		return err
	}
	return reportDeployOutcome(ctx, o, c, end, false, wanted...)
}
