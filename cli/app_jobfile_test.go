package cli_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli"
)

const twoStages = `job: web/hello
kind: batch
variables: {githash: {required: true}}
command: ./hello-${githash}
resources: {cpus: 0.1, memory: 16MiB}
stages: {devel: {}, prod: {retries: 3}}
`

// command runs a command line that needs no scheduler, and returns its exit status and output.
func command(t *testing.T, in string, args ...string) (code int, out, errors string) {
	t.Helper()
	var o, e bytes.Buffer
	code = cli.Run(t.Context(), args, cli.Streams{In: strings.NewReader(in), Out: &o, Err: &e})
	return code, o.String(), e.String()
}

func jobFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "hello.yaml")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestValidateJSON(t *testing.T) {
	t.Parallel()
	path := jobFile(t, strings.Replace(twoStages, "retries: 3", "retires: 3", 1))
	code, out, errors := command(t, "", "validate", path, "--set", "githash=abc", "-o", "json")
	require.Equal(t, 3, code)
	require.Empty(t, errors, "all is in the JSON")
	var got struct {
		Valid    bool
		Problems []struct {
			File, Path, Message string
			Line, Column        int
			Context             []string
		}
	}
	require.NoError(t, json.Unmarshal([]byte(out), &got))
	require.False(t, got.Valid)
	require.Len(t, got.Problems, 1)
	p := got.Problems[0]
	require.Equal(t, path, p.File)
	require.Equal(t, []int{6, 28}, []int{p.Line, p.Column})
	require.Equal(t, "retires", p.Path)
	require.Contains(t, p.Message, `did you mean "retries"?`)
	require.Equal(t, []string{"in web/prod/hello"}, p.Context)

	code, out, _ = command(t, twoStages, "validate", "-", "--set", "githash=abc", "-o", "json")
	require.Zero(t, code)
	var valid struct {
		Valid bool
		Jobs  []struct {
			Job, Stage string
			Confirm    bool
		}
	}
	require.NoError(t, json.Unmarshal([]byte(out), &valid))
	require.True(t, valid.Valid)
	require.Len(t, valid.Jobs, 2)
	require.Equal(t, "web/prod/hello", valid.Jobs[1].Job)
	require.True(t, valid.Jobs[1].Confirm)
	require.False(t, valid.Jobs[0].Confirm)
}

func TestValidateExitStatus(t *testing.T) {
	t.Parallel()
	path := jobFile(t, twoStages)
	for _, c := range []struct {
		code     int
		wantText string
		args     []string
	}{
		{0, "", []string{path, "--set", "githash=abc"}},
		{0, "", []string{path, "--set", "githash=abc", "--stage", "prod"}},
		{2, "leave out one of them", []string{path, "--stage", "prod", "--all-stages"}},
		{2, "unknown flag", []string{path, "--stages", "prod"}},
		{3, "githash: has no value", []string{path}},
		{3, `no stage "test"`, []string{path, "--set", "githash=abc", "--stage", "test"}},
		{3, "no such file", []string{path + ".none"}},
		{3, "cannot be read", []string{path, "--set-file", "/no/such/file"}},
	} {
		code, _, errors := command(t, "", append([]string{"validate"}, c.args...)...)
		require.Equal(t, c.code, code, c.args)
		require.Contains(t, errors, c.wantText, c.args)
	}
}

func TestRender(t *testing.T) {
	t.Parallel()
	path := jobFile(t, twoStages)
	code, out, errors := command(t, "", "render", path, "--set", "githash=abc", "--all-stages", "-o", "json")
	require.Zero(t, code, errors)
	var specs []api.Spec
	require.NoError(t, json.Unmarshal([]byte(out), &specs))
	require.Len(t, specs, 2)
	require.Equal(t, "./hello-abc", specs[0].Command)
	require.Equal(t, 3, specs[1].Retries)

	code, second, _ := command(t, "", "render", path, "--set", "githash=abc", "--stage", "prod")
	require.Zero(t, code)
	code, same, errors := command(t, second, "render", "-")
	require.Zero(t, code, errors)
	require.Equal(t, second, same, "what is printed is a job file")
	require.NotContains(t, second, "${")

	code, yaml, _ := command(t, "", "render", path, "--set", "githash=abc", "--stage", "prod", "-o", "yaml")
	require.Zero(t, code)
	require.Equal(t, second, yaml)
}

