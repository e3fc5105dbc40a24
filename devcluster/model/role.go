package model

import (
	"fmt"
	"slices"
	"strings"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
)

// ForbidRole refuses SUBSCRIBE and UPDATE_FRAMEWORK with a role, but not with its children, like the ACL
// register_frameworks. It outlasts restarts of the master. Subscribed frameworks keep the role.
func (m *Model) ForbidRole(role string) { m.forbidden[role] = true }

// AllowRole undoes ForbidRole.
func (m *Model) AllowRole(role string) { delete(m.forbidden, role) }

// authorizeRoles fails if one of a framework's roles is forbidden. As in Mesos, the error does not say which.
func (m *Model) authorizeRoles(info *mesos.FrameworkInfo) error {
	roles := rolesOf(info)
	if !slices.ContainsFunc(roles, func(role string) bool { return m.forbidden[role] }) {
		return nil
	}
	return fmt.Errorf("Not authorized to register framework %s with roles %s",
		info.GetID().GetValue(), formatRoles(roles))
}

// validateListed checks a framework's roles against Options.Roles.
func (m *Model) validateListed(info *mesos.FrameworkInfo) error {
	if len(m.opts.Roles) == 0 {
		return nil
	}
	if unlisted := without(without(rolesOf(info), m.opts.Roles...), "*"); len(unlisted) > 0 {
		return fmt.Errorf("Roles %s are not present in the master's --roles", formatRoles(unlisted))
	}
	return nil
}

func validateSuppressed(info *mesos.FrameworkInfo, suppressed []string) error {
	if unknown := without(suppressed, rolesOf(info)...); len(unknown) > 0 {
		return fmt.Errorf("Suppressed roles %s are not contained in the set of roles", formatRoles(unknown))
	}
	return nil
}

func without(roles []string, removed ...string) []string {
	return slices.DeleteFunc(slices.Clone(roles), func(role string) bool { return slices.Contains(removed, role) })
}

// formatRoles formats a set of roles as in Mesos's error messages.
func formatRoles(roles []string) string {
	return "{ " + strings.Join(slices.Compact(slices.Sorted(slices.Values(roles))), ", ") + " }"
}

// isWithin reports whether a role is ancestor or one of its descendants.
func isWithin(role, ancestor string) bool {
	rest, ok := strings.CutPrefix(role, ancestor)
	return ok && (rest == "" || rest[0] == '/')
}
