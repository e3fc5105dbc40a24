package confirm

import (
	"context"
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
)

// RequireUnchanged fails if something was submitted for a job after it was shown. Otherwise it returns a precondition
// that covers the time until the write. The shown revision would not do: it also grows with a restart.
func RequireUnchanged(ctx context.Context, c *client.Client, shown *api.Job) (client.WriteOptions, error) {
	current, err := c.Job(ctx, shown.Job)
	if err != nil {
		return client.WriteOptions{}, err
	}
	if current.IntentRevision != shown.IntentRevision {
		return client.WriteOptions{}, &exit.Error{Code: exit.Superseded, Err: fmt.Errorf(
			"%s has a newer change than you confirmed, so it is left alone: `perigee status %[1]s` shows it",
			shown.Job)}
	}
	return client.WriteOptions{IfMatch: &current.Revision}, nil
}

// ChangedMeanwhile is the error for a confirmation whose subject has changed during the question.
func ChangedMeanwhile(subject string) error {
	return &exit.Error{Code: exit.Conflict,
		Err: fmt.Errorf("%s changed in the meantime, so nothing was done: run the command again", subject)}
}
