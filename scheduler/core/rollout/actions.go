package rollout

// Action is something that core does for a rollout.
type Action interface{ isAction() }

type action struct{}

func (action) isAction() {}

// Wake asks for another call at a time, in Unix ms.
type Wake struct {
	action
	At int64
}

// Tell reports news to the deploy's watchers.
type Tell struct {
	action
	News News
}

// News is a kind of event.
type News uint8

// The news.
const (
	Progressed      News = iota // more instances are stable than before
	StepBegan                   // the service has to be reconciled and described again
	AwaitsPromotion             // a manual step has met its other conditions
	PulseMissed
)

// StartHook starts update.before.
type StartHook struct{ action }

// BeginSteps makes the deploy the job's target, now that update.before has succeeded.
type BeginSteps struct{ action }

// QueryGate asks the step's gate, unless that was done within its interval.
type QueryGate struct{ action }

// Switch asks the ServerSet and the load balancer for the new set of a blue-green deploy.
type Switch struct{ action }

// CancelSwitch leaves them with the old set.
type CancelSwitch struct{ action }

// SwitchBack gives all traffic to the set that a blue-green deploy returns to.
type SwitchBack struct{ action }

// Skipped reports instances that the rollout has given up at its deadline.
type Skipped struct {
	action
	Instances []uint32
}

// Succeed ends the deploy. The record stays if it keeps an old set.
type Succeed struct{ action }

// EndReturn ends a deploy whose instances are back on the earlier one.
type EndReturn struct{ action }

// StopOldSet ends the rollout of a blue-green deploy that has succeeded.
type StopOldSet struct{ action }

// Fail reports a failure, and what to do about it.
type Fail struct {
	action
	Cause  Cause
	Remedy Remedy
	// Instances has those that the cause is about, if it is about some.
	Instances []uint32
}

// Cause is why a rollout fails.
type Cause uint8

// The causes.
const (
	HookFailed      Cause = iota // update.before has failed, or was cancelled
	HookLate                     // it has not started, or has not ended
	TooManyFailures              // more instances are out of retries than update.failures allows
	TooManyLost                  // the same, with the agents that a per-agent deploy has lost
	SidecarFailed                // in a step with checks.healthy
	StepFailures                 // more than checks.failures
	BakeInterrupted              // in a step with checks.healthy
	NoProof                      // a canary step or the last step has excused all of its instances
	ScaledToZero                 // by a user, so the version has not been tried
	SettingsRefused              // by the load balancer, more often than update.retries
	NoProgress                   // until the deadline
	Flapping                     // until the deadline, after the step had been stable
	AgentsBlocked                // at the deadline, and they are too many to skip
	NoAgentsLeft                 // until the deadline
	GateLate                     // the gate has not passed by its own deadline
	Unfinished                   // the last step still waited for Service.Blocker at the deadline
	BudgetSpent                  // a rollback can skip no more instances
	WorksNowhere                 // the version of a rollback has failed on each instance that it has tried
	LeftBehind                   // a rollback has moved all instances but those that it has skipped
)

// Remedy is what becomes of a deploy that has failed.
type Remedy uint8

// The remedies.
const (
	Stop        Remedy = iota // it ends, and each instance keeps its version
	Undo                      // its instances return to the earlier deploy
	PauseDeploy               // until a person decides
	PauseJob                  // it ends, and the job that it has resumed is paused again
	// TakeOver is like Stop, but the set of a blue-green rollback gets the traffic.
	TakeOver
)
