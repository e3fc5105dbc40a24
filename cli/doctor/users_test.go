package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestUsers_WarnsOfTeamsThatShareOne(t *testing.T) {
	t.Parallel()
	messages := func(stages ...api.StageUsers) (all []string) {
		for _, found := range checkUserIsolation(stages) {
			all = append(all, string(found.Status)+": "+found.Message)
		}
		return all
	}
	separate := api.StageUsers{Stage: "gamma/prod", Own: &api.StageUser{Name: "gamma-prod", ID: 70000}}
	require.Equal(t, []string{"ok: no teams share a user unasked"}, messages(separate))
	require.Equal(t, []string{
		"warning: alpha/prod, beta/devel share Unix users with other teams, so they can read each other's secrets and files",
		"warning: no operator has granted the user of alpha/prod/old",
	}, messages(
		api.StageUsers{Stage: "alpha/prod", Shared: []string{"nobody"}, Ungranted: []string{"alpha/prod/old"}},
		api.StageUsers{Stage: "beta/devel", Shared: []string{"nobody"}}, separate))
}
