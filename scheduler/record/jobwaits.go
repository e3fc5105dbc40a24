package record

import "fmt"

// Describe words a wait, which may be nil. If it is about the whole job, the text completes "Its".
func (w *Wait) Describe() string {
	switch w.GetKind() {
	case WaitKind_WAIT_KIND_BUDGET, WaitKind_WAIT_KIND_ROOM, WaitKind_WAIT_KIND_OBSTACLE:
		return fmt.Sprintf("instance %d keeps its old task: %s", w.Instance, w.Detail)
	case WaitKind_WAIT_KIND_STAND_IN:
		return fmt.Sprintf("surplus instance %d keeps running, since too few of the remaining instances serve: "+
			"repair them, or stop it with `perigee kill %s`", w.Instance, w.Detail)
	case WaitKind_WAIT_KIND_SERVER_SET:
		return "ServerSet has yet to be written: check that ZooKeeper is available, and that Perigee may write there"
	case WaitKind_WAIT_KIND_BALANCER_SETTINGS:
		return "load balancer has yet to confirm the new settings"
	case WaitKind_WAIT_KIND_BALANCER_TRAFFIC:
		return "load balancer has yet to move the traffic"
	case WaitKind_WAIT_KIND_NO_MASTER:
		return "tasks are unconfirmed: the scheduler is not connected to a Mesos master"
	case WaitKind_WAIT_KIND_UNCONFIRMED:
		return fmt.Sprintf("instance %d is unconfirmed: its agent %s is not connected", w.Instance, w.Detail)
	case WaitKind_WAIT_KIND_SURPLUS_STOPPING:
		return fmt.Sprintf("surplus instance %d has not stopped", w.Instance)
	case WaitKind_WAIT_KIND_SURPLUS_UNCONFIRMED:
		return fmt.Sprintf("surplus instance %d may still run: its agent %s is not connected", w.Instance, w.Detail)
	case WaitKind_WAIT_KIND_SURPLUS_SERVING:
		return fmt.Sprintf("surplus instance %d still serves", w.Instance)
	case WaitKind_WAIT_KIND_ANNOUNCEMENT:
		return fmt.Sprintf("instance %d is waiting to be announced in ZooKeeper", w.Instance)
	case WaitKind_WAIT_KIND_CREDENTIALS:
		return fmt.Sprintf("instance %d %s", w.Instance, w.Detail)
	case WaitKind_WAIT_KIND_PREEMPTION:
		return "task preempts nothing, since it could not start: " + w.Detail
	case WaitKind_WAIT_KIND_BALANCER_PROBLEM, WaitKind_WAIT_KIND_UNSPECIFIED:
	}
	return w.GetDetail()
}

// Equal reports whether two waits, which may be nil, are the same.
func (w *Wait) Equal(other *Wait) bool {
	if w == nil || other == nil {
		return w == other
	}
	return w.Kind == other.Kind && w.Instance == other.Instance && w.Detail == other.Detail
}
