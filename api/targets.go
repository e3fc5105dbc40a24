package api

import "slices"

// Targets returns, for each deploy step, how many of n instances have moved when the step is complete. The last entry
// is n. The defaults of u must be filled in.
func (u *Update) Targets(n int) []int {
	var targets []int
	moved := 0
	add := func(target int) {
		moved = min(max(moved, target), n)
		targets = append(targets, moved)
	}
	switch u.Strategy {
	case StrategyBlueGreen:
		return []int{n}
	case StrategyCanary:
		for _, s := range u.Steps {
			add(max(s.Instances.Of(n), 1))
		}
	}
	for i := 0; moved < n; i++ {
		add(moved + max(u.Batch.At(i).Of(n), 1))
	}
	if targets == nil {
		return []int{n}
	}
	return targets
}

// Keeps returns how many of n instances of a service must keep serving during deploys, drains and moves.
// The defaults of s must be filled in.
func (s *Spec) Keeps(n int) int {
	if s.Availability != nil {
		return s.Availability.Min.Of(n)
	}
	return n - min(s.Update.UnavailableOf(n, 1), n)
}

// ProtectsOnlyInstance reports whether a deploy of n instances waits for room, rather than stop the only one first.
// The defaults of s must be filled in.
func (s *Spec) ProtectsOnlyInstance(n int) bool {
	hasChosen := s.Update.StopFirst || s.Update.MaxUnavailable != "" || s.Availability != nil
	return n == 1 && !hasChosen && !s.PerAgent
}

// Drains returns the time between a task's leaving the endpoints and its signal. required applies to every stop, and
// optional only to one that nothing waits for.
func (s *Spec) Drains() (required, optional Duration) {
	if s.Stop != nil && s.Stop.Drain != nil {
		return *s.Stop.Drain, 0
	}
	isPublic := func(port string) bool { return !s.PortMappings[port].Private }
	if slices.ContainsFunc(s.Ports, isPublic) {
		return 0, DefaultStopDrain
	}
	return 0, 0
}

// Step returns canary step i, or the zero Step if step i only moves a batch.
func (u *Update) Step(i int) Step {
	if u.Strategy == StrategyCanary && i < len(u.Steps) {
		return u.Steps[i]
	}
	return Step{}
}

// SurgeOf returns how many tasks beyond n may run in a step that moves size instances.
func (u *Update) SurgeOf(n, size int) int {
	switch {
	case u.StopFirst:
		return 0
	case u.Strategy == StrategyBlueGreen:
		return n
	case u.Surge != "":
		return max(u.Surge.AtMost(n), 1)
	}
	return size
}

// UnavailableOf returns how many of n instances the deploy may make unavailable in a step that moves size
// of them. Without StopFirst, this only happens to an instance whose new task does not fit next to the
// old one.
func (u *Update) UnavailableOf(n, size int) int {
	switch {
	case u.MaxUnavailable != "" && u.StopFirst:
		return max(u.MaxUnavailable.AtMost(n), 1)
	case u.MaxUnavailable != "":
		return u.MaxUnavailable.AtMost(n)
	case u.StopFirst:
		return size
	case u.Strategy == StrategyBlueGreen:
		return 0
	}
	return 1
}
