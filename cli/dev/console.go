package dev

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/internal/retry"
)

const (
	pollInterval = 50 * time.Millisecond
	// signingKeyTimeout is far longer than it takes to generate a key.
	signingKeyTimeout = 10 * time.Second
)

// runConsole prints the addresses and paths of the cluster, deploys the examples, and prints notable events until ctx
// ends.
func (o *Options) runConsole(ctx context.Context, url, master string) error {
	c, err := client.New(url, client.WithActor("perigee dev"), client.WithPatience(10*time.Second),
		client.WithText(plain.Line))
	if err != nil {
		return err
	}
	if err := o.awaitReady(ctx, c); err != nil {
		return ignoreIfDone(ctx, err)
	}
	awaitSigningKey(ctx, c)
	o.Print(fmt.Sprintf("Pages    %s/ui", url))
	o.Print(fmt.Sprintf("Manual   %s/docs", url))
	o.Print(fmt.Sprintf("API      %s", url))
	limits := "no resource limits"
	if o.imagesErr == nil && devcluster.LimitsMemory() {
		limits = "only memory is limited"
	}
	o.Print(
		fmt.Sprintf("Mesos    http://%s, %d agents, one each in the racks r1 to r%d (devcluster: real processes, %s)",
			master, o.Agents, o.Agents, limits))
	if o.Docker {
		o.Print("Images   run with the Docker engine at " + o.engine.Socket + ", which limits their memory")
	} else if o.imagesErr != nil {
		o.Print(fmt.Sprintf("Images   not available to jobs without --docker: %v", o.imagesErr))
	}
	if o.Repository != "" {
		o.Print(fmt.Sprintf("Git      %s, as the repository %s: commit a change to deploy it",
			o.Repository, localRepository))
	} else if o.RepositoriesFile != "" {
		o.Print("Git      the repositories in " + displayPath(o.RepositoriesFile))
	}
	o.Print(fmt.Sprintf("State    %s, with the log in %s", displayPath(o.Dir), displayPath(o.path("log"))))
	o.Print("")
	events, err := c.Events(ctx, client.EventFilter{})
	if err != nil {
		return ignoreIfDone(ctx, err)
	}
	defer events.Close()
	if !o.NoExamples {
		o.deployExamples(ctx, c)
	}
	o.printNextSteps(url)
	for event, err := range events.All(ctx) {
		if err != nil {
			return ignoreIfDone(ctx, err)
		}
		if isNotable(strings.TrimPrefix(event.Type, "dev.perigee.")) {
			o.PrintEvent(&event)
		}
	}
	return nil
}

// awaitReady waits until the scheduler is subscribed. It polls, because a scheduler has no events before
// it leads.
func (o *Options) awaitReady(ctx context.Context, c *client.Client) error {
	for {
		if err := c.Ready(ctx); err == nil {
			return nil
		}
		if retry.Sleep(ctx, pollInterval) != nil {
			return ctx.Err()
		}
	}
}

// awaitSigningKey waits until the scheduler of a new cluster can sign identity tokens. If no key appears in time,
// `perigee status` says why.
func awaitSigningKey(ctx context.Context, c *client.Client) {
	ctx, cancel := context.WithTimeout(ctx, signingKeyTimeout)
	defer cancel()
	for {
		if issuer, err := c.Issuer(ctx); err == nil && len(issuer.Keys) > 0 {
			return
		}
		if retry.Sleep(ctx, pollInterval) != nil {
			return
		}
	}
}

func ignoreIfDone(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func (o *Options) printNextSteps(url string) {
	command := o.CommandFor(url)
	suggestions := []string{"status", "deploy FILE", "event list -f"}
	if !o.NoExamples {
		suggestions = []string{
			"status", "logs -f web/devel/hello", "run web/devel/sum --param to=1000 --logs", "explain web/devel/hello",
		}
	}
	if o.RepositoriesFile != "" {
		suggestions = append(suggestions, "repository list")
	}
	o.Print("")
	o.Print("In another terminal:")
	for _, args := range suggestions {
		o.Print("  " + command + " " + args)
	}
	o.Print("Ctrl-C stops everything, including the tasks. The next start continues with the same jobs.")
	o.Print("")
}

// isNotable reports whether to show an event. `perigee event list -f` shows all.
func isNotable(typ string) bool {
	switch typ {
	case "task.ready", "task.unhealthy", "task.failed", "task.lost", "run.succeeded", "run.failed", "run.skipped",
		"run.missed", "run.cancelled", "deploy.succeeded", "deploy.failed", "deploy.superseded",
		"repository.failed", "repository.recovered":
		return true
	}
	return strings.HasPrefix(typ, "job.") && typ != "job.created"
}
