// Package runs tests workflows and large groups of runs.
package runs

import (
	"testing"

	"github.com/perigee-sched/perigee/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
