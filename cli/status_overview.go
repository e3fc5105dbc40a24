package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/layout"
	"github.com/perigee-sched/perigee/internal/english"
)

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

	areAgentsUnknown bool
}

func showOverview(ctx context.Context, o *output, c *client.Client) error {
	status := overview{API: c.Base()}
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
	status.HistoryProblem = fetchHistoryProblem(ctx, c)
	return o.show(status, func() { printOverview(o, &status, summary) })
}

func printOverview(o *output, status *overview, summary *api.Summary) {
	jobs := withoutTaskJobs(status.Jobs)
	problems := newProblemList(summary)
	layOut := func(printJobs func(*output)) layout.Page {
		return o.layOut(func(o *output) {
			printClusterCondition(o, status)
			problems.print(o)
			o.println()
			printJobs(o)
		})
	}
	printCounts := func(o *output) { printJobCounts(o, jobs) }
	problems.fit(o, func() layout.Page { return layOut(printCounts) })
	if _, height := o.size(); len(jobs) > 0 && (len(jobs) < height || !o.terminal) {
		if p := layOut(func(o *output) { printJobsBelowProblems(o, jobs, problems) }); p.Fits() {
			o.printLines(p.Lines)
			return
		}
	}
	o.printLines(layOut(printCounts).Lines)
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
func printClusterCondition(o *output, status *overview) {
	printImpactCounts(o, status.ImpactCounts)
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
	agents := fmt.Sprintf("%s, %s on agents", english.Count(present, "agent"), english.Count(tasks, "task"))
	if status.areAgentsUnknown {
		agents = "agents unknown"
	}
	o.printf("%s  %s, %s\n", status.API, ready, agents)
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
