package ui_test

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// Users with access to a team's webhooks can create notifications without the command line.
func TestNotify_FromAPage(t *testing.T) {
	t.Parallel()
	s := newSite(t, "hush")
	s.config.Access.OIDC.Grants = "perigee-{team}-devs=operator:{team}"
	s.restart()
	b := s.browse()
	require.Contains(t, b.signIn("/ui/webhooks").text, `href="/ui/webhooks/do/notify"`)
	form := url.Values{
		"url":            {"http://" + testport.Closed(t) + "/hooks/x"},
		"format":         {"what the address suggests"},
		"team":           {"web"},
		"failed-deploys": {"yes"},
	}
	p := b.read(b.PostForm(host+"/ui/webhooks/do/notify", form))
	require.Equal(t, http.StatusUnprocessableEntity, p.status)
	require.Contains(t, p.text, "choose which messages it accepts")
	form.Set("format", "slack")
	p = b.read(b.PostForm(host+"/ui/webhooks/do/notify", form))
	require.Contains(t, p.text, "Created the notification")
	require.Contains(t, b.open("/ui/webhooks").text, "deploy.failed, deploy.paused, deploy.rolled_back")
	require.NotContains(t, p.text, "/hooks/x", "whoever knows the address can write there")
	p = b.submit(p.url+"/do/remove", nil)
	require.Contains(t, p.text, "There are no webhooks")
}
