package config

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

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

// TestDocumentedJobFilesAreValid checks the YAML blocks in the users' pages. A block without a job is merged into a
// valid one. Blocks that name their file are skipped: other tests run them.
func TestDocumentedJobFilesAreValid(t *testing.T) {
	t.Parallel()
	pages, err := filepath.Glob("../docs/users/*.md")
	require.NoError(t, err)
	var blocks [][]string
	for _, page := range append(pages, "../docs/reference/job-files.md", "../docs/migrating/migrate-aurora.md") {
		doc, err := os.ReadFile(page)
		require.NoError(t, err)
		blocks = append(blocks, yamlBlock.FindAllStringSubmatch(string(doc), -1)...)
	}
	require.Greater(t, len(blocks), len(pages))
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "google.json"), []byte("{}"), 0o600)) // identity.md refers to it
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
		path := filepath.Join(dir, "job.yaml")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		_, err := Load(path, Options{})
		require.NoError(t, err, text)
	}
}

var indentedYAML = regexp.MustCompile("(?ms)^( *)```yaml\n(.*?)^ *```")

// TestDocumentedConfigurationsAreValid checks that a scheduler accepts each configuration on the
// operators' pages.
func TestDocumentedConfigurationsAreValid(t *testing.T) {
	t.Parallel()
	for _, page := range []string{"access", "history", "reverse-proxy", "executor", "configuration"} {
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

// TestDocumentedSettingsAreValid checks the scheduler's configurations in the users' guides.
func TestDocumentedSettingsAreValid(t *testing.T) {
	t.Parallel()
	for _, page := range []string{"images", "notifications", "outputs"} {
		doc, err := os.ReadFile("../docs/" + docs.Path(page))
		require.NoError(t, err)
		blocks := regexp.MustCompile("(?s)```yaml\n# perigee.yaml\n(.*?)```").FindAllSubmatch(doc, -1)
		require.NotEmpty(t, blocks, page)
		for _, b := range blocks {
			file := filepath.Join(t.TempDir(), "perigee.yaml")
			require.NoError(t, os.WriteFile(file, b[1], 0o600))
			_, _, err := LoadServer(file, nil, nil)
			require.NoError(t, err, "%s.md:\n%s", page, b[1])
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
	_, _, err := LoadServer(path, nil, nil)
	require.NoError(t, err, "the page's example")

	head, err := os.ReadFile("testdata/configuration.head.md")
	require.NoError(t, err)
	var b strings.Builder
	fmt.Fprintf(&b, string(head), file)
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
