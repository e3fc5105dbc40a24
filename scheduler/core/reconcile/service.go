package reconcile

// Version identifies a spec. Tasks of one version are interchangeable.
type Version uint32

// None is the absence of a version.
const None Version = 0

// Service is the desired and the observed state of a service.
type Service struct {
	// Instances are in the order in which they are updated. An instance that needs nothing may be left out.
	Instances []Instance
	// Omitted counts the instances that are left out.
	Omitted Omitted
	Limits  Limits
	// StopFirst lists the versions that allow no concurrent task of their instance.
	StopFirst []Version
	// IsCanary means that an update reaches no more instances than have the turn Now.
	IsCanary bool
	// PerAgent means that each instance is bound to an agent, and that none stands in for another.
	PerAgent bool
	// Surplus tasks keep running while fewer than Required wanted instances are Serving.
	Required, Serving int
	// ProtectsOnlyInstance means that an update waits for room, rather than stop a task that serves.
	ProtectsOnlyInstance bool
	// StopsBroken means that outdated tasks stop once they are broken, ahead of their turn and despite the limits.
	StopsBroken bool
}

// Omitted counts instances that Service.Instances lacks.
type Omitted struct {
	// Updating ones have left their old version, and are not ready on the new one.
	Updating int
	// Restarting ones are not ready for any other reason.
	Restarting int
	// Disconnected ones seem ready, but the master has lost their agents. This includes any in Service.Instances.
	Disconnected int
	// IsFreeing means that a surplus task is draining, and about to free its resources.
	IsFreeing bool
}

// Limits bound the disruption of a service. All count instances.
type Limits struct {
	// Surge is how many may run two versions because of an update.
	Surge int
	// UpdateUnavailable is how many may be unavailable after a stop for an update.
	UpdateUnavailable int
	// Unavailable is how many may be unavailable after any other stop.
	Unavailable int
	// Restarts is how many more of a per-agent service may stop for a restart, unless they are broken.
	Restarts int
}

// Instance is one instance of a service, with its live tasks, oldest first.
type Instance struct {
	Number uint32
	Goal
	Tasks []Task
	// IsExempt means that it does not use up the limits while it is unavailable.
	IsExempt bool
	// IsGivenUp means that waiting for it is pointless: it has had no capacity, or is out of retries.
	IsGivenUp bool
}

// Goal says which versions an instance should run. The zero Goal wants no task.
type Goal struct {
	// Current serves the instance until a task of Next is ready. It is None if there is nothing to preserve.
	Current Version
	// Next is the version that the instance is updated to, in its Turn. A service has only one.
	Next Version
	Turn Turn
	// Withheld runs concurrently with the others and gets no traffic, as in a blue-green deploy.
	Withheld Version
	// WithheldExpires means that a withheld task is not restarted if it ends.
	WithheldExpires bool
}

// Turn says when an instance is updated. A task of Goal.Next that exists already takes over in any case.
type Turn uint8

// The turns.
const (
	Paused Turn = iota
	Later       // in a later batch, or sooner if it is broken and blocks the current one
	Now
)

// Task is a live task.
type Task struct {
	ID      string
	Version Version
	State   State
	Mark    Mark

	// isNew means that this call has started it, so that it has no ID yet.
	isNew bool

	// HasRun means that its main process has started, so it has got its image and secrets.
	HasRun bool

	IsStopping bool
	// IsDraining means that it is stopping, and that its signal waits only for the optional drain.
	IsDraining bool
	// IsOverlapped means that it is stopping, and that another task of its instance has overlapped with it.
	IsOverlapped bool
	// IsBroken means that it is not ready, and unlikely to become so by itself.
	IsBroken bool
	// IsWithheld means that it gets no traffic even if it is ready.
	IsWithheld bool
	// IsDisconnected means that the master has lost its agent. If it is ready, it counts in Omitted.Disconnected.
	IsDisconnected bool
	// IsExclusive means that it must not be replaced while it may still be running.
	IsExclusive bool
	// HasVolumes means that it stays pending for as long as another task has its instance's volumes.
	HasVolumes bool
}

// State is the observed state of a task.
type State uint8

// The states.
const (
	Pending  State = iota // not launched
	Starting              // launched, and has not been ready
	Ready
	Unready // has been ready, and fails its readiness check
	Unreachable
)

// Mark is a request to replace a task with one of its own version.
type Mark uint8

// The marks.
const (
	Unmarked Mark = iota
	Restart
	Drain
	Rebalance // optional: it is cancelled if there is no capacity for both tasks
)

func (t *Task) isEstablished() bool { return t.State == Ready || t.State == Unready }

// isQueued reports whether the task was pending before this call.
func (t *Task) isQueued() bool { return t.State == Pending && !t.isNew }

func (t *Task) isAway() bool { return t.State == Unreachable || t.IsDisconnected }
