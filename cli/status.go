package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/jobpattern"
	"github.com/perigee-sched/perigee/cli/layout"
	"github.com/perigee-sched/perigee/cli/paging"
	"github.com/perigee-sched/perigee/internal/english"
)

func statusCommand(a *app) *cobra.Command {
	var cluster bool
	var by string
	c := &cobra.Command{
		Use: "status [JOB...]", Aliases: []string{"describe"}, Short: "Show the status of the cluster or of one job",
		Long: `Shows the problems first, each with its cause, its consequence and the next step. Several
names, or patterns such as 'web/prod/*', show the problems of those jobs and a row for each.

On a terminal, the output fits the window, so that the problems stay in sight. If there is
too little room, problems are shortened to their causes, and lists are cut short: -o wide
shows all problems, and all tasks of a job. Output to a pipe or a file is not shortened,
except that the tasks of a backlog of more than 100 runs are counted. JSON has all.`,
		Args: cobra.ArbitraryArgs,
		Example: "  perigee status web/prod/checkout\n  perigee status 'web/prod/*'\n" +
			"  perigee status --cluster --by zone",
		ValidArgsFunction: completeJobs(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			cluster = cluster || by != ""
			switch {
			case cluster && len(args) > 0:
				return exit.Usagef("--cluster and --by are not for one job")
			case cluster:
				return showClusterStatus(cmd.Context(), a.output, c, by)
			case len(args) == 0:
				return showOverview(cmd.Context(), a.output, c)
			case jobpattern.SelectsSeveral(args):
				return showStatusOfSeveral(cmd.Context(), a.output, c, args)
			}
			if err := checkJob(args[0]); err != nil {
				return err
			}
			s, err := fetchJobStatus(cmd.Context(), c, args[0], a.wide || a.isJSON())
			if err != nil {
				return err
			}
			s.Sources, err = c.JobSources(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return a.showPart(s, s.extent(), func() { printStatus(a.output, s) })
		}),
	}
	c.Flags().BoolVar(&cluster, "cluster", false,
		"show agents, resources, teams, deploys in progress and pending tasks, and no list of jobs")
	c.Flags().StringVar(&by, "by", "", "like --cluster, with agents grouped by an attribute (default rack)")
	return c
}

// fetchJobStatus returns a job with the scheduler's selection of its tasks, or with all of them.
func fetchJobStatus(ctx context.Context, c *client.Client, job string, allTasks bool) (*jobStatus, error) {
	s := &jobStatus{Tasks: []api.Task{}, Failures: []api.Task{}}
	var err error
	s.Job, err = c.Job(ctx, job)
	if err != nil {
		return nil, err
	}
	if d := s.Job.LatestDeploy; d != nil && (!d.State.Over() || d.Rollout != nil) {
		s.Deploy, err = c.Deploy(ctx, job, d.Number)
		if err != nil {
			return nil, err
		}
	}
	summary := new(api.TaskSummary)
	if allTasks {
		summary.Tasks, err = tasksOfJob(ctx, c, job, true)
	} else {
		summary, err = c.TaskSummary(ctx, job)
	}
	if err != nil {
		return nil, err
	}
	s.tasksOmitted = summary.Omitted.Total()
	for _, t := range slices.Backward(summary.Tasks) {
		switch {
		case t.EndedAt == nil:
			s.Tasks = append(s.Tasks, t)
		case t.Failed() && len(s.Failures) < maxFailuresShown:
			s.Failures = append(s.Failures, t)
		}
	}
	sortTasks(s.Tasks)
	if s.Job.Kind != api.KindService {
		page, err := c.RunsAndPast(ctx, job, client.RunFilter{Limit: maxRunsShown}, s.Job.CreatedAt)
		if err != nil {
			return nil, err
		}
		s.Runs, s.historyErr = page.Items, page.HistoryErr
	}
	if s.Job.Kind == api.KindWorkflow {
		s.Held = heldTasks(ctx, c, s.Runs)
	}
	return s, nil
}

