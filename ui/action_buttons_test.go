package ui_test

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPages_OfferAnOperatorOfOneTeamNothingOfTheCluster(t *testing.T) {
	t.Parallel()
	b := newSite(t, "hush", func(s *site) {
		s.config.Access.OIDC.Grants = "perigee-{team}-devs=operator:{team}"
	}).browse()
	now := b.signIn("/ui").text
	require.Contains(t, now, `href="/ui/webhooks"`)
	require.NotContains(t, now, `href="/ui/tokens"`, "it would be forbidden")
	for _, path := range []string{"/ui", "/ui/agents", "/ui/teams", "/ui/schedulers"} {
		require.NotRegexp(t, `(href|formaction)="[^"]*/do/`, b.open(path).text, path)
	}
}

func TestPools_OfferToRemoveOnlyUnusedOnes(t *testing.T) {
	t.Parallel()
	s, c := newOpenSite(t)
	b := s.browse()
	for _, name := range []string{"web/used", "web/unused"} {
		b.submit("/ui/pools/do/set", url.Values{"name": {name}})
	}
	putJob(t, c, `{"job": "web/devel/etl", "kind": "workflow",
		"tasks": {"load": {"pool": "used", "command": "true", "resources": {"cpus": 1, "memory": "16MiB"}}}}`)
	pools := b.open("/ui/pools").text
	require.Contains(t, pools, "/do/remove?pool=web%2funused")
	require.NotContains(t, pools, "/do/remove?pool=web%2fused")
}

func TestBulkAction_LeavesOutTheJobsThatDoNotAllowIt(t *testing.T) {
	t.Parallel()
	s, c := newSiteWithPendingJob(t, 0)
	putJob(t, c, paintJob)
	b := s.browse()
	b.submit("/ui/jobs/"+pendingJob+"/do/pause", url.Values{"reason": {"the first reason"}})
	form := b.open("/ui/jobs/do/pause?job=web/devel/paint&job=" + pendingJob)
	require.Contains(t, form.text, "the first reason (left out")
	require.Contains(t, b.send(form, url.Values{"reason": {"another"}}).text, "Paused 1 job.")
	j, err := c.Job(t.Context(), pendingJob)
	require.NoError(t, err)
	require.Equal(t, "the first reason", j.PauseReason)
}
