// Package smoke tests Perigee's main job, without root. These are the end-to-end tests of `make test`.
package smoke

import (
	"testing"

	"github.com/perigee-sched/perigee/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
