package cli

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/jobpattern"
	"github.com/perigee-sched/perigee/cli/paging"
)

func explainCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "explain JOB...", Short: "Show why a job does not run as it should", Args: cobra.MinimumNArgs(1),
		Long: `Shows why a job's tasks are pending, with the number of agents that each filter rejected;
why instances are not ready; and when failing tasks restart, with their last error. For a workflow, it
shows what its unfinished runs wait for.

Several names, or patterns such as 'web/prod/*', explain those of the jobs that have problems.`,
		ValidArgsFunction: completeJobs(a),
		RunE: a.withJobs(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if jobpattern.SelectsSeveral(args) {
				return explainSeveral(cmd.Context(), a.output, c, args)
			}
			e, err := explainJob(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			e.Sources, err = c.JobSources(cmd.Context(), e.Job.Job)
			if err != nil {
				return err
			}
			return a.showPart(e, e.extent(a.isJSON()), func() {
				e.readFailureOutput(cmd.Context(), c)
				printExplanation(a.output, e)
			})
		}),
	}
}

// explanation is the output of `explain`.
type explanation struct {
	Job     *api.Job            `json:"job"`
	Pending []api.PendingReason `json:"pending"`
	// Waiting tasks are delayed after a failure. NotReady tasks are on an agent.
	Waiting  []api.Task `json:"waiting"`
	NotReady []api.Task `json:"not_ready"`
	// Troubled tasks are running, but a check, a sidecar or a port has a problem.
	Troubled []api.Task `json:"troubled,omitempty"`
	// Omitted counts the tasks of runs that the scheduler has left out of these lists.
	Omitted api.OmittedTasks `json:"omitted,omitzero"`
	// LastFailure has the last failure of each instance or run shown, by its name.
	LastFailure map[string]api.Task `json:"last_failure,omitempty"`
	// LastEnd is like LastFailure, but includes tasks that were lost because of the cluster, which do not count as
	// failures.
	LastEnd map[string]api.Task `json:"last_end,omitempty"`
	// hasRunSince has the names whose LastEnd is outdated: a later task has run until it was stopped or unreachable.
	hasRunSince map[string]bool
	// LastRun is the last run of a cron or batch job, if it did not succeed, or needed more memory than expected.
	LastRun *api.Run `json:"last_run,omitempty"`
	// Runs are the newest unfinished runs of a workflow. TaskJobs explains their task jobs that have problems.
	Runs     []api.WorkflowRun `json:"runs,omitempty"`
	TaskJobs []*explanation    `json:"parts,omitempty"`
	// Sources are the Git repositories that deploy the job.
	Sources []api.Repository `json:"sources,omitempty"`
	Gaps    []api.Gap        `json:"gaps,omitempty"` // intervals of a workflow without a successful run
	// Autoscale is the latest evaluation of an autoscaled service.
	Autoscale *api.AutoscaleEvaluation `json:"autoscale,omitempty"`
	// Containerizers counts the live tasks in images.
	Containerizers map[api.Containerizer]int `json:"containerizers,omitempty"`

	serving  map[string]bool // by the name of the instance
	unplaced []api.Task      // tasks that wait for an agent; Pending has the reasons
	// failedStarts counts the latest consecutive tasks that failed to start, by the name of the instance or run.
	failedStarts map[string]int
	sharedHost   string              // see describeSharedHost
	tails        map[string][]string // the last output of failed tasks, by ID
	deployLog    []string            // likewise for the latest deploy, unless tails has one of its tasks
	historyErr   error               // why the last run is unknown
}

// extent returns what the explanation leaves out. Its text counts the omitted tasks itself.
func (e *explanation) extent(isJSON bool) paging.Extent {
	extent := paging.Extent{Missing: paging.MissingHistory("runs", e.historyErr)}
	if isJSON {
		extent.Omitted = e.Omitted.Delayed + e.Omitted.Changing + e.Omitted.Troubled
		extent.Advice = "`perigee task list " + e.Job.Job + "` lists all tasks"
	}
	return extent
}

// readFailureOutput reads the output of the first task that is being replaced, and that of a failed deploy.
func (e *explanation) readFailureOutput(ctx context.Context, c *client.Client) {
	ctx, cancel := context.WithTimeout(ctx, tailTimeout)
	defer cancel()
	var failed *api.Task
	if tasks := e.replacementsFirst(slices.Concat(e.Waiting, e.unplaced, e.NotReady)); len(tasks) > 0 {
		if t, ok := e.predecessorOf(&tasks[0]); ok && t.State == "failed" {
			failed = &t
			e.tails = map[string][]string{t.ID: streamTails(ctx, c, t.ID)}
		}
	}
	if d := e.Job.LatestDeploy; d != nil && (failed == nil || failed.Deploy != d.Number) {
		e.deployLog = deployFailureLog(ctx, c, d)
	}
}

// predecessorOf returns the failed or lost task that may explain why a task is not running.
func (e *explanation) predecessorOf(t *api.Task) (api.Task, bool) {
	last, ok := e.LastEnd[targetName(t)]
	return last, ok && !e.hasRunSince[targetName(t)]
}

// hasProblems reports whether the job is paused or quarantined, or has tasks that are not running normally.
func (e *explanation) hasProblems() bool {
	return len(e.Pending)+len(e.Waiting)+len(e.NotReady)+len(e.Troubled)+e.Job.Tasks.Pending+
		e.Job.Tasks.Unconfirmed > 0 || e.Job.MesosAwaySince != nil ||
		e.Job.Paused || e.Job.Quarantine != nil || len(jobProblems(e.Job)) > 0
}

