package cli

import (
	"context"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/confirm"
)

// confirmJob asks about a job, and returns the precondition for changing it.
func (a *app) confirmJob(
	ctx context.Context, c *client.Client, shown *api.Job, question string,
) (client.WriteOptions, error) {
	if err := a.confirm(false, question); err != nil {
		return client.WriteOptions{}, err
	}
	return confirm.RequireUnchanged(ctx, c, shown)
}

// confirm asks for confirmation of a change to the selected cluster.
func (a *app) confirm(yes bool, question string) error {
	d, err := a.destination()
	if err != nil {
		return err
	}
	return a.confirmIn(d.String(), yes, question)
}

// canAsk reports whether a person can see and answer a question.
func (a *app) canAsk() bool { return isTerminal(a.In) && isTerminal(a.Err) }

// confirmIn asks for confirmation of a change to a cluster, unless yes is set.
func (a *app) confirmIn(cluster string, yes bool, question string) error {
	if yes {
		return nil
	}
	return confirm.Prompt{In: a.In, Out: a.Err, IsTerminal: a.canAsk()}.Ask(cluster, question)
}
