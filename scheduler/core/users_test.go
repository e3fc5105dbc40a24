package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/admit"
)

func TestUsers_IDsSkipAheadOnceAfterEachRestore(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.cfg.UserIDs = admit.IDRange{First: 70000, Last: 99999}
	w.load()
	w.do("lead")
	idOf := func(stage string) uint32 {
		w.put(`{"job":"` + stage + `/job","kind":"batch","command":"true","resources":{"cpus":1,"memory":"1GiB"}}`)
		return w.core.stageUsers[stage].GetId()
	}
	require.EqualValues(t, 70000, idOf("pay/prod"))
	w.do("back up")
	require.EqualValues(t, 70001, idOf("lost/prod"))
	w.restore("efgh")
	require.EqualValues(t, 70501, idOf("web/prod"))
	w.do("fail over")
	require.EqualValues(t, 70502, idOf("web/devel"))
}
