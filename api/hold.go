package api

import "time"

// AgentHold excludes a machine from the placement of new tasks, even if its agent ID changes.
type AgentHold struct {
	State  HoldState `json:"state"`            // kind of the hold
	Reason string    `json:"reason,omitempty"` // why, for people
	// who requested the hold; Mesos for maintenance that is scheduled there
	By       string     `json:"by"`
	At       time.Time  `json:"at"`                 // when the hold began
	Until    *time.Time `json:"until,omitempty"`    // when the hold expires; absent when it does not
	Deadline *time.Time `json:"deadline,omitempty"` // when the remaining tasks are stopped
	// When Perigee's last task left a drained machine. Before you switch it off, see the agent's `others`.
	DrainedAt *time.Time `json:"drained_at,omitempty"`
	// Area that the hold was requested for, such as rack=r1. A freeze or drain includes machines that join later.
	Area string `json:"area,omitempty"`
	// True while the machine waits for its turn to be drained; see `batch` of the request.
	Waits   bool          `json:"waits,omitempty"`
	Leaving []LeavingTask `json:"leaving,omitempty"` // tasks that have yet to leave a drained machine
	// Why the drain does not begin or end, if that is because of instances with persistent volumes.
	Blocked string `json:"blocked,omitempty"`
}

// HoldState is the kind of an agent hold.
type HoldState string

// The states of held machines.
const (
	AgentFrozen         HoldState = "frozen"          // no new tasks
	AgentDraining       HoldState = "draining"        // no new tasks, and running tasks move
	AgentDecommissioned HoldState = "decommissioning" // like draining, but the tasks do not come back
)

// LeavingTask is a task on a machine that is drained.
type LeavingTask struct {
	Task     string `json:"task"`               // ID of the task
	Job      string `json:"job"`                // job that the task belongs to, as team/stage/name
	Instance *int   `json:"instance,omitempty"` // number of the service's instance; absent for runs
	Run      string `json:"run,omitempty"`      // ID of the run; absent for services
	Waits    string `json:"waits"`              // what the task waits for, for people
}

// AgentsRequest names agents to freeze, drain, decommission or activate.
type AgentsRequest struct {
	// Host names or IDs; or areas, such as rack=r1: all agents with that attribute, also those
	// that join later.
	Agents []string `json:"agents,omitempty"`
	// Conditions on attributes instead, all of which must hold, such as rack=r1. They select only among the current
	// agents.
	Where  []string `json:"where,omitempty"`
	Reason string   `json:"reason,omitempty"` // why, for people
	For    Duration `json:"for,omitempty"`    // ends this hold automatically after this time
	// How long tasks may stay on a drained agent before they are stopped; unlimited by default.
	Deadline Duration `json:"deadline,omitempty"`
	// How many agents are drained at a time; by default all. The next one begins when another is
	// active again or, if they are decommissioned, when Perigee's tasks have left another.
	Batch int `json:"batch,omitempty"`
	// Stop working tasks without checking that their replacements can get their images, artifacts and secrets.
	Unchecked bool `json:"unchecked,omitempty"`
}

// AgentsChanged is the response to a request that holds, activates, dedicates or undedicates agents.
type AgentsChanged struct {
	Hosts   []string           `json:"hosts"`             // host names of the agents
	Volumes []PersistentVolume `json:"volumes,omitempty"` // the first 100 persistent volumes there, which cannot move
	Changed bool               `json:"changed"`           // true when the request changed anything
	// Machines that the request has left out, or that other holds or dedications keep in another state. For a drain,
	// also jobs that may not start elsewhere, since an image or artifact is gone.
	Warnings []string `json:"warnings,omitempty"`
}
