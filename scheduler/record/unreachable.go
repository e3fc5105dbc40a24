package record

import "time"

// IsPresumedLost reports whether a task has been unreachable for so long that it is being replaced. It holds nothing
// any more, but stays if it returns first.
func (t *Task) IsPresumedLost() bool {
	return t.State == TaskState_TASK_STATE_UNREACHABLE && t.Waits.GetPresumedLost()
}

// IsUnconfirmedEndpoint reports whether an unreachable task stays in routing because of a mass outage.
func (t *Task) IsUnconfirmedEndpoint() bool {
	return t.State == TaskState_TASK_STATE_UNREACHABLE && t.StopAt == 0 && t.Waits.GetUnconfirmedEndpoint()
}

// resubscriptionTime is how long an ordinary failover may leave the leader without a subscription.
const resubscriptionTime = 5 * time.Second

// MesosAwaySince returns since when no leader has been subscribed to Mesos, or nil. l may be nil.
func (l *Leader) MesosAwaySince(now time.Time) *time.Time {
	if since := OptionalTime(l.GetUnsubscribedAt()); since != nil && now.Sub(*since) >= resubscriptionTime {
		return since
	}
	return nil
}
