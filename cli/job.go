package cli

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/layout"
	"github.com/perigee-sched/perigee/cli/paging"
	"github.com/perigee-sched/perigee/internal/buildname"
	"github.com/perigee-sched/perigee/internal/english"
)

func jobNoun(a *app) *cobra.Command {
	show := verb{use: "show JOB", short: "Show a job with its tasks, deploy and latest runs", args: cobra.ExactArgs(1)}
	c := noun("job", "List, show and remove jobs",
		jobListCommand(a), show.of(statusCommand(a)), jobRemoveCommand(a))
	c.Long = "A job is named team/stage/name. `perigee deploy FILE` creates or changes it."
	return c
}

func jobListCommand(a *app) *cobra.Command {
	var f client.JobFilter
	var kind string
	c := &cobra.Command{
		Use: "list [JOB...]", Short: "List jobs",
		Example: "  perigee job list --team web --state waiting\n" +
			"  perigee job list 'web/prod/check*' --label tier=front",
		ValidArgsFunction: completeJobs(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) (err error) {
			f.Kind = api.Kind(kind)
			var jobs []api.Job
			if len(args) > 0 {
				jobs, err = namedJobs(cmd.Context(), c, args, f)
			} else {
				jobs, err = listJobs(cmd.Context(), c, f)
			}
			if err != nil {
				return err
			}
			return a.show(jobs, func() {
				if len(args) == 0 && f.Workflow == "" {
					jobs = withoutTaskJobs(jobs)
				}
				a.printWrapped(func(o *output) { printJobs(o, jobs) })
			})
		}),
	}
	c.Flags().StringVar(&f.Team, "team", "", "only this team")
	c.Flags().StringVar(&f.Stage, "stage", "", "only this stage")
	c.Flags().StringVar(&f.Name, "name", "", "only names that match a pattern, such as check*")
	c.Flags().StringVar(&kind, "kind", "", "only service, cron or batch jobs, or workflows: workflow")
	c.Flags().StringVar(&f.Workflow, "workflow", "",
		"the jobs for the tasks of this workflow, which are not listed otherwise")
	c.Flags().StringVar(&f.Status, "state", "", "only jobs in this state: "+strings.Join(api.JobStatuses(), ", ")+
		"; or with this health: "+strings.Join(problemHealths(), ", "))
	c.Flags().BoolVar(&f.Attention, "attention", false,
		"only jobs that need attention, such as after a failed run or deploy")
	c.Flags().StringArrayVarP(&f.Labels, "label", "l", nil,
		"only jobs with a label, NAME or NAME=VALUE; may be repeated")
	return c
}

// withoutTaskJobs removes the task jobs of workflows, since users care about the workflow itself.
func withoutTaskJobs(jobs []api.Job) []api.Job {
	return slices.DeleteFunc(slices.Clone(jobs), func(j api.Job) bool { return j.Workflow != "" })
}

// namedJobs returns the jobs that some names and patterns select, and that match a filter.
func namedJobs(ctx context.Context, c *client.Client, args []string, f client.JobFilter) ([]api.Job, error) {
	jobs, err := jobsOf(ctx, c, args)
	if err != nil {
		return nil, err
	}
	if reflect.ValueOf(f).IsZero() {
		return jobs, nil
	}
	matching, err := listJobs(ctx, c, f)
	matches := map[string]bool{}
	for _, j := range matching {
		matches[j.Job] = true
	}
	return slices.DeleteFunc(jobs, func(j api.Job) bool { return !matches[j.Job] }), err
}

// listJobs returns all jobs that match. Any scheduler can serve the list, but only the leader knows why tasks are
// pending, so listJobs requests that separately.
func listJobs(ctx context.Context, c *client.Client, f client.JobFilter) ([]api.Job, error) {
	if slices.Contains(problemHealths(), f.Status) {
		health := api.JobHealth(f.Status)
		f.Status, f.Attention = "", true
		jobs, err := listJobs(ctx, c, f)
		return slices.DeleteFunc(jobs, func(j api.Job) bool { return j.Health != health }), err
	}
	jobs, err := paging.All(func(limit int, cursor string) (*api.Page[api.Job], error) {
		f.Cursor, f.Limit = cursor, limit
		return c.Jobs(ctx, f)
	})
	if err != nil || !slices.ContainsFunc(jobs, func(j api.Job) bool { return len(j.Pending) > 0 }) {
		return jobs, err
	}
	pending, err := c.Pending(ctx, "")
	if err != nil {
		return jobs, nil // the jobs already say that the reasons are unknown
	}
	for _, p := range pending {
		if i := slices.IndexFunc(jobs, func(j api.Job) bool { return j.Job == p.Job }); i >= 0 &&
			len(jobs[i].Pending) > 0 {
			jobs[i].Pending = p.Reasons
		}
	}
	return jobs, nil
}

