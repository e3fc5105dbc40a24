package httpapi_test

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

// examples returns the requests in the manual, with their responses.
func examples(t *testing.T) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, page := range []string{"../../docs/reference/api.md", "../../docs/reference/events.md"} {
		text, err := os.ReadFile(page)
		require.NoError(t, err)
		found := example.FindAllStringSubmatch(string(text), -1)
		require.Len(t, found, strings.Count(string(text), "$ curl "), "%s has an example that no test understands",
			page)
		for _, e := range found {
			all[e[1]] = e[2]
		}
	}
	return all
}

// Every operation has an example request that TestRequests_MatchDocumentation sends.
func TestRequests_CoverEveryOperation(t *testing.T) {
	t.Parallel()
	sent, err := os.ReadFile(requests)
	require.NoError(t, err)
	document, err := httpapi.OpenAPI()
	require.NoError(t, err)
	var d openAPISubset
	require.NoError(t, json.Unmarshal(document, &d))
	require.NotEmpty(t, d.Paths)
	for path, methods := range d.Paths {
		for method := range methods {
			require.True(t, requestFor(method, path).Match(sent), "%s has no request of %s %s", requests, method, path)
		}
	}
}

// requestFor matches a curl command for a route.
func requestFor(method, path string) *regexp.Regexp {
	with := `-X ` + strings.ToUpper(method) + ` `
	if method == "get" {
		with = `(?:-[iN] |-o \S+ )*`
	}
	return regexp.MustCompile(`(?m)^\$ curl (?:-i )?` + with + `['"]?127\.0\.0\.1:7300` +
		placeholder.ReplaceAllString(path, `[^/?'" ]+`) + `(?:[?'" ]|$)`)
}