// jobProblems returns the problems of a job that none of its tasks shows, as sentences.
func jobProblems(j *api.Job) []string {
	all := []string{coverageProblem(j), volumeProblem(j)}
	for _, a := range j.Attention {
		if a.Reason == api.AttentionMisplaced || a.Reason == api.AttentionCredentialsFailing ||
			a.Reason == api.AttentionDependencyFailing || a.Reason == api.AttentionSourceGone ||
			a.Reason == api.AttentionExecutorUnsupported || a.Reason == api.AttentionStranded ||
			a.Reason == api.AttentionEndpointsFailing {
			all = append(all, "Its "+a.Message+".")
		} else if a.Reason == api.AttentionChangeWaiting && a.Message != j.StopWait {
			all = append(all, "Its "+a.Message+".")
		} else if a.Reason == api.AttentionTasksUnreachable && j.Tasks.UnconfirmedEndpoints > 0 {
			all = append(all, a.Message+".")
		} else if a.Reason == api.AttentionUnlisted || a.Reason == api.AttentionTeardownFailed {
			all = append(all, a.Message+".")
		}
	}
	if d := j.LatestDeploy; j.StopWait != "" && (d == nil || d.Rollout == nil || len(j.Pending) > 0) {
		all = append(all, "Its "+j.StopWait+".") // otherwise the deploy's progress has it
	}
	return slices.Compact(slices.DeleteFunc(all, func(problem string) bool { return problem == "" }))
}

// coverageProblem returns why a per-agent service lacks instances although no task is pending for them, or "".
func coverageProblem(j *api.Job) string {
	for _, a := range j.Attention {
		if a.Reason == api.AttentionAgentsUncovered && a.Task == "" {
			return "It has " + a.Message + "."
		}
	}
	if j.PerAgent && j.Instances == 0 && !j.Paused {
		return "No active agent meets its constraints and can run it: `perigee agent list` lists the agents."
	}
	return ""
}

// explainJob fetches a job with its tasks and runs, and classifies those that are not running normally.
func explainJob(ctx context.Context, c *client.Client, name string) (*explanation, error) {
	e := &explanation{
		Pending:     []api.PendingReason{},
		Waiting:     []api.Task{},
		NotReady:    []api.Task{},
		LastFailure: map[string]api.Task{},
		hasRunSince: map[string]bool{},
		LastEnd:     map[string]api.Task{},

		serving: map[string]bool{},
	}
	var err error
	e.Job, err = c.Job(ctx, name)
	if err != nil {
		return nil, err
	}
	if d := e.Job.LatestDeploy; failedInBefore(d) {
		if withLog, err := c.Deploy(ctx, name, d.Number); err == nil { // otherwise, the hint to its log remains
			d.Before = withLog.Before
		}
	}
	if e.Job.Autoscaling != nil {
		e.Autoscale, _ = c.AutoscaleEvaluation(ctx, name) // a new leader has none, and the job has the rest
	}
	e.Pending = append(e.Pending, e.Job.Pending...)
	summary, err := c.TaskSummary(ctx, name)
	if err != nil {
		return nil, err
	}
	tasks := summary.Tasks
	e.Omitted, e.Containerizers = summary.Omitted, summary.Containerizers
	now := time.Now()
	for _, t := range tasks {
		if t.Ready {
			e.serving[targetName(&t)] = true
		}
		if t.EndedAt != nil || t.State == "unreachable" {
			e.hasRunSince[targetName(&t)] = t.State == "unreachable" || t.State == "killed" && t.RunningAt != nil
		}
		switch {
		case t.EndedAt != nil:
			if t.State == "failed" {
				e.LastFailure[targetName(&t)] = t
			}
			if t.State == "failed" || t.State == "lost" {
				e.LastEnd[targetName(&t)] = t
			}
		case t.State == "pending":
			if t.NotBefore != nil && t.NotBefore.After(now) {
				e.Waiting = append(e.Waiting, t)
			} else {
				e.unplaced = append(e.unplaced, t)
			}
		case t.Instance != nil && !t.Ready && !isReadyStandby(e.Job, &t), t.Instance == nil && t.State != "running":
			e.NotReady = append(e.NotReady, t)
		case processProblem(&t) != "":
			e.Troubled = append(e.Troubled, t)
		}
	}
	e.sharedHost = describeSharedHost(tasks)
	e.failedStarts = countFailedStarts(ctx, c, tasks, e.replacementsFirst(e.Waiting))
	if e.Job.Kind != api.KindService {
		page, err := c.RunsAndPast(ctx, name, client.RunFilter{Limit: 1}, e.Job.CreatedAt)
		if err != nil {
			return nil, err
		}
		e.historyErr = page.HistoryErr
		if len(page.Items) > 0 && (page.Items[0].State != "succeeded" || page.Items[0].Memory != 0) {
			e.LastRun = &page.Items[0]
		}
	}
	if e.Job.Kind == api.KindWorkflow {
		return e, e.explainWorkflow(ctx, c)
	}
	return e, nil
}

// isReadyStandby reports whether only a blue-green deploy keeps a task out of the endpoints.
func isReadyStandby(j *api.Job, t *api.Task) bool {
	d := j.LatestDeploy
	if d == nil || d.Rollout == nil || d.Rollout.Strategy != api.StrategyBlueGreen {
		return false
	}
	passesChecks := t.CheckFailure() == "" && (t.Healthy == nil || *t.Healthy)
	return t.State == "running" && t.Stopping == "" && t.ReadyAt != nil && passesChecks
}
