package api

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const diffBase = `{"job":"web/prod/site","kind":"service","command":"./serve","resources":{"cpus":1,"memory":"64MiB"},
	"artifacts":[{"uri":"http://a/one","sha256":"` + zeros + `"}],"env":{"DB_URL":"one","SAME":"x"},"ports":["http"],
	"health":{"http":{"port":"http"}},"labels":{"a.b":"1"},"owners":["ann"],"update":{"batch":1}}`

const zeros = "0000000000000000000000000000000000000000000000000000000000000000"

// diffLines returns the differences between two specs, given as JSON, one per line.
func diffLines(t *testing.T, from, to string) []string {
	t.Helper()
	old, err := DecodeSpec([]byte(from))
	require.NoError(t, err)
	now, err := DecodeSpec([]byte(to))
	require.NoError(t, err)
	var lines []string
	for _, c := range Diff(*old, *now) {
		a, err := json.Marshal(c.Old)
		require.NoError(t, err)
		b, err := json.Marshal(c.New)
		require.NoError(t, err)
		line := fmt.Sprintf("%s %s -> %s", c.Field, a, b)
		if !c.Restart {
			line += " in place"
		}
		lines = append(lines, line)
	}
	return lines
}

func TestDiff(t *testing.T) {
	for _, c := range []struct {
		name, old, new string
		want           []string
	}{
		{"nothing", `"x"`, `"x"`, nil},
		{"a quantity is printed as written", `"memory":"64MiB"`, `"memory":"2GiB"`,
			[]string{`resources.memory "64MiB" -> "2GiB"`}},
		{"the same amount in other words", `"memory":"64MiB"`, `"memory":67108864`, nil},
		{"a default that is written out", `"owners"`, `"instances":1,"stop":{"grace":"10s"},"owners"`, nil},
		{"an entry of a map", `"DB_URL":"one"`, `"DB_URL":"two","NEW":""`,
			[]string{`env.DB_URL "one" -> "two"`, `env.NEW null -> ""`}},
		{"all entries of a map go", `{"DB_URL":"one","SAME":"x"}`, `{}`,
			[]string{`env.DB_URL "one" -> null`, `env.SAME "x" -> null`}},
		{"a name with a dot", `"a.b":"1"`, `"a.b":"2"`, []string{`labels["a.b"] "1" -> "2"`}},
		{"a part of an artifact", `http://a/one`, `http://a/two`,
			[]string{`artifacts[0].uri "http://a/one" -> "http://a/two"`, `artifacts[0].name "one" -> "two"`}},
		{"one more artifact", `"}],"env"`, `"},{"uri":"file:///x"}],"env"`,
			[]string{`artifacts[1] null -> {"executable":true,"name":"x","unpack":false,"uri":"file:///x"}`}},
		{"one artifact less", `"artifacts":[{"uri":"http://a/one","sha256":"` + zeros + `"}],`, `"artifacts":[],`,
			[]string{
				`artifacts [{"copy":true,"executable":true,"name":"one","sha256":"` + zeros +
					`","unpack":false,"uri":"http://a/one"}] -> null`,
			}},
		{"a list of names is one value", `["http"]`, `["http","admin"]`,
			[]string{`ports ["http"] -> ["http","admin"]`}},
		{"a check goes, and readiness with it", `"health":{"http":{"port":"http"}},`, ``, []string{
			`health {"failures":3,"http":{"path":"/healthz","port":"http","scheme":"http"},"interval":"5s","startup":"1m","timeout":"5s"} -> null`,
			`ready.successes 1 -> null`, `ready.after "0s" -> "5s"`}},
		{"a field was not set", `"command"`, `"priority":5,"command"`, []string{`priority null -> 5`}},
		{"instances, owners and all of update need no restart", `"owners":["ann"],"update":{"batch":1}`,
			`"instances":3,"owners":["bob"],"update":{"batch":[1,"10%"],"deadline":"1h"}`,
			[]string{
				`instances 1 -> 3 in place`, `update.batch ["1"] -> ["1","10%"] in place`,
				`update.deadline "10m" -> "1h" in place`, `owners ["ann"] -> ["bob"] in place`,
			}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			require.Contains(t, diffBase+`"x"`, c.old)
			require.Equal(t, c.want, diffLines(t, diffBase, strings.Replace(diffBase, c.old, c.new, 1)))
		})
	}
}

func TestDiffOfCron(t *testing.T) {
	const cron = `{"job":"web/prod/tick","kind":"cron","command":"./tick","resources":{"cpus":1,"memory":"64MiB"},"schedule":{"cron":"0 3 * * *"},"parameters":{"n":{"type":"int","default":"1"}}}`
	require.Equal(t, []string{
		`schedule.zone "UTC" -> "Europe/Berlin" in place`, `parameters.n.default "1" -> "2" in place`,
	},
		diffLines(t, cron,
			strings.NewReplacer(`* * *"`, `* * *","zone":"Europe/Berlin"`, `"default":"1"`,
				`"default":"2"`).Replace(cron)),
		"no task of a cron is replaced: the next run is told")
}

