// Package tasks tests what happens to tasks of each kind: sidecars, hooks, logs, outputs and exec.
package tasks

import (
	"testing"

	"github.com/perigee-sched/perigee/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