// jobStatus is the output of `status JOB`.
type jobStatus struct {
	Job      *api.Job   `json:"job"`
	Tasks    []api.Task `json:"tasks"`
	Failures []api.Task `json:"failures"`       // newest first
	Runs     []api.Run  `json:"runs,omitempty"` // newest first
	// Held are the started tasks of a workflow's runs that cannot proceed.
	Held []heldTask `json:"held,omitempty"`
	// Deploy is the deploy in progress, with its spec.
	Deploy *api.Deploy `json:"deploy,omitempty"`
	// Sources are the Git repositories that deploy the job.
	Sources []api.Repository `json:"sources,omitempty"`

	tasksOmitted int   // live tasks of runs that Tasks leaves out
	historyErr   error // why Runs may lack earlier ones
}

// extent returns what the status leaves out. Its text counts the omitted tasks itself, below their table.
func (s *jobStatus) extent() paging.Extent {
	return paging.Extent{Missing: paging.MissingHistory("runs", s.historyErr)}
}

const (
	maxFailuresShown = 3
	maxRunsShown     = 5
	// maxBacklogRows is how many tasks stand for a backlog of runs.
	maxBacklogRows = 5
)

// taskSortKey returns a key that sorts tasks by instance, then run, then age.
func taskSortKey(t *api.Task) string {
	n := 0
	if t.Instance != nil {
		n = *t.Instance
	}
	return fmt.Sprintf("%08d %s %s", n, t.Run, t.ID)
}

func printStatus(o *output, s *jobStatus) {
	layOut := func(maxRows int) layout.Page {
		return o.layOut(func(o *output) { s.print(o, maxRows, explainedErrors(s.Job)) })
	}
	_, maxRows := o.size()
	if o.showsAll() {
		maxRows = math.MaxInt
	}
	for !o.showsAll() && maxRows > 1 && !layOut(maxRows).Fits() {
		maxRows--
	}
	o.printLines(layOut(maxRows).Lines)
}

// explainedErrors returns the errors that the problems of a job stand for.
func explainedErrors(j *api.Job) *shownErrors {
	shown := new(shownErrors)
	for _, a := range j.Attention {
		shown.add(a.Message)
		shown.add(a.Headline())
	}
	return shown
}

