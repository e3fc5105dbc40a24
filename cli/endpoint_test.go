package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// TestEndpoints_Unit checks that the command in the example systemd unit is valid.
func TestEndpoints_Unit(t *testing.T) {
	t.Parallel()
	unit, err := os.ReadFile("../examples/routers/perigee-endpoints.service")
	require.NoError(t, err)
	started := regexp.MustCompile(`(?m)^ExecStart=/usr/bin/perigee ((?:.*\\\n)*.*)$`).FindSubmatch(unit)
	require.NotNil(t, started)
	var words []string
	for _, w := range word.FindAllString(strings.ReplaceAll(string(started[1]), "\\\n", ""), -1) {
		words = append(words, unquote.Replace(w))
	}
	command, rest, err := (&app{output: &output{}}).root(nil).Find(words)
	require.NoError(t, err)
	require.Equal(t, "perigee endpoint list", command.CommandPath())
	require.NoError(t, command.ParseFlags(rest))
	require.Equal(t, []string{"web/prod/*"}, command.Flags().Args())
	require.Equal(t, "nginx -t -q && systemctl reload nginx", command.Flag("exec").Value.String())
}

// TestEndpoints_BadInput checks that invalid selections are reported before a request is sent.
func TestEndpoints_BadInput(t *testing.T) {
	t.Parallel()
	for args, wantText := range map[string]string{
		"":                                       "or a --label",
		"web/prod":                               "write it as team/stage/name",
		"web/*":                                  "write it as team/stage/name",
		"web/prod/[":                             "is not a pattern",
		"web/prod/* -t nginx --file /tmp/{job}":  "there are {team}, {stage}, {name} and {port}",
		"web/prod/* -t traefik --exec true":      "--file",
		"web/prod/* --watch --file /tmp/x":       "--template",
		"web/prod/* --watch --file /tmp/x -t no": "neither a file nor a built-in template",
	} {
		var out, errs strings.Builder
		code := Run(t.Context(), append([]string{"endpoint", "list", "--api", "http://" + testport.Closed(t)},
			strings.Fields(args)...), Streams{Out: &out, Err: &errs})
		require.NotZero(t, code, args)
		require.Contains(t, errs.String(), wantText, args)
		require.NotContains(t, errs.String(), "no scheduler is reachable", args)
	}
}

// --port also applies to the table and to JSON.
func TestEndpoints_Port(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/endpoints/watch" {
			fmt.Fprint(w, `{"items":[]}`)
			return
		}
		fmt.Fprint(w, `data: {"whole":true,"services":[{"job":"web/prod/shop","ports":["http","admin"],"instances":[`+
			`{"task":"t1","host":"h1","ports":{"http":31000,"admin":31001},"ready_at":"2026-11-21T03:11:39Z"}]}]}`+"\n\n")
	}))
	t.Cleanup(server.Close)
	run := func(args ...string) (string, string) {
		var out, errs strings.Builder
		require.Zero(t, Run(t.Context(), append([]string{"endpoint", "list", "web/prod/*", "--api", server.URL}, args...),
			Streams{Out: &out, Err: &errs}), &errs)
		return out.String(), errs.String()
	}
	out, _ := run("--port", "admin")
	require.Contains(t, out, " admin=31001 ")
	out, _ = run("--port", "admin", "-o", "json")
	require.NotContains(t, out, "31000")
	out, errs := run("--port", "htpp")
	require.NotContains(t, out, "web/prod/shop")
	require.Contains(t, errs, "no service has a port htpp; their ports: admin, http")
}