// A plan is printed where many can read it, such as the log of a build.
func TestDiff_HidesSecrets(t *testing.T) {
	t.Parallel()
	before := Spec{Job: "a/b/c", Kind: KindService, Command: "./run --password old-5ecre7",
		Env:        map[string]string{"DB_PASSWORD": "old-5ecre7", "DB": "pg://u:old-5ecre7@db", "VERSION": "1"},
		Artifacts:  []Artifact{{URI: "https://s3/a.pex?X-Amz-Signature=old-5ecre7"}},
		Balancer:   &Balancer{Options: map[string]any{"auth": map[string]any{"token": 1.0}}},
		Parameters: map[string]Parameter{"api_key": {Default: new("old-5ecre7")}}}
	now := Spec{Job: "a/b/c", Kind: KindService, Command: "./run --password new-5ecre7",
		Env: map[string]string{
			"DB_PASSWORD": "new-5ecre7", "DB": "pg://u:new-5ecre7@db", "VERSION": "2", "API_TOKEN": "new-5ecre7",
		},
		Artifacts:  []Artifact{{URI: "https://s3/a.pex?X-Amz-Signature=new-5ecre7"}},
		Balancer:   &Balancer{Options: map[string]any{"auth": map[string]any{"token": 2.0}}},
		Parameters: map[string]Parameter{"api_key": {Default: new("new-5ecre7")}}}
	shown := map[string]string{}
	for _, c := range Diff(before, now) {
		shown[c.Field] = fmt.Sprintf("%v -> %v", c.Old, c.New)
		require.Equal(t, c.Field != "env.VERSION", c.Hidden, c.Field)
	}
	require.Equal(t, map[string]string{
		"command": "./run --password *** -> ./run --password ***", "env.DB_PASSWORD": "*** -> ***",
		"env.DB":      "pg://u:***@db -> pg://u:***@db",
		"env.VERSION": "1 -> 2", "env.API_TOKEN": "<nil> -> ***",
		"artifacts[0].uri":      "https://s3/a.pex?X-Amz-Signature=*** -> https://s3/a.pex?X-Amz-Signature=***",
		"balancer.options.auth": "map[token:***] -> map[token:***]", "parameters.api_key.default": "*** -> ***",
	}, shown)
}

// A user who may not deploy the job sees a masked spec, and a saved copy of it cannot be deployed by mistake.
func TestSpec_WithoutSecrets(t *testing.T) {
	t.Parallel()
	const text = `{"job":"a/b/c","kind":"service","command":"./run --password 5ecre7","setup":["TOKEN=5ecre7 ./prepare"],
		"sidecars":[{"name":"a","command":"./a --token=5ecre7","health":{"command":{"command":"./check --token=5ecre7"}}}],"after":[{"name":"b","command":"./b --token=5ecre7"}],"env":{"DB_PASSWORD":"5ecre7","VERSION":"1"},
		"artifacts":[{"uri":"https://u:5ecre7@s3/a.pex?sig=5ecre7","sha256":"` + zeros + `"}],"ports":["http"],"resources":{"cpus":1,"memory":"64MiB"},
		"health":{"command":{"command":"./check --token=5ecre7"}},"balancer":{"groups":["g"],"path":"/","options":{"auth":{"password":"5ecre7"}}},
		"update":{"strategy":"canary","steps":[{"instances":1,"checks":{"gate":{"url":"https://gate/?key=5ecre7"}}}]}}`
	spec, err := DecodeSpec([]byte(text))
	require.NoError(t, err)
	require.Empty(t, spec.Validate())
	shown, err := json.Marshal(spec.WithoutSecrets())
	require.NoError(t, err)
	require.NotContains(t, string(shown), "5ecre7")
	require.Contains(t, string(shown), `"VERSION":"1"`)
	whole, err := json.Marshal(spec)
	require.NoError(t, err)
	require.Equal(t, 11, strings.Count(string(whole), "5ecre7"), "the spec itself is unchanged")
	_, err = DecodeSpec(shown)
	var invalid Invalid
	require.ErrorAs(t, err, &invalid)
	require.Len(t, invalid, 10, "one for each field with a secret")
}

func TestValidate_TellsMasksFromAsterisks(t *testing.T) {
	t.Parallel()
	const token = "ghp_0123456789abcdefgh"
	for at, fields := range map[string]string{
		"setup[0]":        `"setup":["sed s/password=.*/password=***/ ` + token + `"]`,
		"env.A":           `"env":{"A":"*** ` + token + `"}`,
		"files.a.content": `"files":{"a":"/*** A ***/\npassword: ***\nsecret: ` + token + `"}`,
		"files.b.content": `"files":{"a":"***\nA\n***","b":"` + token + `"}`,
		"files.a.base64":  `"files":{"a":{"base64":"AAAA"}}`,
	} {
		task := `"command":"true","resources":{"cpus":1,"memory":"64MiB"},` + fields
		for prefix, job := range map[string]string{
			"": `"kind":"batch",` + task, "tasks.t.": `"kind":"workflow","tasks":{"t":{` + task + `}}`,
		} {
			spec, err := DecodeSpec([]byte(`{"job":"a/b/c",` + job + `}`))
			require.NoError(t, err)
			found := spec.WithoutSecrets().Validate()
			require.Len(t, found, 1, job)
			require.Equal(t, prefix+at, found[0].Location)
			require.Contains(t, found[0].Message, "in place of a secret")
		}
	}
}

