// Package browser tests the web interface in Chromium.
package browser

import (
	"testing"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
)

func TestMain(m *testing.M) { e2e.Main(m, chromium.Close) }
