package sim

import (
	"errors"
	"slices"
	"time"
)

// Shrink searches for the shortest script that violates the same invariant as f. It reduces the number of agents, and
// omits steps: first all of one kind, then half of them, and one at a time. Last, it omits features. It repeats that
// until nothing helps. When the timeout expires, it returns the best script so far.
func Shrink(f *Failure, timeout time.Duration) (Script, *Failure) {
	s := &shrinker{invariant: invariantOf(f.Message), best: f, deadline: time.Now().Add(timeout)}
	s.script = Script{
		Seed:     f.Options.Seed,
		Agents:   f.Options.Agents,
		Mutant:   f.Options.Mutant,
		Features: f.Options.Features,
		Steps:    f.Chosen,
	}
	if !s.try(s.script) {
		return s.script, f // it does not fail as a script
	}
	// Fewer agents or features may make further steps unnecessary, and the other way round.
	for before := -1; before != s.size(); {
		before = s.size()
		s.dropAgents()
		s.dropSteps()
		s.dropFeatures()
	}
	return s.script, s.best
}

type shrinker struct {
	invariant string
	script    Script // the shortest that fails
	best      *Failure
	deadline  time.Time
}

func (s *shrinker) size() int { return s.script.Agents + len(s.script.Steps) + len(s.script.Features) }

func (s *shrinker) dropAgents() {
	for _, agents := range []int{1, 2, 3, 5, 10} {
		smaller := s.script
		smaller.Agents = agents
		if agents < s.script.Agents && s.try(smaller) {
			return
		}
	}
}

func (s *shrinker) dropSteps() {
	for _, a := range actions {
		reduced := s.script
		reduced.Steps = slices.DeleteFunc(slices.Clone(reduced.Steps), func(c Choice) bool {
			return c.Action == a.name
		})
		if len(reduced.Steps) < len(s.script.Steps) {
			s.try(reduced)
		}
	}
	for before := -1; before != len(s.script.Steps); {
		before = len(s.script.Steps)
		for chunk := max(1, before/2); chunk > 0; chunk /= 2 {
			s.drop(chunk)
		}
	}
}

func (s *shrinker) dropFeatures() {
	for _, feature := range s.script.Features {
		reduced := s.script
		reduced.Features = slices.DeleteFunc(slices.Clone(reduced.Features), func(o Feature) bool { return o == feature })
		s.try(reduced)
	}
}

// drop omits chunk steps at a time, from the end to the beginning. That quickly removes the steps after the failure,
// and many before it.
func (s *shrinker) drop(chunk int) {
	for end := len(s.script.Steps); end > 0; end -= chunk {
		shorter := s.script
		shorter.Steps = slices.Delete(slices.Clone(s.script.Steps), max(0, end-chunk), end)
		s.try(shorter)
		end = min(end, len(s.script.Steps)+chunk) // try may have removed later steps too
	}
}

// try keeps a script if it violates the same invariant.
func (s *shrinker) try(script Script) bool {
	if time.Now().After(s.deadline) {
		return false
	}
	var f *Failure
	if err := Run(script.Options()); !errors.As(err, &f) || invariantOf(f.Message) != s.invariant {
		return false
	}
	script.Steps = f.Chosen // without the steps after the failure
	s.script, s.best = script, f
	return true
}
