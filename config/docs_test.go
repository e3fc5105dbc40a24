package config

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/docs"
)

// updating reads the -update flag, which server_test.go defines in the other test package.
func updating() bool { return flag.Lookup("update").Value.String() == "true" }

func TestExamplesAreValid(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("../examples/*.yaml")
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(files), 3)
	for _, f := range files {
		_, err := Load(f, Options{AllStages: true})
		require.NoError(t, err)
	}
	jobs, err := Load("../examples/worker-template/workers.yaml",
		Options{AllStages: true, Set: []string{"githash=9f86d08"}})
	require.NoError(t, err)
	require.Len(t, jobs, 6)
}

var yamlBlock = regexp.MustCompile("(?s)```yaml\n(.*?)```")

// TestDocumentedJobFilesAreValid checks the YAML blocks in the documentation. A block without a job is
// merged into a valid one. Package cli's documentation test runs the blocks that name their file.
func TestDocumentedJobFilesAreValid(t *testing.T) {
	t.Parallel()
	doc, err := os.ReadFile("../docs/reference/job-files.md")
	require.NoError(t, err)
	templates, err := os.ReadFile("../docs/users/templates.md")
	require.NoError(t, err)
	sidecars, err := os.ReadFile("../docs/users/sidecars.md")
	require.NoError(t, err)
	images, err := os.ReadFile("../docs/users/images.md")
	require.NoError(t, err)
	migrate, err := os.ReadFile("../docs/migrating/migrate-aurora.md")
	require.NoError(t, err)
	blocks := yamlBlock.FindAllStringSubmatch(string(doc)+string(templates)+string(sidecars)+string(migrate), -1)
	blocks = append(blocks, yamlBlock.FindStringSubmatch(string(images)))
	require.NotEmpty(t, blocks)
	for _, b := range blocks {
		text := b[1]
		if strings.HasPrefix(text, "# ") {
			continue
		}
		for _, line := range []string{
			"job: a/b/c", "kind: service", "command: x", "resources: {cpus: 1, memory: 1GiB}",
		} {
			name, _, _ := strings.Cut(line, ":")
			if !regexp.MustCompile("(?m)^" + name + ":").MatchString(text) {
				text += line + "\n"
			}
		}
		_, err := Parse("job-files.md", []byte(text), Options{})
		require.NoError(t, err, text)
	}
}

var indentedYAML = regexp.MustCompile("(?ms)^( *)```yaml\n(.*?)^ *```")

// TestDocumentedConfigurationsAreValid checks that a scheduler accepts each configuration on the
// operators' pages.
func TestDocumentedConfigurationsAreValid(t *testing.T) {
	t.Parallel()
	for _, page := range []string{"operations", "access", "history", "reverse-proxy", "executor", "configuration"} {
		doc, err := os.ReadFile("../docs/" + docs.Path(page))
		require.NoError(t, err)
		blocks := indentedYAML.FindAllStringSubmatch(string(doc), -1)
		require.NotEmpty(t, blocks, page)
		for _, b := range blocks {
			file := filepath.Join(t.TempDir(), "perigee.yaml")
			text := regexp.MustCompile("(?m)^"+b[1]).ReplaceAllString(b[2], "")
			require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
			_, _, err := LoadServer(file, nil, nil)
			require.NoError(t, err, "%s.md:\n%s", page, text)
		}
	}
}

// TestDocumentedDeploysAreValid checks the files in docs/users/deploys.md, each of which has a name.
func TestDocumentedDeploysAreValid(t *testing.T) {
	t.Parallel()
	doc, err := os.ReadFile("../docs/users/deploys.md")
	require.NoError(t, err)
	dir := t.TempDir()
	blocks := regexp.MustCompile("(?s)```yaml\n# ([a-z-]+\\.yaml)\n(.*?)```").FindAllStringSubmatch(string(doc), -1)
	require.Len(t, blocks, strings.Count(string(doc), "```yaml"))
	for _, b := range blocks {
		path := filepath.Join(dir, b[1])
		require.NoError(t, os.WriteFile(path, []byte(b[2]), 0o600))
		jobs, err := Load(path, Options{AllStages: true, Set: []string{"githash=9f86d08"}})
		require.NoError(t, err)
		require.Len(t, jobs, 2)
	}
}

