package security

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
	"github.com/perigee-sched/perigee/internal/testsupport/vaulttest"
	"github.com/perigee-sched/perigee/scheduler/auth/oidc/oidctest"
)

// logIn runs perigee login. browse gets the URL that it prints, and returns what the user pastes.
func logIn(l e2e.Laptop, browse func(page string) string, args ...string) string {
	l.Helper()
	c := l.Command(append([]string{"login"}, args...)...)
	in, err := c.StdinPipe()
	require.NoError(l, err)
	out, err := c.StdoutPipe()
	require.NoError(l, err)
	c.Stderr = c.Stdout
	require.NoError(l, c.Start())
	var text bytes.Buffer
	for lines := bufio.NewScanner(io.TeeReader(out, &text)); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "  http") {
			_, _ = io.WriteString(in, browse(strings.TrimSpace(lines.Text()))) // it may have ended already
		}
	}
	_ = c.Wait() // callers check the text
	return text.String()
}

func TestLogin_BrowserAndRefresh(t *testing.T) {
	t.Parallel()
	issuer, callback := oidctest.New(t), testport.Address(t)
	issuer.Rotate("k1", oidctest.RSA(t))
	issuer.Register(oidctest.Client{ID: "cli", ReturnTo: "http://" + callback + "/callback"})
	g := e2e.StartSecureCluster(t, 1, "--cluster", "qa", "--access-oidc-issuer", issuer.URL,
		"--access-oidc-audience", "web", "--access-oidc-cli-client-id", "cli", "--access-oidc-grants", "ops=admin:*")
	l, address := e2e.Laptop{T: t, Home: t.TempDir()}, g.Schedulers[0].URL
	_, port, _ := strings.Cut(callback, ":")
	login := func() string {
		return logIn(l, func(page string) string {
			resp, err := http.Get(page)
			require.NoError(t, err)
			require.NoError(t, resp.Body.Close())
			return ""
		}, address, "--ca", g.Authority.File, "--callback-port", port)
	}
	// Tokens have just expired, which the scheduler's leeway allows. So every request refreshes the session.
	issuer.EnableRefresh(time.Second, true)
	issuer.Advance(time.Since(issuer.Clock()) - 2*time.Second)

	issuer.RejectSignIns("access_denied")
	require.Contains(t, login(), "rejected the sign-in: access_denied")
	issuer.SetUserClaims(map[string]any{"nonce": "old"})
	require.Contains(t, login(), "the ID token of another sign-in")
	require.Contains(t, logIn(l, func(string) string { return "http://127.0.0.1/callback?code=1&state=old\n" },
		address, "--ca", g.Authority.File), "not the result of this sign-in")
	require.Contains(t, l.Expect(0, "context", "list"), "No contexts")
	issuer.SetUserClaims(map[string]any{"groups": "ops"})
	require.Contains(t, login(), "Signed in to qa ("+address+") as ann.")

	// The issuer ends the session if a refresh token is used twice.
	outputs := make([][]byte, 6)
	var commands sync.WaitGroup
	for i := range outputs {
		commands.Go(func() { outputs[i], _ = l.Command("token", "whoami").CombinedOutput() })
	}
	commands.Wait()
	for _, out := range outputs {
		require.Regexp(t, `^ann\n +admin`, string(out))
	}
	issuer.Down.Store(true)
	require.Contains(t, l.Expect(6, "token", "whoami"), "error: context qa: query the issuer")
	issuer.Down.Store(false)
	token := strings.Fields(l.Expect(0, "token", "create", "*", "viewer", "-m", "bob"))

	// A copy of the file is useless after a logout.
	path := filepath.Join(l.Home, ".config/perigee/contexts.json")
	copied, err := os.ReadFile(path)
	require.NoError(t, err)
	l.Expect(0, "logout")
	require.NoError(t, os.WriteFile(path, copied, 0o600))
	require.Contains(t, l.Expect(8, "event", "list", "-f"), "sign in again with `perigee login --context qa`")

	require.Contains(t, l.Expect(0, "login", "--token", token[len(token)-1]), "as bob")
	l.Expect(0, "endpoint", "list", "web/*/*")
	l.Expect(0, "logout")
	require.Contains(t, l.Expect(8, "token", "whoami"), "perigee login")
}

// Vault is a real issuer. The user is in an SSH session, and pastes the redirect.
func TestLogin_Vault(t *testing.T) {
	t.Parallel()
	vault := vaulttest.Start(t)
	vault.Write("sys/auth/userpass", map[string]any{"type": "userpass"})
	vault.Write("auth/userpass/users/ann", map[string]any{"password": "of-tests"})
	vault.Write("identity/oidc/client/cli", map[string]any{
		"client_type": "public", "assignments": "allow_all", "redirect_uris": "http://127.0.0.1/callback",
	})
	var clientID string
	require.NoError(t, json.Unmarshal(vault.Do("GET", "identity/oidc/client/cli").Data["client_id"], &clientID))
	issuer := vault.URL + "/v1/identity/oidc/provider/default"
	g := e2e.StartSecureCluster(t, 1, "--access-oidc-issuer", issuer, "--access-oidc-audience", "web",
		"--access-oidc-cli-client-id", clientID)
	l := e2e.Laptop{T: t, Home: t.TempDir()}
	out := logIn(l, func(page string) string { // as the script of Vault's page does
		u, err := url.Parse(page)
		require.NoError(t, err)
		req, err := http.NewRequest("GET", issuer+"/authorize?"+u.RawQuery, nil)
		require.NoError(t, err)
		ann := vault.Write("auth/userpass/login/ann", map[string]any{"password": "of-tests"})
		req.Header.Set("X-Vault-Token", ann.Auth.Token)
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		var grant map[string]string
		require.NoError(t, json.NewDecoder(resp.Body).Decode(&grant))
		require.Contains(t, grant, "code")
		return u.Query().Get("redirect_uri") + "?code=" + grant["code"] + "&state=" + grant["state"] + "\n"
	}, g.Schedulers[0].URL, "--ca", g.Authority.File, "--context", "prod", "--no-browser")
	require.Contains(t, out, "Signed in to prod")
	require.Contains(t, out, "has no role in this cluster")
	require.Contains(t, l.Expect(0, "token", "whoami", "-o", "json"), issuer)
	l.Expect(0, "logout")
	stored, err := os.ReadFile(filepath.Join(l.Home, ".config/perigee/contexts.json"))
	require.NoError(t, err)
	require.NotContains(t, string(stored), "token")
}
