package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/layout"
	"github.com/perigee-sched/perigee/internal/english"
)

// clusterStatus is the output of `status` without a job.
type clusterStatus struct {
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
	// Unreachable are the schedulers that do not respond.
	Unreachable []api.Scheduler `json:"unreachable_schedulers,omitempty"`
	// SlowMaster is that of the leader.
	SlowMaster string `json:"slow_master,omitempty"`

	areAgentsUnknown bool
}

func showOverview(ctx context.Context, o *output, c *client.Client) error {
	status := clusterStatus{API: c.Base()}
	var err error
	status.Jobs, err = listJobs(ctx, c, client.JobFilter{})
	if err != nil {
		return err
	}
	var p *api.Problem
	status.Agents, err = c.Agents(ctx)
	if errors.As(err, &p) && p.Status == http.StatusServiceUnavailable {
		status.areAgentsUnknown = true // there is no leader to query
	} else if err != nil {
		return err
	}
	if err := c.Ready(ctx); err != nil {
		status.NotReady = err.Error()
	}
	status.Held, err = c.HeldWork(ctx)
	if err != nil {
		return err
	}
	status.Quarantines, err = c.Quarantines(ctx)
	if err != nil {
		return err
	}
	summary, err := c.Summary(ctx, "")
	if err != nil {
		return err
	}
	status.Attention, status.AttentionOmitted = summary.Attention, summary.AttentionOmitted
	status.Impacts, status.ImpactCounts = summary.Impacts, summary.ImpactCounts
	if s, err := c.Scheduler(ctx); err == nil { // otherwise the caller may not see schedulers
		status.Firehose = s.Firehose
	}
	status.readSchedulers(ctx, c)
	status.HistoryProblem = fetchHistoryProblem(ctx, c)
	return o.show(status, func() { printOverview(o, &status, summary) })
}

// readSchedulers adds the problems of schedulers, if the caller may see them.
func (s *clusterStatus) readSchedulers(ctx context.Context, c *client.Client) {
	all, _ := c.Schedulers(ctx) // the rest of the status is useful without them
	for _, scheduler := range all {
		if scheduler.Unreachable != "" {
			s.Unreachable = append(s.Unreachable, scheduler)
		} else if scheduler.Role == api.RoleLeader {
			s.SlowMaster = scheduler.SlowMaster
		}
	}
}

func printOverview(o *output, status *clusterStatus, summary *api.Summary) {
	jobs := withoutTaskJobs(status.Jobs)
	problems := newProblemList(summary)
	layOut := func(printJobs func(*output)) layout.Page {
		return o.layOut(func(o *output) {
			printClusterCondition(o, status, problems)
			problems.print(o)
			o.println()
			printJobs(o)
		})
	}
	printCounts := func(o *output) {
		printWaitingJobs(o, jobs, problems)
		printJobCounts(o, jobs)
	}
	problems.fit(o, func() layout.Page { return layOut(printCounts) })
	if _, height := o.size(); len(jobs) > 0 && (len(jobs) < height || !o.terminal) {
		if p := layOut(func(o *output) { printJobsBelowProblems(o, jobs, problems) }); p.Fits() {
			o.printLines(p.Lines)
			return
		}
	}
	o.printLines(layOut(printCounts).Lines)
}

// maxWaitingJobsShown is how many deploys that wait for a person, and how many jobs that wait for an agent, stand
// above the counts of jobs.
const maxWaitingJobsShown = 3

// printWaitingJobs prints the waits that a list of jobs would show, unless they are among the problems.
func printWaitingJobs(o *output, jobs []api.Job, problems *problemList) {
	var deploys, pending []string
	for _, j := range jobs {
		isAmongProblems := len(j.Attention) > 0 && problems.has(j.Job)
		if j.Paused || isAmongProblems {
			continue
		}
		if note := deployWaitNote(j.LatestDeploy); note != "" {
			deploys = append(deploys, j.Job+"  "+note)
		} else if len(j.Pending) > 0 {
			tasks := english.Count(j.Tasks.Pending, "task")
			pending = append(pending, j.Job+"  "+tasks+" pending: "+j.Pending[0].Headline())
		}
	}
	printFirst := func(lines []string, command string) {
		o.printLines(lines[:min(len(lines), maxWaitingJobsShown)])
		if more := len(lines) - maxWaitingJobsShown; more > 0 {
			o.printf("and %d more: `%s`\n", more, command)
		}
	}
	printFirst(deploys, "perigee job list")
	printFirst(pending, "perigee queue")
}

// printJobCounts stands for a list of jobs that would scroll the problems away.
func printJobCounts(o *output, jobs []api.Job) {
	if len(jobs) == 0 {
		o.println(noJobs)
		return
	}
	counts := map[api.JobHealth]int{}
	for _, j := range jobs {
		counts[j.Health]++
	}
	o.println(jobsByHealth(o, counts) + ". `perigee job list` lists them.")
}

// printJobsBelowProblems lists jobs without repeating their problems.
func printJobsBelowProblems(o *output, jobs []api.Job, problems *problemList) {
	t := jobTable(o, jobs)
	for i, j := range jobs {
		if row := t.Rows[i+1]; !j.Paused && problems.has(j.Job) {
			row[len(row)-1] = "-"
		}
	}
	if !o.wide {
		t.DropToFit("DEPLOY", "BUILD", "KIND")
	}
	t.print()
}

// printClusterCondition prints the first lines of the overview.
func printClusterCondition(o *output, status *clusterStatus, problems *problemList) {
	printImpactCounts(o, problems.counts)
	o.printf("%s  %s\n", status.API, status.headline(o))
	printBarredAgents(o, status.Agents, problems)
	for _, s := range status.Unreachable {
		o.println(o.paint(yellow, fmt.Sprintf("scheduler %s is unreachable: %s", s.Address, s.Unreachable)))
	}
	if status.SlowMaster != "" {
		o.println(o.paint(yellow, "Mesos is slow, so tasks start and stop late: "+status.SlowMaster))
	}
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
}

// headline returns the condition of the scheduler and of the agents. A ready scheduler does not make a ready cluster.
func (s *clusterStatus) headline(o *output) string {
	tasks, present, barred := 0, 0, 0
	for _, g := range s.Agents {
		tasks += g.Tasks
		if g.Gone {
			continue
		}
		present++
		if g.Barred != "" {
			barred++
		}
	}
	ready := o.paint(green, "ready")
	agents := english.Count(present, "agent")
	if barred > 0 {
		ready = "scheduler ready"
		agents = o.paint(yellow, fmt.Sprintf("%d of %s in service", present-barred, agents))
	}
	if s.NotReady != "" {
		ready = o.paint(red, s.NotReady)
	}
	if s.areAgentsUnknown {
		return ready + ", agents unknown"
	}
	return fmt.Sprintf("%s, %s, %s on agents", ready, agents, english.Count(tasks, "task"))
}

// printBarredAgents names the agents that get no new tasks although nobody has held them, each reason once.
func printBarredAgents(o *output, agents []api.Agent, problems *problemList) {
	hosts := map[string][]string{} // by reason
	for _, g := range agents {
		if g.Barred != "" && g.Hold == nil && !problems.hasAgent(g.Host) {
			hosts[g.Barred] = append(hosts[g.Barred], g.Host)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(hosts)) {
		names := english.List(hosts[reason], maxSubjectsNamed)
		o.println(o.paint(yellow, fmt.Sprintf("no new tasks on %s: %s", names, reason)))
	}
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