func TestDocumentedErrorMessagesMatch(t *testing.T) {
	t.Parallel()
	doc, err := os.ReadFile("../docs/reference/job-files.md")
	require.NoError(t, err)
	invalid := strings.NewReplacer("command:", "comand:", "port: http,", "port: htp,").
		Replace(yamlBlock.FindStringSubmatch(string(doc))[1])
	_, err = Parse("hello.yaml", []byte(invalid), Options{})
	require.Error(t, err)
	require.Contains(t, string(doc), "$ perigee validate hello.yaml\nerror: "+err.Error()+"\n```")
}

var (
	row     = regexp.MustCompile("(?m)^\\| `([a-z0-9_.*\\[\\]]+)` \\| ([^|]+) \\| ")
	literal = regexp.MustCompile(`^[a-zA-Z0-9/]+$`)
)

// TestDocumentedFieldsAreThoseOfSpec also compares the documented defaults.
func TestDocumentedFieldsAreThoseOfSpec(t *testing.T) {
	t.Parallel()
	doc, err := os.ReadFile("../docs/reference/job-files.md")
	require.NoError(t, err)
	documented := map[string]string{}
	for _, r := range row.FindAllStringSubmatch(string(doc), -1) {
		documented[r[1]] = r[2]
	}
	// The smallest spec in which every default shows.
	filled := func(kind string) map[string]any {
		s, err := api.DecodeSpec([]byte(`{"job":"a/b/c","kind":"service","command":"x","ports":["p"],
			"resources":{"cpus":1,"memory":"1GiB"},"health":{"http":{"port":"p"}},"ready":{"tcp":{"port":"p"}},
			"sidecars":[{"name":"a","command":"x"}],"after":[{"name":"b","command":"x"}],
			"metrics":{"port":"p"},"balancer":{"groups":["g"],"path":"/"}}`))
		require.NoError(t, err)
		s.Kind = api.Kind(kind)
		if kind == "cron" {
			s.Schedule = &api.Schedule{Cron: "@daily"}
			s.Parameters = map[string]api.Parameter{"*": {}}
			s.AutoMemory = &api.AutoMemory{}
		}
		b, err := json.Marshal(s.WithDefaults())
		require.NoError(t, err)
		var m map[string]any
		require.NoError(t, json.Unmarshal(b, &m))
		return m
	}
	service, cron := filled("service"), filled("cron")
	canary, err := api.DecodeSpec([]byte(`{"job":"a/b/c","kind":"service","command":"x","resources":{"cpus":1,"memory":"1GiB"},
		"update":{"strategy":"canary","steps":[{"instances":1,"checks":{"gate":{"url":"http://gate"}}}]}}`))
	require.NoError(t, err)
	steps, err := json.Marshal(canary.WithDefaults().Update.Steps)
	require.NoError(t, err)
	var listed []any
	require.NoError(t, json.Unmarshal(steps, &listed))
	service["update"].(map[string]any)["steps"] = listed
	for _, name := range append(slices.Clone(jobFileFieldNames), "artifacts[]."+checksumField) {
		require.Contains(t, documented, name)
		delete(documented, name)
	}
	for _, path := range specPaths(reflect.TypeFor[api.Spec](), "") {
		def, ok := documented[path]
		require.True(t, ok, "%s is not documented", path)
		delete(documented, path)
		if def == "required" || !literal.MatchString(def) {
			continue
		}
		got := valueAt(service, path)
		if got == nil {
			got = valueAt(cron, path)
		}
		switch {
		case got != nil:
			require.Equal(t, fmt.Sprint(got), def, "default of %s", path)
		default: // left out of the JSON because it is the zero value
			require.Contains(t, []string{"0", "0s", "0B", "false"}, def, "default of %s", path)
		}
	}
	require.Empty(t, documented, "documented, but no fields")
}

func valueAt(m map[string]any, path string) any {
	var v any = m
	for _, name := range strings.Split(path, ".") {
		inner, ok := v.(map[string]any)
		if !ok {
			return nil
		}
		name, isList := strings.CutSuffix(name, "[]")
		v = inner[name]
		if list, ok := v.([]any); isList && ok && len(list) > 0 {
			v = list[0]
		}
	}
	return v
}