func TestValidate_FindsMasksWithoutTheirMarker(t *testing.T) {
	t.Parallel()
	spec := Spec{Job: "a/b/c", Kind: KindBatch, Command: "run --password ***",
		Resources: Resources{CPUs: 1, Memory: GiB}}
	require.Contains(t, strings.Join(spec.Warnings(), "\n"), "command has *** where a secret belongs")
	for _, content := range []string{"***", "host: db\npassword: ***\n"} {
		spec.Files = map[string]ConfigFile{"a": {Content: content}}
		found := spec.Validate()
		require.Len(t, found, 1, content)
		require.Equal(t, "files.a.content", found[0].Location)
	}
}

// TestDiffSeesEveryField checks that fields added to the spec later are compared too.
func TestDiffSeesEveryField(t *testing.T) {
	changeOtherDefaults := []string{"health", "kind", "per_agent", "volumes", "autoscale"}
	for i := range reflect.TypeFor[Spec]().NumField() {
		f := reflect.TypeFor[Spec]().Field(i)
		old, now := Spec{Job: "a/b/c", Kind: KindService}, Spec{Job: "a/b/c", Kind: KindService}
		setNonDefault(reflect.ValueOf(&now).Elem().Field(i))
		changes := Diff(old, now)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		require.NotEmpty(t, changes, f.Name)
		for _, c := range changes {
			if !slices.Contains(changeOtherDefaults, name) {
				require.True(t, strings.HasPrefix(c.Field, name), "%s for a change of %s", c.Field, name)
			}
		}
	}
}

// setNonDefault sets v to a value that differs from both its zero and its default.
func setNonDefault(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		setNonDefault(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).Type != reflect.TypeFor[Spec]() { // of a workflow's task: it has tasks in turn
				setNonDefault(v.Field(i))
			}
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		setNonDefault(v.Index(0))
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		e := reflect.New(v.Type().Elem()).Elem()
		setNonDefault(e)
		v.SetMapIndex(reflect.ValueOf("k"), e)
	case reflect.String:
		v.SetString("7")
	case reflect.Int, reflect.Int64:
		v.SetInt(7)
	case reflect.Float64:
		v.SetFloat(7)
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Interface:
		v.Set(reflect.ValueOf("7"))
	default:
		panic(v.Kind())
	}
}

func TestDiff_MasksThePasswordsThatImportsFind(t *testing.T) {
	t.Parallel()
	for _, s := range []Spec{
		{Env: map[string]string{"DB_PW": "hunter2"}},
		{Env: map[string]string{"db.pw": "hunter2"}},
		{Env: map[string]string{"DSN": "shop:hunter2@tcp(db:3306)/shop"}},
		{Command: "redis-server --requirepass hunter2"},
		{Command: `REDISCLI_AUTH="my hunter2" redis-cli`},
		{Env: map[string]string{"HEADER": "Bearer hunter2"}},
		{Env: map[string]string{"DB": "jdbc:oracle:thin:shop/hunter2@db:1521:shop"}},
		{Command: `curl -H "Authorization: Bearer hunter2" localhost`},
		{Command: "curl -f \\\n  -su 'shop:hunter2' localhost"},
		{Command: "mysqldump -u shop -phunter2 shop"},
		{Command: "redis-cli -a hunter2 ping"},
		{Command: "curl -u 'shop:my hunter2' localhost"},
		{Command: "sshpass -p hunter2 ssh db"},
		{Args: []string{"redis-cli", "-a", "my hunter2"}},
		{Args: []string{"curl", "-H", "A: b", "-u", "shop:hunter2"}},
		{Args: []string{"mysql", "-e", "select 1;", "-phunter2"}},
		{Command: "curl 'localhost/?a=1&b=2' -u shop:hunter2"},
		{Args: []string{"--masterauth", "hunter2"}},
		{Args: []string{"--password", "hunter2"}},
		{Sidecars: []Sidecar{{Command: "DB_PW=hunter2 ship"}}},
	} {
		changes := Diff(Spec{}, s)
		require.NotContains(t, fmt.Sprint(changes), "hunter2")
		require.True(t, slices.ContainsFunc(changes, func(c SpecChange) bool { return c.Hidden }))
	}
	harmless := Spec{
		Env: map[string]string{"USE_AUTH": "true"}, Args: []string{"--no-auth", "serve", "--password", "--port", "1"},
		Command: `redis-server --requirepass "$PASSWORD"; curl -u "$NAME:$WORD" localhost:80; ` +
			`mysql -p"$WORD" --port 1; mkdir -pv a; redis-cli ping && ls -a b`,
	}
	require.NotContains(t, fmt.Sprint(Diff(Spec{}, harmless)), "***")
}
