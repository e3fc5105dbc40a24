package marathon

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/migrate/schematest"
)

func TestRoles_OfAppsAndPods(t *testing.T) {
	t.Parallel()
	const public = `"slave_public"`
	for _, c := range []struct{ role, accepted, want, decision string }{
		{"null", "null", "", ""},
		{public, "null", "", ""},
		{public, `[]`, "", ""},
		{public, `["*"]`, "", ""},
		{public, `["slave_public"]`, "slave_public", ""},
		{"null", `["slave_public", "slave_public"]`, "slave_public", ""},
		{public, `["*", "slave_public"]`, "", "does not use the reservations of slave_public"},
		{"null", `["a", "b"]`, "a", "the import takes a"},
		{`"dev"`, `["slave_public"]`, "", "slave_public is left out"},
		{`"dev"`, `["slave_public", "dev"]`, "dev", "slave_public is left out"},
	} {
		common := `{"id": "a", "role": ` + c.role + `, `
		accepted := `"acceptedResourceRoles": ` + c.accepted
		for _, text := range []string{
			common + `"cmd": "x", ` + accepted + `}`,
			common + `"containers": [{"name": "a"}], "scheduling": {"placement": {` + accepted + `}}}`,
		} {
			jobs, err := tryImport(text)
			require.NoError(t, err)
			assert.Equal(t, c.want, jobs[0].Spec.MesosRole, text)
			got := schematest.Decisions(jobs...)
			assert.Contains(t, got, c.decision, text)
			assert.Equal(t, c.decision == "", got == "", "%s: %s", text, got)
		}
	}
}

func TestRoles_GroupEnforcesTheDefault(t *testing.T) {
	t.Parallel()
	jobs, err := tryImport(`{"id": "/dev", "enforceRole": true, "groups": [{"id": "web", "apps": [
		{"id": "a", "cmd": "x"},
		{"id": "b", "cmd": "x", "acceptedResourceRoles": ["dev"]},
		{"id": "c", "cmd": "x", "acceptedResourceRoles": ["slave_public"]},
		{"id": "d", "cmd": "x", "acceptedResourceRoles": ["slave_public"], "role": "slave_public"}]}]}`)
	require.NoError(t, err)
	var roles []string
	for _, j := range jobs {
		roles = append(roles, j.Spec.MesosRole)
	}
	require.Equal(t, []string{"", "dev", "", "slave_public"}, roles)
}

func TestRoles_SettingsHaveTheFinalNames(t *testing.T) {
	t.Parallel()
	jobs, err := tryImport(`[
		{"id": "/a-b", "cmd": "x"},
		{"id": "/a.b", "cmd": "x", "acceptedResourceRoles": ["*", "slave_public"]},
		{"id": "/a/b", "cmd": "x", "acceptedResourceRoles": ["slave_public"]}]`)
	require.NoError(t, err)
	report := schematest.Report(t, jobs...)
	require.Contains(t, report, "`mesos.roles: shop/prod/a-b-2=slave_public`")
	require.Contains(t, report, "`mesos.roles: shop/prod/a-b-3=slave_public`")
	require.Contains(t, report, "  roles: \"shop/prod/a-b-3=slave_public\"\n")
	require.NotContains(t, report, "a-b=")
}

func TestConstraintOnDedicated_NeedsTheCommand(t *testing.T) {
	t.Parallel()
	jobs, err := tryImport(`{"id": "a", "cmd": "x", "constraints": [["dedicated", "CLUSTER", "db"]]}`)
	require.NoError(t, err)
	require.Contains(t, schematest.Report(t, jobs...), "dedicate dedicated=db --to 'db/*/*' --to 'shop/*/*'`")
}