// problemHealths returns the words for a job's health that are not also a status.
func problemHealths() (words []string) {
	for _, h := range api.JobHealths() {
		if !slices.Contains(api.JobStatuses(), string(h)) {
			words = append(words, string(h))
		}
	}
	return words
}

const noJobs = "No matching jobs. `perigee deploy FILE` creates one, and `perigee init` writes a file."

func printJobs(o *output, jobs []api.Job) {
	if len(jobs) == 0 {
		o.println(noJobs)
		return
	}
	jobTable(o, jobs).print()
}

func jobTable(o *output, jobs []api.Job) *table {
	header := []string{"JOB", "KIND", "HEALTH", "TASKS", "DEPLOY"}
	hasBuilds := slices.ContainsFunc(jobs, func(j api.Job) bool { return len(j.Builds) > 0 })
	if hasBuilds {
		header = append(header, "BUILD")
	}
	if o.wide {
		header = append(header, "CREATED", "CHANGED", "REVISION")
	}
	t := o.table(append(header, layout.NoteColumn)...)
	for _, j := range jobs {
		row := []string{j.Job, string(j.Kind), o.health(j.Health), summarizeTasks(j),
			formatLatestDeploy(o, j)}
		if hasBuilds {
			row = append(row, buildname.Summarize(j.Builds))
		}
		if o.wide {
			row = append(row, o.ago(j.CreatedAt)+" ago", o.ago(j.UpdatedAt)+" ago", fmt.Sprint(j.Revision))
		}
		t.Add(append(row, jobNote(o, j))...)
	}
	return t
}

// summarizeTasks summarizes a job's tasks.
func summarizeTasks(j api.Job) string {
	if j.Kind == api.KindService {
		ready := fmt.Sprintf("%d/%d ready", j.Tasks.Ready, j.Instances)
		if j.PerAgent {
			ready += ", one per agent"
		} else if a := j.Autoscaling; a != nil {
			ready += fmt.Sprintf(", autoscaled %d-%d", a.Min, a.Max)
		}
		return ready + unconfirmedSuffix(j)
	}
	active, waiting := "", ""
	if j.ActiveRuns > 0 {
		active = english.Count(j.ActiveRuns, "run") + " active"
	}
	if j.WaitingRuns > 0 {
		waiting = english.Count(j.WaitingRuns, "run") + " waiting"
	}
	return cmp.Or(formatCounts(j.Tasks, false), joinNonEmpty(", ", active, waiting), "none") +
		unconfirmedSuffix(j)
}

// formatCounts lists the number of tasks in each state. ready applies only to services.
func formatCounts(c api.Counts, ready bool) string {
	var parts []string
	for _, p := range []struct {
		n    int
		word string
	}{{c.Ready, "ready"}, {c.Running, "running"}, {c.Starting, "starting"}, {c.Pending, "pending"},
		{c.Stopping, "stopping"}, {c.Unreachable, "unreachable"}} {
		if p.word == "ready" && !ready {
			continue
		}
		if p.word == "running" && ready {
			p.n -= c.Ready
			p.word = "not yet ready"
		}
		if p.n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", p.n, p.word))
		}
	}
	return strings.Join(parts, ", ")
}

func formatLatestDeploy(o *output, j api.Job) string {
	d := j.LatestDeploy
	if d == nil {
		return fmt.Sprint(j.Deploy)
	}
	return fmt.Sprintf("%d %s", d.Number, o.deployState(d))
}

// jobNote returns other important facts about a job, in a few words.
func jobNote(o *output, j api.Job) string {
	switch {
	case j.Paused:
		if d := j.LatestDeploy; d != nil && awaitsResume(d) {
			return joinNonEmpty("; ", j.PauseReason, fmt.Sprintf("deploy %d is %s", d.Number, d.Reason))
		}
		return j.PauseReason
	case len(j.Attention) > 0:
		return j.Attention[0].Headline()
	case deployWaitNote(j.LatestDeploy) != "":
		return deployWaitNote(j.LatestDeploy)
	case len(j.Pending) > 0:
		return j.Pending[0].Headline()
	case j.Tasks.Failing > 0:
		return english.Plural(j.Tasks.Failing, "task keeps", "tasks keep") + " failing: `perigee explain " + j.Job + "`"
	case j.Tasks.Unconfirmed > 0:
		return fmt.Sprintf("an agent has not reconnected to the Mesos master: `perigee explain %s`", j.Job)
	case j.NextRun != nil:
		return "next run in " + shortDuration(j.NextRun.Sub(o.now()))
	}
	return ""
}
