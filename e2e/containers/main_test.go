// Package containers tests images, ports, limits and mounts with both containerizers.
package containers

import (
	"testing"

	"github.com/perigee-sched/perigee/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
