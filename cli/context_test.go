package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

// contextUser has signed in to qa and then prod. Their clusters echo their own name and the token that they got.
type contextUser struct {
	*testing.T
	dir  string
	urls *strings.Replacer
}

func newContextUser(t *testing.T) *contextUser {
	u := &contextUser{T: t, dir: t.TempDir()}
	var urls []string
	for _, name := range []string{"qa", "prod", "unnamed", "open"} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
			switch {
			case r.URL.Path == "/v1/login":
				json.NewEncoder(w).Encode(api.Login{Cluster: strings.TrimPrefix(name, "unnamed"), TokenRequired: name != "open"})
			case r.URL.Path == "/v1/tokens/init" && token != "first":
				json.NewEncoder(w).Encode(api.WrittenToken{Text: "first"})
			case token == "wrong":
				w.WriteHeader(http.StatusUnauthorized)
			case token == "moved" && name == "qa":
				http.Redirect(w, r, u.urls.Replace("@open/v1/whoami"), http.StatusFound)
			default:
				json.NewEncoder(w).Encode(api.Caller{Name: name + "<" + token + ">"})
			}
		}))
		t.Cleanup(s.Close)
		urls = append(urls, "@"+name, s.URL)
	}
	u.urls = strings.NewReplacer(urls...)
	u.expect("login @qa/ <q", 0, "Signed in to qa (@qa)")
	u.expect("login @prod <p", 0, "The current context is prod.")
	return u
}

// run runs a line of the form VARIABLE=VALUE… ARGUMENT… <INPUT.
func (u *contextUser) run(line string) (int, string) {
	line, input, _ := strings.Cut(u.urls.Replace(line), "<")
	args, environ := strings.Fields(line), []string{"XDG_CONFIG_HOME=" + u.dir}
	for strings.Contains(args[0], "=") {
		args, environ = args[1:], append(environ, args[0])
	}
	var out bytes.Buffer
	code := Run(u.Context(), args, Streams{In: strings.NewReader(input + "\n"), Out: &out, Err: &out, Environ: environ})
	return code, out.String()
}

func (u *contextUser) expect(line string, wantCode int, want string) {
	u.Helper()
	code, out := u.run(line)
	require.Equal(u, wantCode, code, "%s: %s", line, out)
	require.Contains(u, out, u.urls.Replace(want), line)
}

func TestContexts_SelectClusterAndToken(t *testing.T) {
	t.Parallel()
	u := newContextUser(t)
	u.expect("token whoami --api @open", 0, "open<>")
	u.expect("token init --save --code 1 --api @unnamed --token x", 0, "is in context 127.0.0.1:")
	for _, c := range []struct {
		settings string
		code     int
		want     string
	}{
		{"", 0, "prod<p>"},
		{"PERIGEE_CONTEXT=qa", 0, "qa<q>"},
		{"PERIGEE_CONTEXT=prod --context qa", 0, "qa<q>"},
		{"PERIGEE_CONTEXT=prod --api @qa", 0, "qa<q>"},
		{"--api @unnamed", 0, "unnamed<first>"},
		{"--api @prod/other", 0, "prod<>"},
		{"--token x", 0, "prod<x>"},
		{"PERIGEE_API=@qa", 0, "selects @qa, not the current context prod (@prod)\nqa<q>"},
		{"PERIGEE_API=@prod PERIGEE_TOKEN=x", 0, "overrides your sign-in to context prod\nprod<x>"},
		{"PERIGEE_TOKEN=x", exit.Usage, "may be for another cluster"},
		{"PERIGEE_API=@prod --context qa", exit.Usage, "remove one of them"},
		{"PERIGEE_API=@prod PERIGEE_CONTEXT=qa", exit.Usage, "remove one of them"},
		{"--api @prod --context qa", exit.Usage, "remove one of them"},
		{"--context prod --token=", exit.Usage, "--token is empty"},
		{"--context typo", exit.NotFound, `no context "typo"`},
	} {
		u.expect(c.settings+" token whoami", c.code, c.want)
	}
	u.expect("token init --code 1 --api @open", 0, "Using cluster @open.")
	u.expect("webhook remove w", exit.Usage, "Cluster prod (@prod): Remove webhook")
	u.expect("webhook remove w --api @open", exit.Usage, "Cluster @open: Remove webhook")
	u.expect("webhook remove w --api http://ann:secret@127.0.0.1:1", exit.Usage, "ann:xxxxx@")
	u.expect("login --context qa <moved", 0, "The current context is prod.")
	u.expect("token whoami --context qa", 0, "open<>")
}

