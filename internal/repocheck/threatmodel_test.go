package repocheck

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/docs"
)

// code returns the sources of a package without tests.
func code(t *testing.T, dir string) string {
	t.Helper()
	files, err := filepath.Glob(dir + "/*.go")
	require.NoError(t, err)
	var all strings.Builder
	for _, f := range files {
		if !strings.HasSuffix(f, "_test.go") {
			text, err := os.ReadFile(f)
			require.NoError(t, err)
			all.Write(text)
		}
	}
	return all.String()
}

func page(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("docs/" + docs.Path(name))
	require.NoError(t, err)
	return string(text)
}

// Every cookie that the web interface sets is in the table of the threat model.
func TestThreatModel_NamesAllCookies(t *testing.T) {
	t.Chdir(root)
	text, ui := sectionOf(page(t, "threat-model"), "browsers"), code(t, "ui")
	require.NotEmpty(t, text)
	names := regexp.MustCompile(`(?:return |Cookie += |cookieName\(\) \+ )"([a-zA-Z_-]*perigee[a-z-]*|-sign-in-)"`).
		FindAllStringSubmatch(ui, -1)
	require.GreaterOrEqual(t, len(names), 7)
	for _, name := range names {
		require.Contains(t, text, "`"+name[1]+"`", "a cookie")
	}
	// If a cookie's name comes from elsewhere, the expression above may not find it.
	for _, set := range regexp.MustCompile(`http\.Cookie\{\s*Name: +([^,]+),`).FindAllStringSubmatch(ui, -1) {
		require.Contains(t, []string{"chunkName(name", "themeCookie", "noteCookie", "starCookie"}, set[1],
			"a new kind of cookie")
	}
}

// Access lists the operations that need a role in all teams, and the threat model those that need no
// token, as scheduler/httpapi/routes*.go have them.
func TestThreatModel_NamesRoutes(t *testing.T) {
	t.Chdir(root)
	files, err := filepath.Glob("scheduler/httpapi/routes*.go")
	require.NoError(t, err)
	var routes []byte
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		routes = append(routes, text...)
	}
	inAllTeams, public := map[string]string{}, []string{}
	all := regexp.MustCompile(`(?s)operation\{id: ([^,]+),\s+route: +"\S+ "?([^,]+),.*?perm:\s+(\w+)(?:\((\w+)\))?`).
		FindAllStringSubmatch(string(routes), -1)
	require.Len(t, all, strings.Count(string(routes), "operation{id: "))
	for _, o := range all {
		id, role, scope := strings.Trim(o[1], `"`), o[3], o[4]
		switch {
		case scope == "ofCluster":
			inAllTeams[id] = role
		case role == "anyone":
			public = append(public, id)
		}
	}
	documented := map[string]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| (`[a-z-]+`(?:, `[a-z-]+`)*) \\| .* \\| `([a-z]+)` \\|$").
		FindAllStringSubmatch(sectionOf(page(t, "access"), "roles"), -1) {
		for _, id := range strings.Split(row[1], ", ") {
			documented[strings.Trim(id, "`")] = row[2]
		}
	}
	require.Equal(t, inAllTeams, documented,
		"operations that need a role in all teams, in routes.go and docs/operators/access.md")

	text := sectionOf(page(t, "threat-model"), "the-network")
	names := map[string]string{
		"front": "`/`", "alive": "`/healthz`", "ready": "`/readyz`", "describe": "`/openapi.json`",
		"get-executor": "`perigee-executor`", "grant-uploads": "`/v1/executor/uploads`",
		"sign-download": "`/v1/executor/downloads`",
		"give-secrets":  "`/v1/executor/secrets`", "initTokenOp": "`/v1/tokens/init`",
		"push-repository": "`/v1/repositories/{repository}/push`", "accept-executor": "`/v1/executor/exec`",
		"get-registry-login": "`/v1/executor/registry-login`", "give-identity": "`/v1/executor/identity`",
		"get-discovery": "`/.well-known/openid-configuration`", "get-key-set": "`/.well-known/jwks.json`",
		"get-login": "`/v1/login`", "follow-endpoint-files": "`/v1/executor/endpoints`",
	}
	require.Len(t, public, len(names))
	for _, id := range public {
		require.Contains(t, names, id, "a new operation that needs no token: describe it in docs/operators/threat-model.md")
		require.Contains(t, text, names[id])
	}
}
