// Package services tests the guide to deploys, build systems and autoscaling.
package services

import (
	"testing"

	"github.com/perigee-sched/perigee/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
