package mesos

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// Core calls the scheduler's own role "". Only the driver uses its name.

// nameOf returns Mesos's name for a role of core.
func (o *FrameworkOptions) nameOf(role string) string { return cmp.Or(role, o.Role) }

// roleOf returns core's role for a name in Mesos.
func (o *FrameworkOptions) roleOf(name string) string {
	if name == o.Role {
		return ""
	}
	return name
}

// isFor reports whether the tasks in a role, given by name, may use a resource. Mesos also offers a reservation to the
// roles below its own, but that of a further role is only for its jobs.
func (o *FrameworkOptions) isFor(r *mesos.Resource, name string) bool {
	reserved := reservedFor(r)
	return isAllocatable(r, name) && (reserved == name || !slices.Contains(o.FurtherRoles, reserved))
}

// isOnlyFor reports whether a further role may use a resource, and the scheduler's own may not.
func (o *FrameworkOptions) isOnlyFor(r *mesos.Resource, name string) bool {
	return o.isFor(r, name) && !o.isFor(r, o.Role)
}

// isOwnRole reports whether a name is one of the scheduler's roles.
func (o *FrameworkOptions) isOwnRole(name string) bool {
	return name == o.Role || slices.Contains(o.FurtherRoles, name)
}

// framework returns the options of the subscription, with all further roles that it has requested.
func (s *session) framework() *FrameworkOptions {
	return cmp.Or(s.options.Load(), &s.driver.o.Framework)
}

// addRoles adds to the further roles those that core subscribes to only for its tasks and volumes.
func (s *session) addRoles(roles []string) {
	o := *s.framework()
	o.FurtherRoles = slices.Compact(slices.Sorted(slices.Values(slices.Concat(o.FurtherRoles, roles))))
	s.options.Store(&o)
}

// updateMessage returns the UPDATE_FRAMEWORK message that changes the subscribed roles.
func (s *session) updateMessage(c core.UpdateRoles) *scheduler.Call_UpdateFramework {
	s.addRoles(c.Roles)
	o := s.framework()
	info := frameworkInfo(o, s.launcher.framework.Value, c.Roles)
	isUnsuppressed := func(name string) bool { return slices.Contains(c.Unsuppressed, o.roleOf(name)) }
	return &scheduler.Call_UpdateFramework{
		FrameworkInfo: *info, SuppressedRoles: slices.DeleteFunc(slices.Clone(info.Roles), isUnsuppressed),
	}
}

// updateResponse converts the master's response to UPDATE_FRAMEWORK. isFinal is false if that says nothing about the
// roles, since the subscription has ended.
func updateResponse(c core.UpdateRoles, status int, text string) (e core.RolesUpdated, isFinal bool) {
	e.Roles = c.Roles
	if status == http.StatusOK {
		return e, true
	}
	e.Refusal = cmp.Or(strings.TrimSpace(text), fmt.Sprintf("UPDATE_FRAMEWORK returned %d", status))
	return e, refusesRoles(text) || status < http.StatusInternalServerError && !isStaleStream(status, text)
}

// roleRefusal ends a subscription that Mesos has refused because of one of its roles.
type roleRefusal struct{ error }

func (r roleRefusal) Unwrap() error { return r.error }

// refusesRoles reports whether a master's error is about a role that its ACLs or its --roles do not allow.
func refusesRoles(message string) bool {
	return strings.Contains(message, "Not authorized to") || strings.Contains(message, "master's --roles")
}
