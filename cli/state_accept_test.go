package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestAcceptanceLoss_DependsOnWhoHasTheNewestState(t *testing.T) {
	t.Parallel()
	loss := func(scheduler, in string) string {
		return acceptanceLoss(&api.OlderJournal{Elected: "https://a", Missing: api.SeenEntry{Scheduler: scheduler, In: in}})
	}
	require.Empty(t, loss("https://a", api.SeenInMemory))
	require.Contains(t, loss("https://b", api.SeenInMemory), "`perigee state backup --api https://b`")
	require.Contains(t, loss("https://a", api.SeenInHistory), "no scheduler has the newer state")
}
