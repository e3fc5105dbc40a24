package restore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestKeep_SignOuts(t *testing.T) {
	t.Parallel()
	backup := newWorld(t)
	later := backup.clone()
	later.put(record.SignOutKey("s"), &record.SignOut{Session: "s", ExpiresAt: 1})
	after, _ := backup.restoreOver(later)
	require.NotNil(t, after.Get(record.SignOutKey("s")))
}