func TestRenderReportsUnresolved(t *testing.T) {
	t.Parallel()
	code, out, errors := command(t,
		twoStages+"artifacts: [{uri: 'https://builds.example.com/a.pex', sha256_from: \"${uri}.sha256\"}]\n",
		"render", "-", "--stage", "devel", "--set", "githash=abc")
	require.Zero(t, code)
	require.Contains(t, out, "sha256_from: https://builds.example.com/a.pex.sha256 # read when deploying")
	require.Contains(t, errors, "1 checksum is not filled in")
}

func TestSchema(t *testing.T) {
	t.Parallel()
	code, out, _ := command(t, "", "schema")
	require.Zero(t, code)
	var schema struct {
		Schema     string `json:"$schema"`
		Properties map[string]any
	}
	require.NoError(t, json.Unmarshal([]byte(out), &schema))
	require.Equal(t, "https://json-schema.org/draft/2020-12/schema", schema.Schema)
	require.Contains(t, schema.Properties, "stages")
}

func TestValidate_WarnsOfValuesThatTheShellInterprets(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ command, declaration, value, want string }{
		{`get ${v}`, "", "/?a=1&b=2", `hello.yaml:5: command: the shell will interpret the & in the value of ${v}`},
		{`get 'a' \' ${v}`, "", "a;b", "the ; in"},
		{`get '${v}'`, "", "it's", "the ' in"},
		{`get "it's ${v}"`, "", "pa$word", "the $ in"},
		{`get ${v} --safe`, "", "#fff", "the # in"},
		{"get\nupdate: {before: 'migrate ${v}'}", "", "a&b", "update.before: the shell will interpret the &"},
		{`get ${v}`, "", "page#top", ""},
		{`get '${v}'`, "", "a&$b", ""},
		{`get "${v}"`, "", "it's a&b", ""},
		{`get ${v}`, "", "--fast --level=2", ""},
		{`get ${v}`, "pattern: '.*'", "a | b", ""},
		{`${v}`, "", "a | b", ""},
		{`[get, "-u${v}"]`, "", "a&b", ""},
	} {
		path := jobFile(t, "job: web/devel/hello\nkind: service\nresources: {cpus: 0.1, memory: 16MiB}\n"+
			"variables: {v: {required: true, "+test.declaration+"}}\ncommand: "+test.command+"\n")
		code, _, errs := command(t, "", "validate", path, "--set", "v="+test.value)
		require.Zero(t, code, errs)
		require.Contains(t, errs, test.want)
		require.Equal(t, test.want == "", errs == "", "%s: %s", test.command, errs)
	}
}

func TestValidate_WarnsIfTheStageOfATemplateOverridesTheFile(t *testing.T) {
	t.Parallel()
	template := jobFile(t, strings.Replace(twoStages, "retries: 3", "resources: {memory: 32MiB}", 1))
	validate := func(fields string, flags ...string) string {
		path := jobFile(t, "extends: "+template+"\n"+fields)
		code, out, errs := command(t, "", append([]string{"validate", path, "--set", "githash=1"}, flags...)...)
		require.Zero(t, code, errs)
		return out + errs
	}
	const larger = "resources: {memory: 1GiB}\n"
	want := "hello.yaml:2: resources.memory: has no effect in stage prod, since " + template + ":6 overrides it"
	require.Contains(t, validate(larger), want)
	require.Regexp(t, `"warnings": \[\s*".*has no effect`, validate(larger, "-o", "json"))
	require.NotContains(t, validate(larger, "--stage", "devel"), "warning:")
	require.NotContains(t, validate(larger+"stages: {prod: {resources: {memory: 2GiB}}}"), "warning:")
	require.NotContains(t, validate("resources: {cpus: 2, memory: 32MiB}"), "warning:")
}
