package repository

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestRetry(t *testing.T) {
	t.Parallel()
	for facts, want := range map[retryFacts]retryRule{
		{sync: api.SyncSynced}:                    never,
		{sync: api.SyncFailed}:                    withAnyCommit,
		{sync: api.SyncFailed, isOverruled: true}: never,
		{sync: api.SyncFailed, isForgotten: true}: withItsFile,
		{sync: api.SyncFailed, state: record.DeployState_DEPLOY_STATE_IN_PROGRESS}: never,
		{sync: api.SyncModified}:                                          never,
		{sync: api.SyncModified, isHeldBack: true}:                        withItsFile,
		{sync: api.SyncSynced, isHeldBack: true}:                          never,
		{sync: api.SyncDeploying, inActiveGroup: true}:                    withItsGroup,
		{sync: api.SyncDeploying, inActiveGroup: true, isOverruled: true}: never,
	} {
		require.Equal(t, want, facts.decide(), "%+v", facts)
	}
}

func TestRetry_RecognizesPeopleInReasons(t *testing.T) {
	t.Parallel()
	for reason, want := range map[string]bool{
		"rolled back by ann; the instances are back on deploy 1": true,
		"cancelled by ann: too slow":                             true,
		"no instance became ready within 10m: cancelled by peer": false,
	} {
		require.Equal(t, want, (&record.Deploy{Reason: reason}).WasEndedByPerson(), reason)
		g := &record.Group{Members: []*record.GroupMember{{Job: "a", Reason: reason}, {Job: "b"}}}
		require.Equal(t, want, g.OutcomeFor("b").EndedByPerson, reason)
	}
}
