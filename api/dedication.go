package api

import (
	"slices"
	"strings"
	"time"
)

// DedicatedAttribute is the attribute with which Aurora dedicates an agent.
const DedicatedAttribute = "dedicated"

// Limits of dedications.
const (
	MaxDedications       = 100_000 // stored ones, in a cluster
	MaxDedicatedPatterns = 100     // in a request
)

// Dedication sets agents aside for some jobs.
type Dedication struct {
	Agents string   `json:"agents"`           // a host name, or attribute=value for all agents with that attribute
	Jobs   []string `json:"jobs"`             // patterns of the admitted jobs, as far as the caller may see them
	Reason string   `json:"reason,omitempty"` // why, for people
	// Who has dedicated the agents; absent if that follows from their attribute `dedicated`.
	By    string     `json:"by,omitempty"`
	At    *time.Time `json:"at,omitempty"`    // when; absent like `by`
	Hosts []string   `json:"hosts,omitempty"` // the machines that it applies to now; only in the list of dedications
}

// DedicateRequest dedicates agents to jobs. It replaces the earlier dedication of the same hosts or attributes.
type DedicateRequest struct {
	// Host names or IDs; or attribute=value for all agents with that attribute, also those that join later.
	Agents []string `json:"agents"`
	Jobs   []string `json:"jobs"`             // patterns of the jobs that may run there, such as analytics/*/*
	Reason string   `json:"reason,omitempty"` // why, for people
}

// UndedicateRequest ends dedications.
type UndedicateRequest struct {
	Agents []string `json:"agents"` // host names, IDs or attribute=value, as they were dedicated
}

// Intruder is a task on a dedicated agent that the dedication does not allow. It keeps running.
type Intruder struct {
	Task     string `json:"task"`               // its ID
	Job      string `json:"job"`                // as team/stage/name
	Instance *int   `json:"instance,omitempty"` // its number, for a service
	Run      string `json:"run,omitempty"`      // its run, for other jobs
	Leaves   string `json:"leaves"`             // how it leaves the agent, for people
}

// DefaultDedicatedJobs returns the patterns of the jobs that a value of DedicatedAttribute admits. The value is ROLE or
// ROLE/NAME, where the role * stands for all, or several of these with commas. If a role can be no team, its pattern
// matches nothing.
func DefaultDedicatedJobs(value string) (patterns []string) {
	for entry := range strings.SplitSeq(strings.Trim(value, "{}"), ",") { // Mesos writes a set in braces
		role, _, _ := strings.Cut(strings.TrimSpace(entry), "/")
		patterns = append(patterns, NormalizeName(role)+"/*/*")
	}
	slices.Sort(patterns)
	return slices.Compact(patterns)
}
