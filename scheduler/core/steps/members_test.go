package steps

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestMembers(t *testing.T) {
	job, rec := &record.Job{Instances: 6}, &record.Rollout{}
	membersOf := func(target int) Members { return MembersOf(job, rec, Step{Targets: []int{target}}) }
	list := func(target int) []int { return slices.Collect(membersOf(target).All) }
	require.Equal(t, []int{0, 1, 2}, list(3))

	rec.Early = membersOf(3).EarlyAfterSwap(job, 5, 1)
	require.Equal(t, []int{0, 2, 5}, list(3))
	require.False(t, membersOf(3).Has(1))
	require.True(t, membersOf(3).Has(5))
	require.Equal(t, []int{0, 1, 2, 3, 5}, list(5), "a later step keeps the members of an earlier one")
	require.Equal(t, []int{0, 1, 2, 3, 4, 5}, list(6))

	job.Instances = 4
	require.Equal(t, []int{0, 1, 2}, list(3), "an instance that is scaled away gives its turn back")
}