// print prints at most maxRows rows of each list, and does not repeat the errors that were shown.
func (s *jobStatus) print(o *output, maxRows int, shown *shownErrors) {
	j := s.Job
	condition := j.Health
	summary := []string{string(j.Kind), o.health(condition)}
	if r := j.LastResult; r != nil && r.State == string(condition) {
		summary[1] += " " + o.ago(r.EndedAt) + " ago"
	} else if r != nil {
		summary = append(summary, fmt.Sprintf("last result: %s %s ago", o.state(r.State), o.ago(r.EndedAt)))
	}
	if j.Kind == api.KindService || s.tasksOmitted > 0 {
		summary = append(summary, summarizeTasks(*j))
	}
	o.printf("%s  %s\n", o.paint(bold, j.Job), strings.Join(summary, ", "))
	printMesosAway(o, j)
	printJobAttention(o, j)
	printJobSources(o, s.Sources)
	if j.SecretWait != "" {
		o.println(o.paint(yellow, j.SecretWait))
	}
	if g := j.DeployGroup; g != nil {
		o.printf("%s; see `perigee deploy-group show %s`\n", o.paint(yellow, "deploy group "+g.ID+" "+g.Effect), g.ID)
	}
	if j.Spec != nil && j.Spec.Image != "" {
		o.println("image " + formatValue(j.Spec.Image))
	}
	if j.Paused {
		o.printf("paused%s; %s; `%s` resumes it\n", prefixed(": ", j.PauseReason), pauseEffect(j), resumeHint(j))
	}
	printTimedChanges(o, j)
	printLatestDeploy(o, j, withoutShownErrors(j.LatestDeploy, shown), withoutShownErrors(s.Deploy, shown))
	if sch := j.Spec; sch != nil && sch.Schedule != nil {
		o.printf("schedule %s (%s)%s; %s\n", sch.Schedule.Cron, sch.Schedule.Zone,
			prefixed(": ", cron.Describe(sch.Schedule.Cron)), describeNextRun(o, j))
	}
	s.printLiveTasks(o, maxRows, shown)
	if len(j.Unconfirmed) > 0 {
		o.println()
		printUnconfirmed(o, j)
	}
	for _, p := range j.Pending {
		if shown.has(p.Summary) || shown.has(p.Headline()) {
			continue
		}
		if p.Diagnosis.Cause != "" {
			o.println()
			printDiagnosis(o, "", p.Diagnosis)
		} else {
			o.println("\n" + pendingLine(p))
		}
	}
	if len(s.Runs) > 0 {
		o.println()
		runs := slices.Clone(s.Runs[:min(len(s.Runs), maxRows)])
		for i, r := range runs {
			if r.State == "failed" && shown.once(r.Reason) == seeAbove {
				runs[i].Reason = ""
			}
		}
		printRuns(o, runs)
		printHeldTasks(o, s.Held[:min(len(s.Held), maxRows)])
	}
	if len(s.Failures) > 0 {
		o.println("\nlast failures:")
		for _, t := range s.Failures[:min(len(s.Failures), maxRows)] {
			name := nameWithinJob(&t)
			if t.Run == "" {
				name = "instance " + name
			}
			o.printf("  %s ago  %s  %s %s: %s\n",
				o.since(t.EndedAt), t.ID, name, o.state(t.State), shown.once(endReason(&t)))
		}
	}
}

// withoutShownErrors returns a deploy with its cause in place of its reason, and without errors that were shown.
func withoutShownErrors(d *api.Deploy, shown *shownErrors) *api.Deploy {
	if d == nil {
		return d
	}
	short := *d
	if d.Rollout != nil && shown.has(d.Rollout.Waits) {
		short.Rollout = new(*d.Rollout)
		short.Rollout.Waits = ""
	}
	if awaitsResume(d) {
		return &short
	}
	short.Reason = cmp.Or(d.Diagnosis.Cause, d.Reason)
	if shown.has(short.Reason) || shown.has(d.Reason) {
		short.Reason = ""
	}
	shown.add(d.Reason)
	return &short
}

// printLiveTasks lists at most maxRows tasks. If there are more, those with trouble come first, and queued runs last.
func (s *jobStatus) printLiveTasks(o *output, maxRows int, shown *shownErrors) {
	j, tasks := s.Job, s.Tasks
	if s.tasksOmitted > 0 {
		maxRows = min(maxRows, maxBacklogRows)
	}
	unconfirmed := unconfirmedNotes(j)
	header := []string{"RUN", "TASK", "STATE", "ADDRESS", "SINCE", layout.NoteColumn}
	if j.Kind == api.KindService {
		header = []string{"INSTANCE", "TASK", "STATE", "READY", "RESTARTS", "ADDRESS", "SINCE", layout.NoteColumn}
	}
	if len(tasks) > maxRows {
		rank := func(t api.Task) int {
			isServing := t.Ready || t.Run != "" && t.State == "running"
			switch {
			case t.Run != "" && t.State == "pending" && t.Attempt <= 1:
				return 2
			case isServing && unconfirmed[t.ID] == "" && processProblem(&t) == "":
				return 1
			}
			return 0
		}
		byRank := func(x, y api.Task) int { return rank(x) - rank(y) }
		tasks = slices.SortedStableFunc(slices.Values(tasks), byRank)[:maxRows]
	}
	omitted := len(s.Tasks) - len(tasks) + s.tasksOmitted
	printSection(o, tasks, header, func(t api.Task) []string {
		row := []string{nameWithinJob(&t), t.ID, o.state(t.Condition())}
		if j.Kind == api.KindService {
			ready := o.state(yesOrNo(t.Ready))
			if t.Ready && unconfirmed[t.ID] != "" {
				ready = "unknown"
			}
			row = append(row, ready, fmt.Sprint(t.Restarts))
		}
		return append(row, taskAddresses(&t), o.ago(stateSince(&t)),
			joinNonEmpty("; ", unconfirmed[t.ID], liveTaskNoteOnce(o, &t, shown)))
	})
	if omitted > 0 {
		o.printf("and %d more: `perigee task list %s`\n", omitted, j.Job)
	}
}

