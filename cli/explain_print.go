package cli

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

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
