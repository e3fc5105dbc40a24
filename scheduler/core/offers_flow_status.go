package core

import "fmt"

// FlowStatus is the state of flow control toward the Mesos master.
type FlowStatus struct {
	Window, InFlight CallLoad
	QueuedKills      int
	// ResponseTime is the longest recent response time of the master, in ms; 0 if there were no calls.
	ResponseTime int64
}

// SlowReason describes a slow master and its effect. It returns "" if the master keeps up.
func (f FlowStatus) SlowReason() string {
	if f.ResponseTime < stallResponse {
		return ""
	}
	return "the Mesos master " + f.describe()
}

func (f FlowStatus) describe() string {
	if f.ResponseTime == 0 {
		return fmt.Sprintf("gets at most %d launches at a time", f.Window.Launches)
	}
	return fmt.Sprintf("takes %s to respond, and gets at most %d launches at a time",
		formatMillis(f.ResponseTime), f.Window.Launches)
}

func (s *state) flowStatus() FlowStatus {
	w := &s.mesos.windows
	return FlowStatus{
		Window:      CallLoad{w.launches.size, w.kills.size, w.queries.size},
		InFlight:    CallLoad{w.launches.inFlight, w.kills.inFlight, w.queries.inFlight},
		QueuedKills: s.mesos.kills.len, ResponseTime: w.took,
	}
}

// launchWaitReason returns why tasks that fit somewhere wait for their launch, "" if they do not.
func (o *offers) launchWaitReason() string {
	if !o.mesos.subscribed || !o.isStillThrottled(o.throttledAt) && !o.isStalled() {
		return ""
	}
	if o.paced && !o.isStalled() {
		return "waits for its turn: many tasks are starting at once, production first"
	}
	return "waits for the Mesos master, which " + o.flowStatus().describe() + ", production first"
}
