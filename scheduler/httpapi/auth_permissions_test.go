package httpapi

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// An operation without a permission would be open to everybody.
func TestOperations_NeedAPermission(t *testing.T) {
	t.Parallel()
	all := operations{}
	_, err := all.add(operation{id: "new-operation", route: "GET /v1/new"})
	require.EqualError(t, err, "operation new-operation, GET /v1/new, does not say who may call it")
	require.Empty(t, all)
	_, err = all.add(operation{id: "new-operation", route: "GET /v1/new", perm: reader(ofAnyTeam)})
	require.NoError(t, err)
	_, err = all.add(operation{id: "other", route: "GET /v1/new", perm: reader(ofAnyTeam)})
	require.EqualError(t, err, "operations new-operation and other are both at GET /v1/new")
}
