package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/paging"
	"github.com/perigee-sched/perigee/internal/english"
)

func explainCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "explain JOB", Short: "Show why a job does not run as it should", Args: cobra.ExactArgs(1),
		Long: `Shows why a job's tasks are pending, with the number of agents that each filter rejected;
why instances are not ready; and when failing tasks restart, with their last error. For a workflow, it
shows what its unfinished runs wait for.`,
		ValidArgsFunction: completeJobs(a),
		RunE: a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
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
			a.Reason == api.AttentionExecutorUnsupported {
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

func printExplanation(o *output, e *explanation) {
	j := e.Job
	printLine := func(format string, args ...any) { o.printf(format+"\n", args...) }
	summary := ""
	if j.Kind == api.KindService {
		summary = ", " + summarizeTasks(*j)
	}
	printLine("%s %s%s.", o.paint(bold, j.Job), jobConditionPhrase(o, j), summary)
	printMesosAway(o, j)
	printJobSources(o, e.Sources)
	for _, c := range slices.Sorted(maps.Keys(e.Containerizers)) {
		printLine("%s the %s containerizer.", english.Plural(e.Containerizers[c], "task uses", "tasks use"), c)
	}
	if j.Quarantine != nil {
		printQuarantines(o, *j.Quarantine)
		return // the rest of the state is frozen since the quarantine began
	}
	if j.Paused {
		printLine("It is paused%s; %s. `%s` resumes it.", prefixed(": ", j.PauseReason), pauseEffect(j), resumeHint(j))
	}
	if d := j.LatestDeploy; d != nil && awaitsResume(d) {
		printLine("Deploy %d is %s.", d.Number, d.Reason)
	} else if d != nil && d.State != "succeeded" {
		printLine("Deploy %d %s%s.", d.Number, o.deployState(d), prefixed(": ", strings.TrimSuffix(d.Reason, ".")))
		o.printLines(e.deployLog)
	}
	e.printLatestChange(o)
	if d := j.LatestDeploy; d != nil && d.Rollout != nil {
		deploy, rollout := *d, *d.Rollout
		if len(e.Pending) > 0 && !isOldSetIncomplete(&rollout) {
			rollout.Waits = "" // shown in full below
		}
		deploy.Rollout = &rollout
		v := &rolloutView{output: o, deploy: &deploy}
		if rollout.Phase != api.PhaseMoving && rollout.Phase != api.PhaseReturning {
			printLine("  %s: %s", stepName(&rollout), v.stepProgress())
		}
		for _, line := range v.footer(o.width()) {
			printLine("  %s", line)
		}
	}
	printAutoscaling(o, j, e.Autoscale)
	printUnconfirmed(o, j)
	for _, problem := range jobProblems(j) {
		o.println(problem)
	}
	for _, p := range e.Pending {
		printPending(o, p)
	}
	// A task that keeps failing may wait for an agent in between.
	retrying := slices.DeleteFunc(slices.Clone(e.unplaced), func(t api.Task) bool {
		last := e.LastEnd[targetName(&t)]
		return last.State != "failed" || last.Deploy != t.Deploy
	})
	explainTasks(o, e, retrying, e.Omitted.Retrying, "are pending after a failure", func(*api.Task) string {
		return "is pending after a failure"
	})
	if j.Unannounced != "" {
		printLine("Its instances are not announced in ZooKeeper as they should be: %s.", j.Unannounced)
	}
	unexplained := 0
	if len(e.Pending) == 0 && !j.Paused {
		unexplained = max(j.Tasks.Pending-len(e.Waiting)-e.Omitted.Delayed, 0)
	}
	if unexplained > 0 {
		printLine("%s pending; the reason is not known yet.", english.Plural(unexplained, "task is", "tasks are"))
	}
	explainTasks(o, e, e.Waiting, e.Omitted.Delayed, "are waiting to restart", func(t *api.Task) string {
		delay := shortDuration(t.NotBefore.Sub(o.now()) + time.Second)
		switch n := e.failedStarts[targetName(t)]; {
		case t.Throttled:
			return fmt.Sprintf("is replaced in %s, since many tasks were lost at once: "+
				"`perigee hold remove replacements` ends that wait", delay)
		case n > 0:
			return fmt.Sprintf("could not start%s: retrying in %s", timesInARow(n), delay)
		case e.LastEnd[targetName(t)].State == "lost":
			return fmt.Sprintf("was lost: it restarts in %s", delay)
		case t.Run != "":
			return fmt.Sprintf("failed: retrying in %s, as attempt %d", delay, t.Attempt)
		}
		return fmt.Sprintf("is in crash loop backoff: it restarts in %s", delay)
	})
	printBackoffHint(o, e)
	explainTasks(o, e, e.NotReady, e.Omitted.Changing, "are not ready", func(t *api.Task) string {
		return "is not ready: " + notReadyReason(o, j, t)
	})
	const troubledPhrase = "are running with a failing check, sidecar or port"
	explainTasks(o, e, e.Troubled, e.Omitted.Troubled, troubledPhrase, func(t *api.Task) string {
		return "is running, but " + processProblem(t)
	})
	if r := e.LastRun; r != nil {
		printLine("The last run, %s, %s%s.",
			r.ID, runStatePhrase(r.State), prefixed(": ", strings.TrimSuffix(r.Reason, ".")))
		if t, ok := e.LastEnd[j.Job+"/"+r.ID]; ok && !strings.Contains(r.Reason, endReason(&t)) {
			printLine("  task %s: %s", t.ID, endReason(&t))
		}
		if r.State == "failed" && r.Task != "" {
			printLine("  `perigee logs %s/%s` shows its output", j.Job, r.ID)
		}
	}
	printWorkflowExplanation(o, e)
	deploying := j.LatestDeploy != nil && !j.LatestDeploy.State.Over()
	if !e.hasProblems() && !deploying && e.LastRun == nil && len(e.Runs) == 0 {
		printLine("No task is waiting or failing.")
		printOldFailures(o, e)
	}
	if e.sharedHost != "" {
		o.println(e.sharedHost)
	}
}

// printLatestChange says what was changed last in a job that has problems, since that is their likeliest cause. A new
// version of a secret is such a change.
func (e *explanation) printLatestChange(o *output) {
	d := e.Job.LatestDeploy
	if d != nil && d.Message != "" && (d.State != api.DeploySucceeded || e.hasProblems()) {
		o.printf("The latest change is deploy %d, %s ago, %s\n", d.Number, o.ago(d.CreatedAt), authorAndMessage(d))
	}
	if e.Job.SecretWait != "" {
		o.println(o.paint(yellow, e.Job.SecretWait))
	}
}

// printBackoffHint says how to restart a crash-looping instance at once.
func printBackoffHint(o *output, e *explanation) {
	i := slices.IndexFunc(e.Waiting, func(t api.Task) bool {
		last := e.LastEnd[targetName(&t)]
		return t.Instance != nil && last.Failed()
	})
	if isDeploying := e.Job.LatestDeploy != nil && !e.Job.LatestDeploy.State.Over(); i >= 0 && !isDeploying {
		command := "restart " + targetName(&e.Waiting[i])
		if e.serving[targetName(&e.Waiting[i])] { // restart would act on the task that is being replaced
			command = "bounce " + e.Job.Job
		}
		o.printf("Once the cause is fixed, `perigee %s` skips the backoff.\n", command)
	}
}

// maxTasksExplained is how many tasks to explain one by one. A burst may have hundreds of runs in the same
// situation.
const maxTasksExplained = 10

// explainTasks prints a line for each of up to maxTasksExplained tasks, those with earlier failures first. It
// summarizes the remaining ones, and those that the scheduler has omitted, by their number and restPhrase.
func explainTasks(
	o *output, e *explanation, tasks []api.Task, omitted int, restPhrase string, describe func(*api.Task) string,
) {
	tasks = e.replacementsFirst(tasks)
	shown := min(len(tasks), maxTasksExplained)
	for i := range tasks[:shown] {
		subject := targetName(&tasks[i])
		if e.serving[subject] && !tasks[i].Ready {
			subject = fmt.Sprintf("Beside the task that serves, deploy %d's task of %s", tasks[i].Deploy, subject)
		}
		o.printf("%s %s.\n", subject, describe(&tasks[i]))
		printLastEnd(o, e, &tasks[i])
	}
	if more := len(tasks) - shown + omitted; more > 0 {
		o.printf("%d more %s: `perigee task list %s` lists them.\n", more, restPhrase, e.Job.Job)
	}
}

// replacementsFirst returns tasks sorted so that replacements of failed or lost tasks come first.
func (e *explanation) replacementsFirst(tasks []api.Task) []api.Task {
	rank := func(t api.Task) int {
		if _, ok := e.LastEnd[targetName(&t)]; ok {
			return 0
		}
		return 1
	}
	return slices.SortedStableFunc(slices.Values(tasks), func(x, y api.Task) int { return rank(x) - rank(y) })
}

// printOldFailures prints earlier failures of instances that are running now.
func printOldFailures(o *output, e *explanation) {
	var old []api.Task
	for _, t := range e.LastFailure {
		old = append(old, t)
	}
	slices.SortFunc(old, func(x, y api.Task) int { return y.EndedAt.Compare(*x.EndedAt) })
	for i := range old[:min(len(old), maxFailuresShown)] {
		o.printf("The last failure of %s was %s ago: %s\n",
			targetName(&old[i]), o.since(old[i].EndedAt), endReason(&old[i]))
		o.println(logsCommandHint(&old[i]))
	}
}

// pendingLine says how many tasks are pending for a reason, and summarizes it.
func pendingLine(p api.PendingReason) string {
	return fmt.Sprintf("%s of deploy %d %s pending: %s",
		english.Count(p.Tasks, "task"), p.Deploy, english.Agree(p.Tasks, "is", "are"), p.Summary)
}

func printPending(o *output, p api.PendingReason) {
	o.println(pendingLine(p))
	for _, h := range p.Holders {
		o.printf("  %s has %s on %s\n", cmp.Or(h.Job, "another job"), h.Holds, h.Host)
	}
	if len(p.Refused) == 0 {
		return
	}
	t := o.table("  FILTER", "REJECTED", "REASON")
	for _, r := range p.Refused {
		t.Add("  "+r.Filter, fmt.Sprintf("%d of %d agents", r.Agents, p.Agents), r.Detail)
	}
	t.print()
	if p.Nearest != "" {
		o.println("  closest match:", p.Nearest)
	}
}

func printLastEnd(o *output, e *explanation, t *api.Task) {
	if f, ok := e.predecessorOf(t); ok && (t.Run == "" || e.failedStarts[targetName(t)] == 0) {
		o.printf("  %s ago task %s %s: %s\n", o.since(f.EndedAt), f.ID, f.State, endReason(&f))
		mayHaveOutput := f.RunningAt != nil || len(e.tails[f.ID]) > 0 // not after a failed download
		if f.State == "failed" && mayHaveOutput {
			o.printLines(e.tails[f.ID])
			o.println(logsCommandHint(&f))
		}
	} else if t.State == "pending" && t.Message != "" && !t.Throttled {
		// It replaces a run's task that failed to start; Message has the reason.
		o.println("  " + t.Message)
	}
}

// notReadyReason explains why a task on an agent is not ready yet.
func notReadyReason(o *output, j *api.Job, t *api.Task) string {
	switch {
	case j.MesosAwaySince != nil:
		return fmt.Sprintf("it was %s on %s when the scheduler lost the Mesos master", t.State, t.Host)
	case t.Stopping != "":
		return "it is being stopped: " + t.Stopping + prefixed("; ", processProblem(t))
	case t.State == "unreachable":
		return fmt.Sprintf("its agent %s is unreachable%s", t.Host, prefixed(": ", t.Message))
	case t.State == "launching", t.State == "staging":
		message := fmt.Sprintf("it was launched on %s, and its executor has not responded yet", t.Host)
		if j.Spec != nil && j.Spec.Image != "" {
			message += "; first, the agent pulls the image if it does not have it"
		}
		return message
	case t.State == "killing" && len(t.Processes) > 0:
		return "its main process has ended" + prefixed(": ", t.Message) + prefixed("; ", processProblem(t))
	case t.State != "running" && processProblem(t) != "":
		return fmt.Sprintf("it is %s on %s: %s", t.State, t.Host, processProblem(t))
	case t.State != "running":
		return fmt.Sprintf("it is %s on %s%s", t.State, t.Host, prefixed(": ", t.Message))
	case t.ReadyWait != "":
		return t.ReadyWait
	case t.CheckFailure() != "":
		return t.CheckFailure()
	case t.Healthy != nil && !*t.Healthy:
		return "its health check fails: " + endReason(t)
	case j.Spec != nil && j.Spec.Health != nil && t.Healthy == nil:
		return "no health check has succeeded yet" + prefixed("; the last one: ", cmp.Or(t.Check, t.Message))
	}
	if j.Unannounced != "" {
		return "it has to be announced in ZooKeeper first"
	}
	if j.Spec != nil && j.Spec.Balancer != nil && t.RunningAt != nil &&
		o.now().Sub(*t.RunningAt) >= j.Spec.WithDefaultsOf(j.Defaults).Ready.After.Std() {
		return fmt.Sprintf(
			"its load balancer has not confirmed it yet; `perigee event list --job %s` shows its response",
			j.Job)
	}
	if j.Spec != nil && j.Spec.Ready.HasCheck() {
		return "its readiness check has not been passing for long enough yet"
	}
	return fmt.Sprintf("it has been running for %s, and has not reached ready.after yet", o.since(t.RunningAt))
}
