package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/jobpattern"
	"github.com/perigee-sched/perigee/cli/paging"
)

func taskListCommand(a *app) *cobra.Command {
	var f client.TaskFilter
	c := &cobra.Command{
		Use: "list [JOB...]", Short: "List live tasks",
		Long: `Lists live tasks: of all jobs, or of those that names or patterns select. --ended adds finished
tasks that are still in the live state; ` + "`perigee history task list`" + ` lists the others.`,
		Example:           "  perigee task list --host 10.0.0.7\n  perigee task list web/prod/checkout --ended",
		ValidArgsFunction: completeJobs(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if len(args) > 0 && (f.Team != "" || f.Stage != "") {
				return exit.Usagef("%s names the team and stage: leave out --team and --stage", args[0])
			}
			tasks, err := tasksOfArguments(cmd.Context(), c, args, f)
			if err != nil {
				return err
			}
			sortTasks(tasks)
			return a.show(tasks, func() { printTasks(a.output, tasks, "No matching tasks.") })
		}),
	}
	c.Flags().StringVar(&f.Team, "team", "", "only this team")
	c.Flags().StringVar(&f.Stage, "stage", "", "only this stage")
	c.Flags().StringVar(&f.State, "state", "", "only tasks in this state: pending, running …")
	c.Flags().StringVar(&f.Host, "host", "", "only tasks on this host")
	c.Flags().BoolVarP(&f.Ended, "ended", "a", false, "include finished tasks")
	return c
}

// tasksOfArguments returns the tasks that match a filter, of the jobs that some names and patterns select, or of all.
func tasksOfArguments(ctx context.Context, c *client.Client, args []string, f client.TaskFilter) ([]api.Task, error) {
	if len(args) == 0 {
		return listTasks(ctx, c, f)
	}
	if !jobpattern.SelectsSeveral(args) {
		if err := checkJob(args[0]); err != nil {
			return nil, err
		}
		f.Job = args[0]
		return listTasks(ctx, c, f)
	}
	jobs, err := jobsOf(ctx, c, args)
	if err == nil {
		jobs, err = withTaskJobs(ctx, c, jobs)
	}
	if err != nil {
		return nil, err
	}
	lists, err := readJobs(ctx, jobs, func(ctx context.Context, j *api.Job) ([]api.Task, error) {
		own := f
		own.Job = j.Job
		return listTasks(ctx, c, own)
	})
	return append([]api.Task{}, slices.Concat(lists...)...), err
}

// listTasks returns all tasks that match, oldest first.
func listTasks(ctx context.Context, c *client.Client, f client.TaskFilter) ([]api.Task, error) {
	return paging.All(func(limit int, cursor string) (*api.Page[api.Task], error) {
		f.Cursor, f.Limit = cursor, limit
		return c.Tasks(ctx, f)
	})
}

// sortTasks sorts tasks of any jobs by job, instance and run.
func sortTasks(tasks []api.Task) {
	slices.SortStableFunc(tasks, func(x, y api.Task) int {
		return cmp.Or(strings.Compare(x.Job, y.Job), strings.Compare(taskSortKey(&x), taskSortKey(&y)))
	})
}

// printTasks prints tasks of any jobs.
func printTasks(o *output, tasks []api.Task, emptyMsg string) {
	header := []string{"NAME", "TASK", "STATE", "HOST", "PORTS", "SINCE"}
	if o.wide {
		header = append(header, "DEPLOY", "ATTEMPT", "AGENT")
	}
	printList(o, tasks, emptyMsg, append(header, "NOTE"), func(t api.Task) []string {
		row := []string{targetName(&t), t.ID, o.state(t.State), t.Host, formatPairs(t.Ports), o.ago(stateSince(&t))}
		if o.wide {
			row = append(row, fmt.Sprint(t.Deploy), fmt.Sprint(t.Attempt), t.Agent)
		}
		if t.EndedAt != nil {
			return append(row, t.Message)
		}
		return append(row, liveTaskNote(o, &t))
	})
}
