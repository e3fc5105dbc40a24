package ui_test

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
)

// Users who may deploy a team's jobs can set its secrets in the UI, which never shows a value, not even in a rejected
// form.
func TestSecrets_AreSetAndNotShown(t *testing.T) {
	t.Parallel()
	s := newSite(t, "hush")
	s.config.Secrets.Key = filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(s.config.Secrets.Key, []byte(secrets.NewKey()+"\n"), 0o600))
	s.restart()
	b := s.browse()
	require.Contains(t, b.signIn("/ui/secrets").text, `href="/ui/secrets/do/set"`)
	send := func(path string, form url.Values) page {
		t.Helper()
		p := b.submit(path, form)
		require.NotContains(t, p.text, "hunter")
		return p
	}
	p := send("/ui/secrets/do/set", url.Values{
		"secret": {"web/database"}, "field": {"user"}, "value": {"shop"},
		"other_field": {"password"}, "other_value": {"hunter2\r\n"},
	})
	require.Equal(t, host+"/ui/secrets/web/database", p.url, p.text)
	require.Contains(t, p.text, "Stored web/database (version 1).")
	require.Contains(t, p.text, `href="/ui/secrets/web/database/do/set"`)

	const setPath = "/ui/secrets/web/database/do/set"
	p = send(setPath, url.Values{"=password": {"hunter2"}, "=user": {""}, "other_field": {""}, "other_value": {""}})
	require.Contains(t, p.text, "web/database had these values already, in version 1",
		"the end of a copied line is no part of the value")
	p = send(setPath, url.Values{"=password": {"hunter3"}, "other_field": {""}, "other_value": {"hunter4"}})
	require.Equal(t, http.StatusUnprocessableEntity, p.status)
	require.Contains(t, p.text, "Name the field of this value")
	p = send(setPath, url.Values{"=password": {"hunter3"}, "other_field": {"key"}, "other_value": {"hunter4\r\nhunter5\r\n"}})
	require.Contains(t, p.text, "Stored web/database (version 2).")

	p = send("/ui/secrets/do/set", url.Values{
		"secret": {"other/database"}, "field": {"password"}, "value": {"hunter2"},
	})
	require.Equal(t, http.StatusUnprocessableEntity, p.status)
	require.Contains(t, p.text, "other")
	require.Equal(t, http.StatusNotFound, b.open("/ui/secrets/other/database").status)

	p = send("/ui/secrets/web/database/do/remove", url.Values{})
	require.Equal(t, host+"/ui/secrets", p.url, p.text)
	require.Contains(t, p.text, "There are no secrets.")
}
