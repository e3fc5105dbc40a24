// Package routing tests that routers, load balancers and service discovery follow services.
package routing

import (
	"testing"

	"github.com/perigee-sched/perigee/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
