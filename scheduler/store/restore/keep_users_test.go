package restore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestKeep_UsersOfStages(t *testing.T) {
	t.Parallel()
	give := func(w *world, stage string, id uint32) {
		w.put(record.StageUserKey(stage), &record.StageUser{Stage: stage, Id: id})
	}
	backup := newWorld(t)
	give(backup, "pay/prod", 70000)
	later := backup.clone()
	give(later, "web/prod", 70001)
	after, kept := backup.restoreOver(later)
	require.Equal(t, "the Unix users of stages: web/prod", kept)
	require.EqualValues(t, 70001, recordOf[*record.StageUser](after.State, record.StageUserKey("web/prod")).GetId())
}
