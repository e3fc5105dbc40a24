package usage

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
)

func TestInstances_DoNotFillALongGap(t *testing.T) {
	l := newLedger(rollup.Day, nil)
	l.addInstances(rollup.Day+5*rollup.Minute, slices.Values([]Instances{{Job: "web/prod/shop", Ready: 1, Wanted: 3}}))
	jobs := rollup.Jobs{}
	for _, b := range l.takeChanges(0) {
		require.NoError(t, b.AddTo(jobs))
	}
	require.Equal(t, rollup.Jobs{"web/prod/shop": {CountedTime: 60_000, ReadyTime: 60_000, WantedTime: 180_000}}, jobs)
}
