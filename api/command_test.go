package api

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func decodeBatch(fields string) (*Spec, error) {
	return DecodeSpec([]byte(`{"job":"a/b/c","kind":"batch","resources":{"cpus":1,"memory":"1GiB"},` + fields + `}`))
}

func validBatch(t *testing.T, fields string) *Spec {
	t.Helper()
	s, err := decodeBatch(fields)
	require.NoError(t, err, fields)
	return s
}

func TestCommands_Shorthands(t *testing.T) {
	t.Parallel()
	const check = `"image":"i","health":{"command":`
	for short, long := range map[string]string{
		`"command":["a","b"]`:           `"entrypoint":["a","b"]`,
		`"entrypoint":"a","args":["b"]`: `"entrypoint":["a"],"args":["b"]`,
		check + `["a"]}`:                check + `{"args":["a"]}}`,
		check + `{"command":["a"]}}`:    check + `{"args":["a"]}}`,
		check + `"a"}`:                  check + `{"command":"a"}}`,

		`"image":"i","after":[{"name":"h","command":["a"]}]`: `"image":"i","after":[{"name":"h","entrypoint":["a"]}]`,
	} {
		s := validBatch(t, short)
		require.Equal(t, validBatch(t, long), s)
		canonical, err := s.Canonical()
		require.NoError(t, err)
		again, err := DecodeSpec(canonical)
		require.NoError(t, err)
		require.Equal(t, s, again)
	}
	s, err := DecodeSpec([]byte(`{"job":"a/b/c","kind":"workflow",
		"tasks":{"t":{"command":["a"],"workdir":"x","resources":{"cpus":1,"memory":"1GiB"}}}}`))
	require.NoError(t, err)
	require.Equal(t, []string{"a"}, s.Part("t").Entrypoint)
}

func TestProcessSettings_Validation(t *testing.T) {
	t.Parallel()
	const image, plain = `"image":"i",`, `"command":"x",`
	const secret = image + `"secrets":{"PW":"a#b"},`
	validBatch(t, image+`"init":true,"hostname":"db-1","workdir":"image","drop_capabilities":["all","CAP_KILL"],
		"dns":{"servers":["::1"],"search":["."],"options":["ndots:2"]},"isolation":"shared","health":{"image":true},
		"files":{"/a":{"owner":"1:app"}},"volumes":[{"path":"/b","same_as":"/c","read_only":true},{"path":"/c"}],
		"env":{"discovery.type":"x","a-b":"x","PORT":"1","MESOS_NATIVE_JAVA_LIBRARY":"x"}`)
	for _, c := range [][2]string{
		{`"command":["a"],"entrypoint":["b"]`, "command: does not apply: entrypoint names the program"},
		{image + `"entrypoint":[]`, "entrypoint: has no program"},
		{`"entrypoint":[` + strings.Repeat(`"a",`, 1000) + `"a"]`, "at most 1000"},
		{plain + `"health":{"command":{"command":"a","args":["b"]}}`, "health.command.command: does not apply"},
		{image + `"sidecars":[{"name":"s","command":"x","health":{"image":true}}]`, "no image of its own"},
		{plain + `"workdir":"a/../.."`, "workdir: must not have .."},
		{plain + `"workdir":"//proc/1"`, "workdir: must not be in /proc"},
		{plain + `"workdir":"image"`, "write ./image"},
		{plain + `"init":true`, "init: does not apply"},
		{plain + `"isolation":"shared"`, "isolation: does not apply"},
		{plain + `"files":{"a":{"owner":"b"}}`, "owner: does not apply"},
		{plain + `"env":{"PORT_A":"1"}`, "move it to env_templates"},
		{plain + `"env_templates":{"A":"$(PERIGEE_SECRETS)"}`, "no such variable"},
		{plain + `"env":{"B":""},"env_templates":{"A":"` + strings.Repeat("$(B)", 2001) + `"}`, "too many"},
		{image + `"hostname":"` + strings.Repeat("a", 65) + `"`, "up to 64"},
		{image + `"dns":{"servers":["ns1"]}`, "not an IP address"},
		{image + `"dns":{"search":["a\nb"]}`, "not a host name"},
		{image + `"dns":{"options":["a b"]}`, "not a resolver option"},
		{image + `"dns":{"search":[` + strings.Repeat(`"a",`, 32) + `"a"]}`, "at most 32"},
		{image + `"drop_capabilities":["CHOWM"]`, `did you mean "CHOWN"`},
		{image + `"secrets":{"A":{"from":"a#b","owner":"b"}}`, "only a file has an owner"},
		{image + `"volumes":[{"path":"/a","same_as":"/a"}]`, "is not the path of a scratch"},
		{image + `"volumes":[{"path":"/a","same_as":"/b","host":"/b"},{"path":"/b"}]`, "cannot be combined"},
		{image + `"volumes":[{"path":"/a","same_as":"/b"},{"path":"/b","host":"/b"}]`, "directory of the agent"},
		{secret + `"health":{"command":["a","$(PW)"]}`, "health.command.args[1]: has the secret PW"},
		{secret + `"env_templates":{"U":"$(PW)"},"entrypoint":["a","$(U)"]`, "entrypoint[1]: has the secret PW"},
	} {
		_, err := decodeBatch(c[0])
		require.ErrorContains(t, err, c[1], c[0])
	}
}

