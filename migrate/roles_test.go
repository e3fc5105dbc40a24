package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestRoles_SettingHasOnlyValidRoles(t *testing.T) {
	t.Parallel()
	jobs := []*Job{
		{Spec: &api.Spec{Job: "edge/prod/a"}},
		{Spec: &api.Spec{Job: "edge/prod/b", MesosRole: "x, */*/*=y"}},
		{Spec: &api.Spec{Job: "edge/prod/c", MesosRole: "slave_public"}},
		{Spec: &api.Spec{Job: "edge/prod/d", MesosRole: "eng/gpu"}},
	}
	require.Empty(t, renderRoleGrants(jobs[:2]))
	require.Contains(t, renderRoleGrants(jobs), "mesos:\n  roles: \"edge/prod/c=slave_public, edge/prod/d=eng/gpu\"\n")
}

func TestRoles_VolumeNeedsUnreservedResources(t *testing.T) {
	t.Parallel()
	j := &Job{Spec: &api.Spec{Job: "edge/prod/a", Volumes: []api.Volume{{Name: "data"}}}}
	j.reportRole()
	require.Empty(t, j.Notes)

	j.RequireRole("role", "db")
	j.reportRole()
	notes, _ := Summarize([]*Job{j}, Note.NeedsAttention)
	require.Contains(t, notes, "a persistent volume needs unreserved resources")
}
