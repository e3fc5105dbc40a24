package cli

import (
	"context"
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// confirmJob asks about a job, and returns the precondition for changing it.
func (a *app) confirmJob(
	ctx context.Context, c *client.Client, shown *api.Job, question string,
) (client.WriteOptions, error) {
	if err := a.confirm(false, question); err != nil {
		return client.WriteOptions{}, err
	}
	return requireUnchanged(ctx, c, shown)
}

// requireUnchanged fails if something was submitted for a job after it was shown. Otherwise it returns a precondition
// that covers the time until the write. The shown revision would not do: it also grows with a restart.
func requireUnchanged(ctx context.Context, c *client.Client, shown *api.Job) (client.WriteOptions, error) {
	current, err := c.Job(ctx, shown.Job)
	if err != nil {
		return client.WriteOptions{}, err
	}
	if current.IntentRevision != shown.IntentRevision {
		return client.WriteOptions{}, &exitError{code: codeSuperseded, err: fmt.Errorf(
			"%s has a newer change than you confirmed, so it is left alone: `perigee status %[1]s` shows it", shown.Job)}
	}
	return client.WriteOptions{IfMatch: &current.Revision}, nil
}

// changedMeanwhile is the error for a confirmation whose subject has changed during the question.
func changedMeanwhile(subject string) error {
	return &exitError{code: codeConflict,
		err: fmt.Errorf("%s changed in the meantime, so nothing was done: run the command again", subject)}
}
