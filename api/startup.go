package api

// StartupPart is one part of the time that a task took to start. The parts follow each other without gaps, from the
// task's creation until it is ready, or for a run until its main process has started.
type StartupPart struct {
	// Name of the part: waiting, container, secrets, fetch, setup or ready.
	Name     string   `json:"name"`
	Duration Duration `json:"duration"` // how long the part took, to the millisecond
	// True when the task is still in this part, or ended in it. The duration is then the time so far.
	Unfinished bool   `json:"unfinished,omitempty"`
	Detail     string `json:"detail,omitempty"` // what the time was spent on, for people
}

// The parts of a task's startup, in order.
const (
	StartupWaiting   = "waiting"   // for a backoff to end, and for an agent
	StartupContainer = "container" // Mesos pulls the image, and starts the container and the executor
	StartupSecrets   = "secrets"   // the executor gets secrets and identity tokens from a scheduler
	StartupFetch     = "fetch"     // it provides the artifacts and files
	StartupSetup     = "setup"     // it runs the setup commands, and starts sidecars
	StartupReady     = "ready"     // the main process of a service runs, and does not serve yet
)

// StartupTimes has the milliseconds that an executor has spent in each part of a task's startup, up to its report.
type StartupTimes struct {
	Secrets uint32 `json:"secrets,omitempty"`
	Fetch   uint32 `json:"fetch,omitempty"`
	Setup   uint32 `json:"setup,omitempty"`
	// Unfinished is the part that the task is in, or has ended in; "" once the main process has started.
	Unfinished string `json:"unfinished,omitempty"`
}

// ArtifactMethod is how an executor gives artifacts to a task.
type ArtifactMethod string

// The methods, the fastest first.
const (
	ArtifactsOverlay ArtifactMethod = "overlay" // mounted from the agent's cache, with a writable layer for the task
	ArtifactsReflink ArtifactMethod = "reflink" // cloned, so that they share their blocks with the cache
	ArtifactsCopy    ArtifactMethod = "copy"    // copied into the sandbox
)

// ArtifactReport is how a task got its artifacts.
type ArtifactReport struct {
	Method ArtifactMethod `json:"method"`           // overlay, reflink or copy
	Reason string         `json:"reason,omitempty"` // why the method is not the expected one, or is slow; for people
	// True when the reason lies with the agent, such as its kernel or file system, and not with the task.
	AgentLimited bool `json:"agent_limited,omitempty"`
	Cached       bool `json:"cached,omitempty"` // true when nothing had to be downloaded
	// True when a PEX file runs pex's bootstrap code at each start, because it was built without --venv or --sh-boot.
	SlowPEX bool `json:"slow_pex,omitempty"`
}

// CacheCopy reports that a task is still copying artifacts from its agent's cache, which uses up no timeout.
type CacheCopy struct {
	Elapsed Duration `json:"elapsed"` // since the copy began
	Next    Duration `json:"next"`    // until the next report, unless the copy ends first
}
