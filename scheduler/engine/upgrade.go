package engine

import (
	"context"
	"fmt"
	"time"

	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// upgradeRetryDelay is how long a scheduler waits before it stands for election again, if it could not prepare an
// upgrade. Each attempt reads the whole journal.
const upgradeRetryDelay = 5 * time.Second

// upgradeJournal raises the layout of an earlier release's journal. It precedes every write, so no older scheduler
// reads what this one has written.
func (l *leadership) upgradeJournal(ctx context.Context) error {
	l.e.upgradeFailure.Store(nil)
	j, ok := l.e.opts.Journal.(journal.Upgrader)
	if !ok {
		return nil
	}
	isOutdated, err := j.IsOutdated(ctx)
	if err != nil || !isOutdated {
		return err
	}
	if prepare := l.e.opts.BeforeUpgrade; prepare != nil {
		if err := prepare(ctx); err != nil {
			err = fmt.Errorf("upgrade the journal: %w", err)
			l.e.upgradeFailure.Store(new(err.Error()))
			return err
		}
	}
	if err := j.Upgrade(ctx); err != nil {
		return err
	}
	l.e.log.Info("raised the journal's layout; older schedulers refuse it from now on")
	return nil
}
