// Package migration tests the importers and Singularity's API.
package migration

import (
	"testing"

	"github.com/perigee-sched/perigee/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
