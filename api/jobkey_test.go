package api_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestParseJobKey_LimitsEachPart(t *testing.T) {
	t.Parallel()
	longest := strings.Repeat("x", 63)
	for i, part := range []string{"team", "stage", "name"} {
		parts := []string{longest, longest, longest}
		_, _, _, err := api.ParseJobKey(strings.Join(parts, "/"))
		require.NoError(t, err)
		parts[i] += "x"
		_, _, _, err = api.ParseJobKey(strings.Join(parts, "/"))
		require.Error(t, err)
		require.Regexp(t, `the `+part+` ".*" must be 1 to 63 lower-case letters`, err.Error())
	}
}