// nameWithinJob returns the name of a task's instance or run, without the job.
func nameWithinJob(t *api.Task) string { return strings.TrimPrefix(targetName(t), t.Job+"/") }

// liveTaskNoteOnce is liveTaskNote without the errors that were shown.
func liveTaskNoteOnce(o *output, t *api.Task, shown *shownErrors) string {
	note := liveTaskNote(o, t)
	quoted := []string{t.Message, t.Check, t.ReadyCheck}
	for _, p := range t.Processes {
		quoted = append(quoted, p.Message, p.Check)
	}
	for _, text := range quoted {
		if before, ok := strings.CutSuffix(note, text); ok && text != "" {
			return before + shown.once(text)
		}
	}
	return note
}

// taskAddresses returns the host and port for each of a task's ports, with their names if there are several.
func taskAddresses(t *api.Task) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(t.Ports)) {
		address := net.JoinHostPort(t.Host, fmt.Sprint(t.Ports[name]))
		if len(t.Ports) > 1 {
			address = name + "=" + address
		}
		all = append(all, address)
	}
	return cmp.Or(strings.Join(all, " "), t.Host)
}

// resumeHint returns the command that resumes a paused job. It needs a flag if the deploy is paused too.
func resumeHint(j *api.Job) string {
	command := "perigee resume " + j.Job
	if d := j.LatestDeploy; d != nil && d.Rollout != nil && d.Rollout.Paused {
		command += " --tasks"
	}
	return command
}

// stateSince returns when a task entered its current state.
func stateSince(t *api.Task) time.Time {
	for _, at := range []*time.Time{t.EndedAt, t.RunningAt} {
		if at != nil {
			return *at
		}
	}
	return t.CreatedAt
}

// liveTaskNote returns other important facts about a task, in a few words.
func liveTaskNote(o *output, t *api.Task) string {
	switch {
	case t.Stopping != "":
		return "stopping: " + t.Stopping + prefixed("; ", processProblem(t))
	case t.NotBefore != nil && t.NotBefore.After(o.now()):
		return "failed; restarts in " + shortDuration(t.NotBefore.Sub(o.now())+time.Second)
	case t.State == "starting" && strings.HasPrefix(t.Message, api.CredentialWaitPrefix):
		return t.Message
	case t.CheckFailure() != "":
		return t.CheckFailure()
	case t.Healthy != nil && !*t.Healthy:
		return "unhealthy: " + t.Message
	case t.Check != "" && t.EndedAt == nil && portProblem(t) == "":
		return "its health check fails: " + t.Check
	case processProblem(t) != "":
		return processProblem(t)
	case t.Run != "" && t.Attempt > 1:
		return attemptPhrase(t)
	}
	return ""
}

// attemptPhrase says how many tasks came before t. Every deploy adds an attempt to an instance, so only its restarts
// are counted.
func attemptPhrase(t *api.Task) string {
	if t.Run != "" {
		return fmt.Sprintf("attempt %d", t.Attempt)
	}
	return english.Count(t.Restarts, "restart")
}

// endReason returns the reason why a task ended.
func endReason(t *api.Task) string {
	text := t.Message
	if text == "" {
		text = strings.ToLower(strings.ReplaceAll(t.Reason, "_", " "))
	}
	if text == "" {
		text = "no reason was given"
	}
	return text
}