func TestContexts_KeepASymbolicLink(t *testing.T) {
	t.Parallel()
	u := newContextUser(t)
	link, target := filepath.Join(u.dir, "perigee", "contexts.json"), filepath.Join(u.dir, "dotfiles.json")
	require.NoError(t, os.Rename(link, target))
	require.NoError(t, os.Symlink(target, link))
	u.expect("context use qa", 0, "qa")
	text, err := os.ReadFile(target)
	require.NoError(t, err)
	require.Contains(t, string(text), `"current": "qa"`)
}

func TestContexts_Lifecycle(t *testing.T) {
	t.Parallel()
	u := newContextUser(t)
	u.expect("login @qa <wrong", exit.Rejected, "rejected the sign-in")
	u.expect("login @qa <wrong", exit.Rejected, "credentials are for this cluster")
	u.expect("login @qa", exit.Usage, "needs a token")
	u.expect("login @qa <"+strings.Repeat("x", maxTokenBytes), exit.Usage, "more than")
	u.expect("login qa", exit.Usage, "https://HOST:PORT")
	u.expect("login @prod --context qa <p", exit.Conflict, "context qa (@qa) already exists")
	u.expect("PERIGEE_API=@prod context use qa", exit.Conflict, "unset PERIGEE_API")
	u.expect("PERIGEE_CONTEXT=prod context use qa", exit.Conflict, "unset PERIGEE_CONTEXT")
	u.expect("context show", 0, "@prod")
	u.expect("context use qa", 0, "qa (@qa)")
	u.expect("token init --save --code 1", 0, "cannot be saved")
	u.expect("token whoami", 0, "qa<q>")
	u.expect("logout", 0, "Signed out of qa")
	u.expect("token whoami", 0, "qa<>")
	u.expect("token init --save --code 1", 0, "is in context qa")
	u.expect("token whoami", 0, "qa<first>")
	u.expect("context remove qa", 0, "No context is current")
	u.expect("context show", exit.NotFound, "without a context")
	u.expect("PERIGEE_API=@prod login @unnamed <o", 0, "unset PERIGEE_API")
	u.expect("token whoami", 0, "unnamed<o>")
}

func TestContexts_File(t *testing.T) {
	t.Parallel()
	u := newContextUser(t)
	var logins sync.WaitGroup
	for i := range 10 {
		logins.Go(func() { u.run(fmt.Sprint("login @open --context parallel", i)) })
	}
	logins.Wait()
	_, out := u.run("context list")
	require.Equal(t, 10, strings.Count(out, "parallel"))
	u.expect("PERIGEE_CONTEXT=qa token whoami --api @open", exit.Usage, "select one with --context")

	path := filepath.Join(u.dir, "perigee", "contexts.json")
	require.NoError(t, os.WriteFile(path, []byte("{"), 0o600))
	u.expect("login @open", exit.Failed, "is damaged")
	require.NoError(t, os.Chmod(path, 0o644))
	u.expect("token whoami --context qa", exit.Invalid, "chmod 600")
	u.expect("PERIGEE_API=@qa PERIGEE_TOKEN=x token whoami", 0, "qa<x>")
}

func TestContexts_HintsOfDevSelectItsCluster(t *testing.T) {
	t.Parallel()
	for variable, want := range map[string]string{
		"":                 "perigee",
		"PERIGEE_API=prod": "PERIGEE_API=" + DefaultAPI + " perigee",
		"XDG_CONFIG_HOME=" + newContextUser(t).dir: "perigee --api " + DefaultAPI,
	} {
		require.Equal(t, want, (&app{Environ: []string{variable}}).commandFor("perigee", DefaultAPI))
	}
}

func TestContexts_EmptyFlagsSelectNothing(t *testing.T) {
	t.Parallel()
	u := newContextUser(t)
	u.expect("token whoami --context=", exit.Usage, "--context is empty")
	u.expect("token whoami --api=", exit.Usage, "--api is empty")
}

func TestContexts_WritesNameTheCluster(t *testing.T) {
	t.Parallel()
	u := newContextUser(t)
	u.expect("quota remove web", 0, "Using cluster prod (@prod).")
	_, out := u.run("token whoami")
	require.NotContains(t, out, "Using cluster")
}
