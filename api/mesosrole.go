package api

import (
	"fmt"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

const maxMesosRole = 255 // bytes

var mesosRole = lazyregexp.New(`^[A-Za-z0-9_][A-Za-z0-9_.-]*(/[A-Za-z0-9_][A-Za-z0-9_.-]*)*$`)

// CheckMesosRole returns an error if a text is not the name of a Mesos role that Perigee can use.
func CheckMesosRole(role string) error {
	if len(role) > maxMesosRole || !mesosRole().MatchString(role) {
		return fmt.Errorf("%q is not a role: letters, digits, _, . and -, in parts separated by /",
			strict.Shorten(role))
	}
	return nil
}

// RoleReservation is the part of an agent that only the jobs with one `mesos_role` may use.
type RoleReservation struct {
	Role      string    `json:"role"`      // one of the scheduler's `mesos.roles`
	Resources Resources `json:"resources"` // reserved for the role
}

// OtherFrameworks is what other Mesos frameworks have on an agent.
type OtherFrameworks struct {
	Used    Resources `json:"used"`              // by their tasks and executors
	Volumes int       `json:"volumes,omitempty"` // how many persistent volumes they have there
	// Roles that have reservations there, and that Perigee does not use.
	ReservedFor []string `json:"reserved_for,omitempty"`
	// What they have that switching the machine off would harm, for people; absent if that is nothing.
	Remains string `json:"remains,omitempty"`
}

// Remains describes what other frameworks have or may have on the agent, or returns "".
func (a *Agent) Remains() string {
	if a.Others == nil {
		return ""
	}
	return a.Others.Remains
}

// IsDrained reports whether a drain has moved all of Perigee's tasks off the agent.
func (a *Agent) IsDrained() bool { return a.Hold != nil && a.Hold.DrainedAt != nil }
