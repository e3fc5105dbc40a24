// Package runbooks applies the procedures of the operator's manual to a cluster with a standing workload.
package runbooks

import (
	"testing"

	"github.com/perigee-sched/perigee/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
