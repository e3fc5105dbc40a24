// Package testtier tells tests which tier is running, so that they can leave work to a higher one. Each tier includes
// the lower ones. The Makefile selects the tier through the environment; a plain `go test` runs the tier Integration.
package testtier

import (
	"errors"
	"fmt"
	"os"
	"testing"
)

// Variable is the environment variable that selects the tier: check, test, integration or all.
const Variable = "PERIGEE_TEST_TIER"

// Tier is a set of tests.
type Tier int

const (
	// Check has the tests that need only Go and start no server program.
	Check Tier = iota
	// Test adds those that need ZooKeeper, HAProxy or common tools, and the smoke tests. None needs root.
	Test
	// Integration adds the other servers, the tests that need root, and the other end-to-end and fault tests.
	Integration
	// All adds packaging, other platforms and repeated scenario tables.
	All
)

var names = [...]string{Check: "check", Test: "test", Integration: "integration", All: "all"}

func (t Tier) String() string { return names[t] }

// ErrExcluded is the reason for skipping a test that belongs to a higher tier.
var ErrExcluded = errors.New("left to a higher tier")

// Current returns the tier that is running. It panics on an unknown name, since a typo must not drop tests.
func Current() Tier {
	name := os.Getenv(Variable)
	if name == "" {
		return Integration
	}
	for tier := range names {
		if names[tier] == name {
			return Tier(tier)
		}
	}
	panic(fmt.Sprintf("%s is %q: set it to check, test, integration or all", Variable, name))
}

// Excludes returns an error that wraps ErrExcluded if the running tier is lower than the given one.
func Excludes(tier Tier) error {
	if Current() < tier {
		return fmt.Errorf("%w: run it with %s=%s", ErrExcluded, Variable, tier)
	}
	return nil
}

// Require skips a test if the running tier is lower than the given one.
func Require(t testing.TB, tier Tier) {
	t.Helper()
	if err := Excludes(tier); err != nil {
		t.Skip(err)
	}
}

// Size returns the amount of work for a bulk test: full in the tier All, and otherwise reduced, which must still exceed
// the limits that the test is about.
func Size[T ~int | ~int64](reduced, full T) T {
	if Current() == All {
		return full
	}
	return reduced
}
