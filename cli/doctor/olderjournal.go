package doctor

import (
	"context"
	"errors"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/daemon"
)

// checkOlderJournal reports a scheduler that refuses to lead. Those in ZooKeeper publish that there.
func (d *doctor) checkOlderJournal(ctx context.Context) []Finding {
	var status api.Scheduler
	for _, m := range d.members {
		if m.Refusal != nil {
			status.OlderJournal = m.Refusal
		}
	}
	if client, err := d.peerClient(); err == nil && d.schedulerRunning {
		defer client.CloseIdleConnections()
		_ = d.getJSON(ctx, client, "/v1/scheduler", &status) // without a token, only the members can tell
	}
	if older := status.OlderJournal; older != nil {
		return []Finding{failed(older.Advise(), "no scheduler leads: %s", older.Describe())}
	}
	return nil
}

// checkFirstStart reports a directory without a journal in which a scheduler would refuse to create one.
func (d *doctor) checkFirstStart(ctx context.Context) []Finding {
	_, err := daemon.CheckFirstStart(ctx, d.Config)
	if second, ok := errors.AsType[*daemon.SecondClusterError](err); ok {
		return []Finding{failed(second.Advice(), "%s", second.Problem())}
	}
	return nil
}
