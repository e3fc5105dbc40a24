package engine

import (
	"context"
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// upgradeJournal raises the layout of an earlier release's journal. It precedes every write, so no older scheduler
// reads what this one has written.
func (l *leadership) upgradeJournal(ctx context.Context) error {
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
			return fmt.Errorf("upgrade the journal: %w", err)
		}
	}
	if err := j.Upgrade(ctx); err != nil {
		return err
	}
	l.e.log.Info("raised the journal's layout; older schedulers refuse it from now on")
	return nil
}
