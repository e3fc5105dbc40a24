package ui_test

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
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

func TestNotify_PutsErrorsBesideTheirFields(t *testing.T) {
	t.Parallel()
	s, _ := newOpenSite(t)
	p := s.browse().submit("/ui/webhooks/do/notify", url.Values{"url": {"nonsense"}, "team": {"web"}})
	require.Regexp(t, `name="url" value="nonsense"[^>]*><span class="invalid">`, p.text)

	form := url.Values{"url": {"https://hooks.slack.com/services/x"}, "team": {"web"}, "format": {"slack"}}
	b := s.browse()
	p = b.read(b.PostForm(p.url, form))
	require.Regexp(t, `aria-invalid="true">[^<]*</label><p class="invalid">Choose what`, p.text)
}

func TestEnableWebhook_SkipsNoEventUnlessAsked(t *testing.T) {
	t.Parallel()
	markup := renderOver(t, "/ui/webhooks/w1/do/enable", map[string]any{
		"/v1/webhooks/w1": api.Webhook{State: api.WebhookDisabled, Actions: api.Actions{"enable-webhook"}},
	})
	require.Equal(t, "yes", formOf(page{markup: markup}).Get("replay"))
}