// specPaths lists the field paths of a spec: all leaves, plus lists and maps of structs. Types that a spec and its
// sidecars share, such as a health check, are listed once.
func specPaths(t reflect.Type, path string) []string {
	var all []string
	for i := range t.NumField() {
		f := t.Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		p, ft := strict.Join(path, name), f.Type
		if ft.Kind() == reflect.Pointer {
			ft = ft.Elem()
		}
		if f.Anonymous { // a task of a workflow has the fields of a job
			continue
		}
		switch {
		case ft.Kind() == reflect.Slice && ft.Elem().Kind() == reflect.Struct:
			all = append(append(all, p), specPaths(ft.Elem(), p+"[]")...)
		case ft == reflect.TypeFor[map[string]*api.WorkflowTask]():
			all = append(append(all, p), specPaths(ft.Elem().Elem(), p+".*")...)
		case ft.Kind() == reflect.Map && ft.Elem().Kind() == reflect.Struct && (path == "" || !sameInSpec(name, ft)):
			all = append(append(all, p), specPaths(ft.Elem(), p+".*")...)
		case ft.Kind() == reflect.Struct && path != "" && sameInSpec(name, f.Type),
			path == "ready": // its checks are those of health
			all = append(all, p)
		case ft.Kind() == reflect.Struct:
			all = append(all, specPaths(ft, p)...)
		default:
			all = append(all, p)
		}
	}
	return all
}

func sameInSpec(name string, t reflect.Type) bool {
	spec := reflect.TypeFor[api.Spec]()
	for i := range spec.NumField() {
		if f := spec.Field(i); strings.HasPrefix(f.Tag.Get("json")+",", name+",") {
			return f.Type == t || reflect.PointerTo(f.Type) == t
		}
	}
	return false
}

// TestConfigurationIsDocumented writes docs/reference/configuration.md with -update.
func TestConfigurationIsDocumented(t *testing.T) {
	t.Parallel()
	const path = "../docs/reference/configuration.md"
	got := configurationDocument(t)
	if updating() {
		require.NoError(t, os.WriteFile(path, []byte(got), 0o644))
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, string(want), got, "docs/reference/configuration.md follows from config.Server: run this test with -update")
}

func configurationDocument(t *testing.T) string {
	const file = "mesos:\n  master: zk://z1:2181,z2:2181,z3:2181/mesos\n  user: root\napi:\n" +
		"  public_url: http://perigee.example.com:7300\n"
	path := filepath.Join(t.TempDir(), "perigee.yaml")
	require.NoError(t, os.WriteFile(path, []byte(file), 0o600))
	s, origins, err := LoadServer(path, []string{"PERIGEE_MESOS_ROLE=web"}, nil)
	require.NoError(t, err)
	var printed strings.Builder
	require.NoError(t, s.Print(&printed, origins))
	_, shown, _ := strings.Cut(printed.String(), "mesos:\n")
	shown, _, _ = strings.Cut(shown, "executor:\n")

	head, err := os.ReadFile("testdata/configuration.head.md")
	require.NoError(t, err)
	var b strings.Builder
	fmt.Fprintf(&b, string(head), file, strings.ReplaceAll("mesos:\n"+shown, path, DefaultServerFile))
	section := "none"
	for _, s := range settings {
		outer, _, nested := strings.Cut(s.path, ".")
		if !nested {
			outer = ""
		}
		if outer != section {
			section = outer
			if outer != "" {
				fmt.Fprintf(&b, "\n## %s\n", outer)
			}
			b.WriteString("\n| setting | type | default | description |\n| --- | --- | --- | --- |\n")
		}
		def := "`" + s.defaultValue() + "`"
		if s.defaultValue() == "" {
			def = s.unset()
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", s.path, s.kind(), def, s.help())
	}
	return b.String()
}

func TestEverySettingIsExplained(t *testing.T) {
	t.Parallel()
	flags := map[string]bool{}
	for _, s := range settings {
		require.True(t, strings.HasSuffix(s.help(), "."), s.path)
		require.True(t, s.defaultValue() != "" || s.unset() != "", "%s has neither a default nor says what none means",
			s.path)
		require.False(t, flags[s.flag()], "two settings have the flag --%s", s.flag())
		flags[s.flag()] = true
	}
}
