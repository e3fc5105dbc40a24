package admit

import (
	"regexp"
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// NeedsProcessSettings reports whether an executor without process settings would ignore part of a spec.
func NeedsProcessSettings(s *api.Spec) bool {
	_, setsPort := s.Env["PORT"]
	return len(s.Entrypoint)+len(s.DropCapabilities) > 0 || s.Workdir != "" || s.Init || setsPort ||
		s.Hostname != "" || s.DNS != nil || hasOwners(s) || hasVolumeAliases(s) || hasArgs(s.Health) ||
		slices.ContainsFunc(s.Sidecars, func(c api.Sidecar) bool { return c.Entrypoint != nil || hasArgs(c.Health) }) ||
		slices.ContainsFunc(s.After, func(h api.Hook) bool { return h.Entrypoint != nil }) ||
		hasExecutorPlaceholders(s)
}

func hasArgs(h *api.Health) bool {
	return h != nil && (h.Image || h.Command != nil && h.Command.Args != nil)
}

func hasVolumeAliases(s *api.Spec) bool {
	return slices.ContainsFunc(s.Volumes, func(v api.Volume) bool { return v.SameAs != "" })
}

func hasOwners(s *api.Spec) bool {
	return hasValue(s.Files, func(f api.ConfigFile) bool { return f.Owner != "" }) ||
		hasValue(s.Secrets, func(ref api.Secret) bool { return ref.Owner != "" })
}

// executorPlaceholder matches the placeholders whose values only the executor knows.
var executorPlaceholder = regexp.MustCompile(`\$\(PERIGEE_(SECRETS|VALUES|IDENTITY_FILE|TOKEN_FILE|API|CA)\)`)

func hasExecutorPlaceholders(s *api.Spec) bool {
	matches := executorPlaceholder.MatchString
	return hasValue(s.EnvTemplates, matches) ||
		hasValue(s.Files, func(f api.ConfigFile) bool { return f.Template && matches(f.Content) })
}

func hasValue[V any](m map[string]V, matches func(V) bool) bool {
	for _, v := range m {
		if matches(v) {
			return true
		}
	}
	return false
}
