// Package operations tests what operators do: setup, probes, maintenance, backups and monitoring.
package operations

import (
	"testing"

	"github.com/perigee-sched/perigee/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
