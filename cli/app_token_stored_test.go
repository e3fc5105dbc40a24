package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

// newTokenUser starts a cluster of @leader and @standby behind @proxy. The test fails if others get a token.
func newTokenUser(t *testing.T) (u *contextUser, stopLeader func()) {
	u = &contextUser{T: t, dir: t.TempDir()}
	var urls []string
	for _, name := range []string{"foreign", "other", "open", "moved", "proxy", "standby", "leader"} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			token, reply := r.Header.Get("Authorization"), json.NewEncoder(w).Encode
			if name == "foreign" || name == "other" || name == "open" {
				assert.Empty(t, token, "%s at %s", r.URL, name)
			}
			switch {
			case name == "foreign":
				w.WriteHeader(http.StatusUnauthorized)
			case name == "moved":
				http.Redirect(w, r, u.urls.Replace("@other")+r.URL.Path, http.StatusTemporaryRedirect)
			case r.URL.Path == "/v1/login":
				reply(api.Login{Cluster: "prod", TokenRequired: name != "open"})
			case r.URL.Path == "/v1/tokens/init":
				reply(api.WrittenToken{Text: "admin"})
			case token != "Bearer admin" && name != "open":
				w.WriteHeader(http.StatusUnauthorized)
			case r.URL.Path == "/v1/schedulers":
				reply(api.Page[api.Scheduler]{Items: []api.Scheduler{
					{Address: u.urls.Replace("@leader")}, {Address: u.urls.Replace("@standby")},
				}})
			default:
				reply(api.Caller{Name: "ann at " + name})
			}
		}))
		t.Cleanup(s.Close)
		urls, stopLeader = append(urls, "@"+name, s.URL), s.Close
	}
	u.urls = strings.NewReplacer(urls...)
	return u, stopLeader
}

func TestStoredToken_SavedInAContext(t *testing.T) {
	t.Parallel()
	for _, save := range []string{"token init --save --code 1 --api @leader", "login @leader <admin"} {
		u, stopLeader := newTokenUser(t)
		u.expect(save, 0, "prod")
		u.expect("token whoami --api @leader", 0, "ann at leader")
		stopLeader()
		u.expect("token whoami --api @standby", 0, "ann at standby")
		u.expect("token whoami --api @standby --context prod", 0, "ann at standby")
		u.expect("token whoami --api @other", exit.Rejected, "perigee login")
		u.expect("token whoami --api @proxy", exit.Rejected, "perigee context add-url")
		u.expect("context add-url prod @proxy", 0, "@proxy")
		u.expect("token whoami --api @proxy", 0, "ann at proxy")
		u.expect("logout prod", 0, "Signed out")
		u.expect("token whoami --api @standby", exit.Rejected, "perigee login")
	}
}

func TestStoredToken_SaveWritesTheFileThatScriptsUse(t *testing.T) {
	t.Parallel()
	const save = "token init --save --code 1 --api @leader"
	u, _ := newTokenUser(t)
	path := filepath.Join(u.dir, "perigee", "token")
	u.expect(save, 0, path)
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, "admin\n", string(text))
	u.expect("token whoami --api @other", exit.Rejected, "token.urls")
	u.expect(save, 0, "cannot be saved")
	u.expect("token init --save --code 1 --api @proxy", 0, "keeps the token that it has")

	require.NoError(t, os.WriteFile(path, []byte("replaced"), 0o600))
	u.expect("token whoami --api @leader", exit.Rejected, "perigee login")
	require.NoError(t, os.Remove(path))
	u.expect("token whoami --context prod", 0, "ann at leader")
	u.expect(save, 0, "is in "+path)

	u.expect("context remove prod", 0, "is removed")
	require.NoFileExists(t, path)
}

func TestStoredToken_FileIsPinnedToItsCluster(t *testing.T) {
	t.Parallel()
	u, stopLeader := newTokenUser(t)
	require.NoError(t, os.Mkdir(filepath.Join(u.dir, "perigee"), 0o700))
	write := func(name, text string) {
		require.NoError(t, os.WriteFile(filepath.Join(u.dir, "perigee", name), []byte(u.urls.Replace(text)), 0o600))
	}
	write("token", "wrong")
	u.expect("token whoami --api @foreign", exit.Rejected, "token.urls")
	u.expect("token whoami --api @proxy", exit.Rejected, "perigee login")
	for _, text := range []string{"admin\r\n", "\ufeffadmin\r\n", "\xff\xfea\x00d\x00m\x00i\x00n\x00\r\x00\n\x00"} {
		write("token", text)
		u.expect("token whoami --api @open", 0, "ann at open")
		u.expect("token whoami --api @leader", 0, "ann at leader")
	}
	u.expect("token init --save --code 1 --api @leader", 0, "cannot be saved")
	stopLeader()
	u.expect("token whoami --api @standby", 0, "ann at standby")
	u.expect("token whoami --api @other", exit.Rejected, "token.urls")
	u.expect("token whoami --api @proxy", exit.Rejected, "token.urls")
	write("token.urls", "\ufeff@proxy/\r\n@moved\r\n")
	u.expect("token whoami --api @proxy", 0, "ann at proxy")
	u.expect("token whoami --api @moved", exit.Rejected, "redirects to @other")
}

func TestToken_DoesNotFollowRedirects(t *testing.T) {
	t.Parallel()
	u, _ := newTokenUser(t)
	for _, token := range []string{"PERIGEE_TOKEN=admin", "PERIGEE_TOKEN_FILE=" + file(t, "admin")} {
		u.expect(token+" job list --api @moved", exit.Rejected, "redirects to @other")
	}
	u.expect("import marathon @moved --header Authorization:x --jobs a/b --dir "+u.dir+"/jobs", 1,
		"do not follow a redirect")
}

func TestMayShareCredentials(t *testing.T) {
	t.Parallel()
	require.True(t, mayShareCredentials("https://a", "https://b"))
	require.True(t, mayShareCredentials("http://localhost", "http://b"))
	require.False(t, mayShareCredentials("https://a", "http://b"))
	require.False(t, mayShareCredentials("http://a", "http://127.0.0.1:7300"))
}
