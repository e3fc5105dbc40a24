package ui_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTeamCSV_RejectsUnknownTeamsAndPeriods(t *testing.T) {
	t.Parallel()
	b := newSite(t, "hush").browse()
	b.signIn("/ui/teams")
	p := b.open(host + "/ui/teams/wbe/usage.csv")
	require.Equal(t, http.StatusNotFound, p.status)
	require.Contains(t, p.text, "team wbe has neither jobs nor a quota")
	p = b.open(host + "/ui/teams/web/usage.csv?period=year")
	require.Equal(t, http.StatusUnprocessableEntity, p.status)
	require.Contains(t, p.text, "choose hour, day, week or month")
}
