package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/internal/english"
)

func statusCommand(a *app) *cobra.Command {
	var cluster bool
	var by string
	c := &cobra.Command{
		Use: "status [JOB]", Aliases: []string{"describe"}, Short: "Show the status of the cluster or of one job",
		Args:              cobra.MaximumNArgs(1),
		Example:           "  perigee status web/prod/checkout\n  perigee status --cluster --by zone",
		ValidArgsFunction: completeJobs(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			cluster = cluster || by != ""
			switch {
			case cluster && len(args) > 0:
				return usageErrorf("--cluster and --by are not for one job")
			case cluster:
				return showClusterStatus(cmd.Context(), a.output, c, by)
			case len(args) == 0:
				return showOverview(cmd.Context(), a.output, c)
			}
			if err := checkJob(args[0]); err != nil {
				return err
			}
			s, err := fetchJobStatus(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			s.Sources, err = jobSources(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			return a.show(s, func() { printStatus(a.output, s) })
		}),
	}
	c.Flags().BoolVar(&cluster, "cluster", false,
		"show agents, resources, teams, deploys in progress and pending tasks, and no list of jobs")
	c.Flags().StringVar(&by, "by", "", "like --cluster, with agents grouped by an attribute (default rack)")
	return c
}

func showOverview(ctx context.Context, o *output, c *client.Client) error {
	status := overview{API: c.Base()}
	var err error
	status.Jobs, err = listJobs(ctx, c, client.JobFilter{Limit: 1000})
	if err != nil {
		return err
	}
	agents := ""
	var p *api.Problem
	status.Agents, err = c.Agents(ctx)
	if errors.As(err, &p) && p.Status == http.StatusServiceUnavailable {
		agents = "agents unknown" // there is no leader to query
	} else if err != nil {
		return err
	}
	if err := c.Ready(ctx); err != nil {
		status.NotReady = err.Error()
	}
	status.Held, err = c.HeldWork(ctx)
	if isNotFound(err) {
		status.Held = nil // an older scheduler
	} else if err != nil {
		return err
	}
	status.Quarantines, err = c.Quarantines(ctx)
	if err != nil && !isNotFound(err) { // older schedulers have none
		return err
	}
	summary, err := c.Summary(ctx, "")
	if isNotFound(err) {
		summary = new(api.Summary)
	} else if err != nil {
		return err
	}
	status.Attention, status.AttentionOmitted = summary.Attention, summary.AttentionOmitted
	status.Impacts, status.ImpactCounts = summary.Impacts, summary.ImpactCounts
	if s, err := c.Scheduler(ctx); err == nil { // otherwise the caller may not see schedulers
		status.Firehose = s.Firehose
	}
	status.HistoryProblem = fetchHistoryProblem(ctx, c)
	return o.show(status, func() {
		printImpactCounts(o, summary.ImpactCounts)
		ready := o.paint(green, "ready")
		if status.NotReady != "" {
			ready = o.paint(red, status.NotReady)
		}
		tasks, present := 0, 0
		for _, g := range status.Agents {
			tasks += g.Tasks
			if !g.Gone {
				present++
			}
		}
		o.printf("%s  %s, %s\n",
			status.API, ready,
			cmp.Or(agents,
				fmt.Sprintf("%s, %s on agents", english.Count(present, "agent"), english.Count(tasks, "task"))))
		for _, h := range status.Held {
			o.println(o.paint(yellow, fmt.Sprintf("no %s, held by %s: %s", h.Work.Named(), h.By, h.Reason)))
		}
		printQuarantines(o, status.Quarantines...)
		if problem := firehoseProblem(o, status.Firehose); problem != "" {
			o.println(o.paint(yellow, problem))
		}
		if status.HistoryProblem != "" {
			o.println(o.paint(yellow, "the history is unavailable: "+status.HistoryProblem))
		}
		printImpacts(o, summary)
		o.println()
		printJobs(o, withoutTaskJobs(status.Jobs))
	})
}

// historyStatusTimeout keeps a database that hangs from holding up the overview.
const historyStatusTimeout = 2 * time.Second

func fetchHistoryProblem(ctx context.Context, c *client.Client) string {
	ctx, cancel := context.WithTimeout(ctx, historyStatusTimeout)
	defer cancel()
	switch state, err := c.History(ctx); {
	case err == nil:
		return state.Problem
	case ctx.Err() != nil:
		return "it did not respond in " + historyStatusTimeout.String()
	}
	return "" // there is none, or the caller may not see it
}

func fetchJobStatus(ctx context.Context, c *client.Client, job string) (*jobStatus, error) {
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
	tasks, err := tasksOfJob(ctx, c, job, true)
	if err != nil {
		return nil, err
	}
	for _, t := range slices.Backward(tasks) {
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
		s.Runs = page.Items
	}
	return s, nil
}

// overview is the output of `status` without a job.
type overview struct {
	API string `json:"api"`
	// NotReady is why the scheduler is not ready, or "".
	NotReady string      `json:"not_ready,omitempty"`
	Agents   []api.Agent `json:"agents"`
	Jobs     []api.Job   `json:"jobs"`
	// These four are those of api.Summary.
	Impacts          []api.Impact      `json:"impacts,omitempty"`
	ImpactCounts     []api.ImpactCount `json:"impact_counts,omitempty"`
	Attention        []api.Attention   `json:"attention,omitempty"`
	AttentionOmitted int               `json:"attention_omitted,omitempty"`
	// Held has the work that is held in the whole cluster.
	Held []api.HeldWork `json:"held,omitempty"`
	// Quarantines lists the quarantined jobs, deploy groups and repositories.
	Quarantines []api.Quarantine `json:"quarantines,omitempty"`
	// Firehose is the delivery status of the event firehose.
	Firehose *api.Firehose `json:"firehose,omitempty"`
	// HistoryProblem is why the history cannot be read or written, or "".
	HistoryProblem string `json:"history_problem,omitempty"`
}

// jobStatus is the output of `status JOB`.
type jobStatus struct {
	Job      *api.Job   `json:"job"`
	Tasks    []api.Task `json:"tasks"`
	Failures []api.Task `json:"failures"`       // newest first
	Runs     []api.Run  `json:"runs,omitempty"` // newest first
	// Deploy is the deploy in progress, with its spec.
	Deploy *api.Deploy `json:"deploy,omitempty"`
	// Sources are the Git repositories that deploy the job.
	Sources []api.Repository `json:"sources,omitempty"`
}

const (
	maxFailuresShown = 3
	maxRunsShown     = 5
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
	s.abbreviateRepeatedError()
	j := s.Job
	summary := []string{string(j.Kind), o.state(j.Status())}
	if r := j.LastResult; r != nil && r.State == j.Status() {
		summary[1] += " " + o.ago(r.EndedAt) + " ago"
	} else if r != nil {
		summary = append(summary, fmt.Sprintf("last result: %s %s ago", o.state(r.State), o.ago(r.EndedAt)))
	}
	if j.Kind == api.KindService {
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
	printLatestDeploy(o, j, s.Deploy)
	if sch := j.Spec; sch != nil && sch.Schedule != nil {
		o.printf("schedule %s (%s)%s; %s\n", sch.Schedule.Cron, sch.Schedule.Zone,
			prefixed(": ", cron.Describe(sch.Schedule.Cron)), describeNextRun(o, j))
	}
	printLiveTasks(o, j, s.Tasks)
	if len(j.Unconfirmed) > 0 {
		o.println()
		printUnconfirmed(o, j)
	}
	for _, p := range j.Pending {
		o.println("\n" + pendingLine(p))
	}
	if len(s.Runs) > 0 {
		o.println()
		printRuns(o, s.Runs, "")
	}
	if len(s.Failures) > 0 {
		o.println("\nlast failures:")
		for _, t := range s.Failures {
			o.printf("  %s ago  %s  %s %s: %s\n",
				o.since(t.EndedAt), t.ID, targetName(&t), o.state(t.State), endReason(&t))
		}
	}
}

// minAbbreviatedError is the length from which `status` prints an error only once.
const minAbbreviatedError = 40

// abbreviateRepeatedError keeps the first mention of the newest failure's message, in the order of printStatus.
// Problems, the deploy and each failed task all quote it.
func (s *jobStatus) abbreviateRepeatedError() {
	if len(s.Failures) == 0 || len(s.Failures[0].Message) < minAbbreviatedError {
		return
	}
	var texts []*string
	for i := range s.Job.Attention {
		texts = append(texts, &s.Job.Attention[i].Message)
	}
	if d := s.Job.LatestDeploy; d != nil {
		texts = append(texts, &d.Reason)
	}
	for i := range s.Failures {
		texts = append(texts, &s.Failures[i].Message)
	}
	message, isShown := s.Failures[0].Message, false
	for _, text := range texts {
		if isShown {
			*text = strings.ReplaceAll(*text, message, "the error above")
		}
		isShown = isShown || strings.Contains(*text, message)
	}
}

func printLiveTasks(o *output, j *api.Job, tasks []api.Task) {
	unconfirmed := unconfirmedNotes(j)
	header := []string{"NAME", "TASK", "STATE", "ADDRESS", "SINCE", "NOTE"}
	if j.Kind == api.KindService {
		header = slices.Insert(header, 3, "READY", "RESTARTS")
	}
	printSection(o, tasks, header, func(t api.Task) []string {
		row := []string{targetName(&t), t.ID, o.state(t.Status())}
		if j.Kind == api.KindService {
			ready := o.state(yesOrNo(t.Ready))
			if t.Ready && unconfirmed[t.ID] != "" {
				ready = "unknown"
			}
			row = append(row, ready, fmt.Sprint(t.Restarts))
		}
		return append(row, taskAddresses(&t), o.ago(stateSince(&t)),
			joinNonEmpty("; ", unconfirmed[t.ID], liveTaskNote(o, &t)))
	})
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
