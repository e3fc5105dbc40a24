// Package dev tests `perigee dev`, `perigee init` and the tutorial.
package dev

import (
	"testing"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
)

func TestMain(m *testing.M) { e2e.Main(m, chromium.Close) }
