package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRoleGrants(t *testing.T) {
	m := Mesos{Role: "perigee", Roles: "edge/prod/*=slave_public, */*/db = eng/db,ops/*/*=slave_public"}
	grants, err := m.RoleGrants()
	require.NoError(t, err)
	require.Equal(t, RoleGrant{Jobs: "*/*/db", Role: "eng/db"}, grants[1])
	require.Equal(t, []string{"eng/db", "slave_public"}, m.FurtherRoles())

	for setting, want := range map[string]string{
		"slave_public":      "write it as edge/prod/*=slave_public",
		"edge=slave_public": "edge/*/*",
		"edge/*/*=*":        "is not a role",
		"edge/*/*=perigee":  "is mesos.role",
	} {
		_, err := Mesos{Role: "perigee", Roles: setting}.RoleGrants()
		require.ErrorContains(t, err, want)
	}
}

func TestRoles_HaveALimit(t *testing.T) {
	var grants []string
	for i := range maxRoles + 1 {
		var within checker
		within.checkRoles(Mesos{Role: "perigee", Roles: strings.Join(grants, ",")})
		require.Zero(t, within)
		grants = append(grants, fmt.Sprint("*/*/*=r", i))
	}
	var beyond checker
	beyond.checkRoles(Mesos{Role: "perigee", Roles: strings.Join(grants, ",")})
	require.Contains(t, fmt.Sprint(beyond), "the limit is 100")
}
