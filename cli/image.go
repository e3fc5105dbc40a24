package cli

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/english"
)

func imageNoun(a *app) *cobra.Command {
	return noun("image", "Pull container images in advance", warmCommand(a))
}

func warmCommand(a *app) *cobra.Command {
	var f agentFilter
	var concurrency int
	var job string
	c := &cobra.Command{
		Use: "warm IMAGE [HOST...]", Short: "Have agents pull an image in advance", Args: cobra.MinimumNArgs(1),
		Long: `Has agents pull a container image, so that tasks start there without a download. It waits
until all have done so. Without HOST and --where, it takes all agents that run images.

With --job, it uses that job's containerizer, and the registry login that its team has stored.`,
		Example: "  perigee image warm registry.example.com/ci/tests:7\n" +
			"  perigee image warm registry.example.com/ci/tests:7 --where 'pool = ci'",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			f.names, err = agentNames(args[1:])
			if err != nil {
				return err
			}
			if err := f.parse(); err != nil {
				return err
			}
			if concurrency < 1 {
				return exit.Usagef("--at-once %d: it must be at least 1", concurrency)
			}
			c, err := a.client()
			if err != nil {
				return err
			}
			if job != "" {
				if _, err := c.Job(cmd.Context(), job); exitCode(err) == exit.NotFound {
					a.warn("there is no job " + job + ", so the image is pulled for the default containerizer")
				}
			}
			agents, err := c.Agents(cmd.Context())
			if err != nil {
				return err
			}
			selected, err := f.apply(agents)
			if err != nil {
				return err
			}
			return warmImage(cmd.Context(), a.output, c, api.ImageRequest{Image: args[0], Job: job},
				selected, concurrency)
		},
	}
	c.Flags().StringArrayVar(&f.where, "where", nil,
		"the agents that meet a condition, such as 'pool = ci'; repeat it to require several conditions")
	c.Flags().IntVar(&concurrency, "at-once", 10, "how many agents pull at a time")
	c.Flags().StringVar(&job, "job", "", "use the registry's login that this job has from its team")
	return c
}

// warmImage makes agents pull an image, and reports the result of each pull as it finishes.
func warmImage(
	ctx context.Context, o *output, c *client.Client, r api.ImageRequest, agents []api.Agent, concurrency int,
) error {
	var capable []api.Agent
	for _, g := range agents {
		if g.NoImages == "" && !g.Gone {
			capable = append(capable, g)
		}
	}
	switch {
	case len(agents) == 0:
		return exit.NotFoundf("no agent matches: `perigee agent list` shows their attributes")
	case len(capable) == 0:
		return exit.Failf("no chosen agent runs container images: %s %s",
			agents[0].Host, cmp.Or(agents[0].NoImages, "is gone"))
	}
	if skipped := len(agents) - len(capable); skipped > 0 {
		fmt.Fprintf(o.Err, "%s left out: `perigee agent show HOST` says why it runs no images\n",
			english.Count(skipped, "agent"))
	}
	// The first response resolves the digest, so that all agents pull the same image.
	first, err := c.PullImageFor(ctx, capable[0].ID, r, 0)
	if err != nil {
		return err
	}
	r.Image = first.Image
	var (
		pulls    errgroup.Group
		mu       sync.Mutex
		results  = make([]api.ImagePull, len(capable))
		failures int
	)
	pulls.SetLimit(concurrency)
	for i, g := range capable {
		pulls.Go(func() error {
			began := o.now()
			pull, err := awaitPull(ctx, c, g.ID, r)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				pull = &api.ImagePull{
					Host: g.Host, Image: first.Image, State: api.PullFailed, Error: err.Error(), StartedAt: began,
				}
			}
			results[i] = *pull
			status := "ready after " + shortDuration(o.now().Sub(pull.StartedAt))
			if pull.Containerizer == api.ContainerizerDocker {
				status += ", in Docker"
			}
			if pull.State == api.PullFailed {
				failures++
				status = "failed: " + pull.Error
			}
			if !o.isJSON() {
				o.printf("%s  %s\n", g.Host, status)
			}
			return nil
		})
	}
	_ = pulls.Wait() // each agent has its own result
	if err := o.show(results, func() {}); err != nil {
		return err
	}
	if failures > 0 {
		return exit.Failf("%d of %s do not have %s", failures, english.Count(len(capable), "agent"), first.Image)
	}
	return ctx.Err()
}

// awaitPull requests a pull on an agent and polls until it has succeeded or failed.
func awaitPull(ctx context.Context, c *client.Client, agent string, r api.ImageRequest) (*api.ImagePull, error) {
	for {
		pull, err := c.PullImageFor(ctx, agent, r, 30*time.Second)
		if err != nil || pull.State != api.PullRunning {
			return pull, err
		}
	}
}
