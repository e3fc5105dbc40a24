package api

import (
	"slices"

	"github.com/perigee-sched/perigee/api/strict"
)

// DefaultsEdition numbers the sets of defaults that releases have had. A deploy records its edition, so a release can
// change a default without changing the jobs that exist.
type DefaultsEdition uint32

// The editions. To change a default, add an edition unless the newest one is still unreleased, and branch on it in
// WithDefaultsOf.
const (
	FirstDefaults DefaultsEdition = iota // of releases up to 7f30900c
	// CopyingDefaults copies artifacts. Before, the executor mounted those that were large for resources.disk.
	CopyingDefaults

	CurrentDefaults = CopyingDefaults // of new deploys
)

// copyArtifactsByDefault needs s to have its own slice of artifacts. One artifact decides for all.
func (s *Spec) copyArtifactsByDefault() {
	hasChosen := slices.ContainsFunc(s.Artifacts, func(a Artifact) bool { return a.Copy != nil })
	if len(s.Artifacts) > 0 && !hasChosen {
		s.Artifacts[0].Copy = new(true)
	}
}

// DefaultChanges returns the fields of a spec, and of its workflow tasks, that have another default in the edition to
// than in the edition from. None of them replaces a task by itself.
func DefaultChanges(s Spec, from, to DefaultsEdition) []SpecChange {
	if from == to {
		return nil
	}
	changes := diffFilled(s.WithDefaultsOf(from), s.WithDefaultsOf(to))
	for _, task := range s.TaskNames() {
		part := s.Part(task)
		if part == nil {
			continue
		}
		for _, c := range DefaultChanges(*part, from, to) {
			c.Field = strict.Join("tasks", task) + "." + c.Field
			changes = append(changes, c)
		}
	}
	for i := range changes {
		changes[i].Default, changes[i].Restart = true, false
	}
	return changes
}

// DiffDeploys is like Diff, for two deploys whose Spec is set. It also lists the defaults in which they differ.
func DiffDeploys(old, new Deploy) []SpecChange {
	return append(DiffOf(old.Defaults, *old.Spec, *new.Spec), DefaultChanges(*new.Spec, old.Defaults, new.Defaults)...)
}
