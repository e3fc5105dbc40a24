// Package services tests deploys, autoscaling, and deploys from build systems and repositories.
package services

import (
	"testing"

	"github.com/perigee-sched/perigee/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