func TestProcessSettings_Warnings(t *testing.T) {
	t.Parallel()
	for _, c := range [][2]string{
		{`"command":"x","env":{"a.b":"c"}`, "may drop variables"},
		{`"command":["x","$PORT"]`, "entrypoint[1] has $PORT"},
		{`"entrypoint":"x y"`, "one word with spaces"},
		{`"command":"x","workdir":"$HOME/app"`, `workdir is "$HOME/app", which nothing expands`},
		{`"command":"x","sidecars":[{"name":"s","command":"y","health":{"command":["CMD","true"]}}]`,
			"sidecars[0].health.command.args[0] is CMD, as in a Compose file"},
		{`"image":"i","secrets":{"A":"a#b"},"files":{"f":{"template":true,"content":"$(A)$(A)"}}`, "files.f has $(A)"},
		{`"image":"i","env_templates":{"A":"a","B":"$(A)"}`, "cannot refer to each other"},
	} {
		warnings := validBatch(t, c[0]).Warnings()
		require.Len(t, warnings, 1, c[0])
		require.Contains(t, warnings[0], c[1])
	}
}

func TestTemplates_FillInTheJobsVariables(t *testing.T) {
	t.Parallel()
	d := Definition{Spec: *validBatch(t, `"image":"i","env":{"db.user":"$(B)","B":"b","agent.rack":"x"},
		"secrets":{"pw":{"from":"a#b","file":true}},"env_templates":{"F":"$(PERIGEE_SECRETS)$(PERIGEE_VALUES)"}`)}
	require.Equal(t, "$(B) b $(date) ", FillTemplate("$(db.user) $(B) $(date) $(agent.rack)", d.TemplateValues("")))
}

func TestVariables_Port(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]string{
		`"ports":{"admin":9000,"http":3000}`:           "3000",
		`"ports":["admin","http"]`:                     "31000",
		`"ports":["admin","http"],"env":{"PORT":"80"}`: "80",
	} {
		d := Definition{Spec: *validBatch(t, `"image":"i",`+fields),
			Ports: map[string]uint32{"admin": 31000, "http": 1},
			Image: &ImageConfig{Env: map[string]string{"PORT": "3000"}}}
		require.Equal(t, want, d.Variables("")["PORT"], fields)
	}
}

func TestDiff_MasksDottedVariables(t *testing.T) {
	t.Parallel()
	changes := Diff(Spec{}, Spec{Env: map[string]string{"shop.api.key": "hunter2hunter2"}})
	require.Equal(t, "***", changes[0].New)
}

func TestWithImageHealth(t *testing.T) {
	t.Parallel()
	const second = Duration(time.Second)
	check := &CommandCheck{Command: "probe"}
	image := &ImageConfig{Health: &Health{Command: check, Interval: 30 * second, Timeout: second, Failures: 2}}
	s := validBatch(t, `"command":"x","sidecars":[{"name":"s","image":"i","health":{"image":true,"interval":"2s"}}]`)
	full := s.WithDefaults().WithImageHealth(&ImageConfig{Processes: map[string]*ImageConfig{"s": image}})
	require.Equal(t, &Health{Command: check, Interval: 2 * second, Timeout: second, Startup: 6 * second, Failures: 2},
		full.Sidecars[0].Health)
	require.True(t, s.Sidecars[0].Health.Image, "the original is unchanged")
}
