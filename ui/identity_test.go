package ui_test

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
)

func TestIdentity_ShowsProblemsAndGrantsRoles(t *testing.T) {
	t.Parallel()
	noKeys := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Write([]byte("{}"))
	}))
	defer noKeys.Close()
	s := newSite(t, "")
	s.config.Secrets.Key, s.config.Identity.Issuer = filepath.Join(t.TempDir(), "key"), noKeys.URL
	_, err := secrets.AddKey(s.config.Secrets.Key)
	require.NoError(t, err)
	s.config.Access.OIDC.Grants = "perigee-{team}-devs=admin:{team}"
	s.restart()
	b := s.browse()
	b.signIn("/ui")
	require.Eventually(t, func() bool {
		text := b.open("/ui").text
		return strings.Contains(text, "upload the files") && strings.Contains(text, `href="/ui/identity"`)
	}, time.Minute, 20*time.Millisecond, "the start page links to the problem")
	require.Regexp(t, "(?s)upload the files.*<td>active</td>", b.open("/ui/identity").text)

	form := url.Values{"job": {"web/prod/ci"}, "team": {"web"}, "role": {"deployer"}, "stages": {"prod, devel"}}
	require.Contains(t, b.submit("/ui/identity/do/grant", form).text, "repeat this with force")
	form.Set("force", "on")
	require.Contains(t, b.submit("/ui/identity/do/grant", form).text, "web (devel, prod)")
	p := b.submit("/ui/identity/do/remove?job=web/prod/ci&team=web", nil)
	require.Contains(t, p.text, "Removed the role of web/prod/ci in web.")
	require.NotContains(t, p.text, "web (devel, prod)")
}
