package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestDeployFailure_QuotesAnErrorOnce(t *testing.T) {
	t.Parallel()
	d := api.Diagnosis{Cause: `The command exited with status 3: "no db".`, Command: "perigee logs t-1"}
	printed := func(lines ...string) string {
		log := slices.Concat([]string{"  task t-1 failed"}, lines, []string{logsCommandHint(&api.Task{ID: "t-1"})})
		var errs strings.Builder
		newDeployFailure(d, "", log).print(&output{Err: &errs})
		return errs.String()
	}
	require.Equal(t, 1, strings.Count(printed(tailIndent+"no db"), "no db"))
	require.Equal(t, 1, strings.Count(printed(tailIndent+"no db"), "perigee logs"))
	require.Contains(t, printed(tailIndent+"connecting", tailIndent+"no db"), "connecting")
}
