package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
)

// completionTimeout limits how long the user waits after pressing tab.
const completionTimeout = time.Second

type completion = func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective)

// complete returns a completion with words from the scheduler. A word may have a description, after a tab.
// args are the arguments before the one to complete.
func complete(
	a *app, words func(ctx context.Context, c *client.Client, args []string) []string,
	directives ...cobra.ShellCompDirective,
) completion {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		directive := cobra.ShellCompDirectiveNoFileComp
		for _, d := range directives {
			directive |= d
		}
		c, err := a.client()
		if err != nil {
			return nil, directive
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
		defer cancel()
		return slices.DeleteFunc(words(ctx, c, args), func(word string) bool {
			return !strings.HasPrefix(word, prefix)
		}), directive
	}
}

// completeFirst completes only the first argument.
func completeFirst(a *app, words func(context.Context, *client.Client) []string) completion {
	return complete(a, func(ctx context.Context, c *client.Client, args []string) []string {
		if len(args) > 0 {
			return nil
		}
		return words(ctx, c)
	})
}

// completeJobs completes the first argument with names of jobs, limited to some kinds if any are given.
func completeJobs(a *app, kinds ...api.Kind) completion {
	return completeFirst(a, func(ctx context.Context, c *client.Client) []string { return jobNames(ctx, c, kinds) })
}

// completeAllJobs completes every argument with names of jobs.
func completeAllJobs(a *app, kinds ...api.Kind) completion {
	return complete(a, func(ctx context.Context, c *client.Client, _ []string) []string {
		return jobNames(ctx, c, kinds)
	})
}

// completeTargets completes jobs and tasks.
func completeTargets(a *app) completion {
	return completeFirst(a, func(ctx context.Context, c *client.Client) []string {
		return append(jobNames(ctx, c, nil), taskNames(ctx, c)...)
	})
}

// completeDeploys completes a job, and then the number of one of its deploys.
func completeDeploys(a *app, kinds ...api.Kind) completion {
	return complete(a, func(ctx context.Context, c *client.Client, args []string) []string {
		switch len(args) {
		case 0:
			return jobNames(ctx, c, kinds)
		case 1:
			return deployNumbers(ctx, c, args)
		}
		return nil
	}, cobra.ShellCompDirectiveKeepOrder)
}

// completeAgents completes hosts and areas that are not in the arguments yet.
func completeAgents(a *app) completion {
	return complete(a, func(ctx context.Context, c *client.Client, args []string) []string {
		agents, err := c.Agents(ctx)
		if err != nil {
			return nil
		}
		var hosts, areas []string
		for _, g := range agents {
			hosts = append(hosts, g.Host)
			for name, value := range g.Attributes {
				areas = append(areas, name+"="+value)
			}
		}
		slices.Sort(areas)
		return slices.DeleteFunc(append(hosts, slices.Compact(areas)...), func(name string) bool {
			return slices.Contains(args, name)
		})
	})
}

func completeWebhooks(a *app) completion {
	return completeFirst(a, func(ctx context.Context, c *client.Client) (words []string) {
		hooks, err := listWebhooks(ctx, c, client.WebhookFilter{})
		if err != nil {
			return nil
		}
		for _, w := range hooks {
			words = append(words, w.ID+"\t"+describeWebhookEvents(w)+" to "+w.URL)
		}
		return words
	})
}

func jobNames(ctx context.Context, c *client.Client, kinds []api.Kind) (words []string) {
	page, err := c.Jobs(ctx, client.JobFilter{Limit: 500})
	if err != nil {
		return nil
	}
	for _, j := range page.Items {
		if len(kinds) == 0 || slices.Contains(kinds, j.Kind) {
			words = append(words, j.Job+"\t"+string(j.Kind)+", "+j.Health.Label())
		}
	}
	return words
}

func taskNames(ctx context.Context, c *client.Client) (words []string) {
	page, err := c.Tasks(ctx, client.TaskFilter{Limit: 500})
	if err != nil {
		return nil
	}
	for _, t := range page.Items {
		words = append(words, t.ID+"\t"+targetName(&t)+", "+t.State)
	}
	return words
}

func groupNames(ctx context.Context, c *client.Client) (words []string) {
	page, err := c.Groups(ctx, 50, "")
	if err != nil {
		return nil
	}
	for _, g := range page.Items {
		words = append(words, fmt.Sprintf("%s\t%s, %s", g.ID, english.Count(len(g.Members), "job"), g.State))
	}
	return words
}

// deployNumbers returns the deploys of the job in the first argument, newest first.
func deployNumbers(ctx context.Context, c *client.Client, args []string) (words []string) {
	if len(args) == 0 {
		return nil
	}
	page, err := c.Deploys(ctx, args[0], 50, "")
	if err != nil {
		return nil
	}
	for _, d := range page.Items {
		words = append(words, fmt.Sprintf("%d\t%s",
			d.Number, joinNonEmpty(", ", deployKind(&d), outcomePhrase(string(d.State)), d.Message)))
	}
	return words
}

// parameterNames returns the parameters of the job in the first argument.
func parameterNames(ctx context.Context, c *client.Client, args []string) (words []string) {
	if len(args) == 0 {
		return nil
	}
	job, err := c.Job(ctx, args[0])
	if err != nil || job.Spec == nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(job.Spec.Parameters)) {
		words = append(words, name+"=\t"+job.Spec.Parameters[name].Description)
	}
	return words
}

// completeFiles completes the names of job files.
func completeFiles(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	return []string{"yaml", "yml"}, cobra.ShellCompDirectiveFilterFileExt
}
