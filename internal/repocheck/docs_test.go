package repocheck

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/docs"
)

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ +(.+)$`)
	noSlug  = regexp.MustCompile(`[^\p{L}\p{N} _-]`)

	anchorID = regexp.MustCompile(`<a id="([^"]+)">`)
)

// anchors returns the targets for links within a page: its headings, and IDs that keep old links working.
func anchors(page string) map[string]bool {
	all := map[string]bool{}
	for _, id := range anchorID.FindAllStringSubmatch(page, -1) {
		all[id[1]] = true
	}
	for _, h := range heading.FindAllStringSubmatch(page, -1) {
		text := noSlug.ReplaceAllString(strings.ToLower(link.ReplaceAllString(h[1], "")), "")
		all[strings.ReplaceAll(strings.TrimSpace(text), " ", "-")] = true
	}
	return all
}

// TestLinks checks that the targets of all links exist, including headings. Files in testdata are parts of pages.
func TestLinks(t *testing.T) {
	t.Chdir(root)
	found := 0
	require.NoError(t, filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() &&
			(strings.HasPrefix(d.Name(), ".") && path != "." || d.Name() == "build" || d.Name() == "testdata") {
			if err == nil {
				err = filepath.SkipDir
			}
			return err
		}
		if filepath.Ext(path) != ".md" {
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		for _, l := range link.FindAllStringSubmatch(string(text), -1) {
			if strings.Contains(l[1], "://") {
				continue
			}
			found++
			file, anchor, _ := strings.Cut(l[1], "#")
			target := filepath.Join(filepath.Dir(path), file)
			if file == "" {
				target = path
			}
			page, err := os.ReadFile(target)
			if anchor == "" && err != nil {
				_, err = os.Stat(target) // a directory
			}
			require.NoError(t, err, "%s links to %s", path, l[1])
			if anchor != "" {
				require.Contains(t, anchors(string(page)), anchor, "%s links to %s", path, l[1])
			}
		}
		return nil
	}))
	require.NotZero(t, found)
}

// TestArchitecture_NamesFilesThatExist checks the files that the architecture page and the code tour mention.
func TestArchitecture_NamesFilesThatExist(t *testing.T) {
	t.Chdir(root)
	text := page(t, "architecture") + page(t, "code-tour")
	var paths []string
	require.NoError(t, filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		paths = append(paths, "/"+filepath.ToSlash(path))
		return err
	}))
	names := regexp.MustCompile("`([a-z_/]+\\.(go|proto))`").FindAllStringSubmatch(text, -1)
	require.NotEmpty(t, names)
	for _, name := range names {
		require.True(t, slices.ContainsFunc(paths, func(p string) bool { return strings.HasSuffix(p, "/"+name[1]) }),
			name[1])
	}
}

// TestOperatorsPages_NameWhatExists checks that the metrics, log messages and settings in the operators'
// pages exist in the code.
func TestOperatorsPages_NameWhatExists(t *testing.T) {
	t.Chdir(root)
	var sources strings.Builder
	require.NoError(t, filepath.WalkDir("scheduler", func(path string, d fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		sources.Write(text)
		return err
	}))
	settings, err := os.ReadFile("docs/reference/configuration.md")
	require.NoError(t, err)
	fields, err := os.ReadFile("docs/reference/job-files.md")
	require.NoError(t, err)
	metric := regexp.MustCompile(`perigee_[a-z_]+`)
	setting := regexp.MustCompile("`((?:api|access|announce|balancer|dns|journal|mesos|executor|defaults|limits|stages|events|webhooks|finished|history)\\.[a-z_.]+[a-z])[`:]")
	for _, name := range []string{
		"install", "operations", "incidents", "monitoring", "maintenance", "teams", "access", "threat-model", "history",
		"executor", "failures",
	} {
		page, err := os.ReadFile("docs/" + docs.Path(name))
		require.NoError(t, err)
		for _, m := range metric.FindAllString(string(page), -1) {
			require.Contains(t, sources.String(), `"`+m+`"`, "%s.md has a metric", name)
		}
		for _, s := range setting.FindAllStringSubmatch(string(page), -1) {
			if !strings.Contains(string(fields), "| `"+s[1]) { // also the name of a section of job files
				require.True(t, strings.Contains(string(settings), "| `"+s[1]), "%s.md has the setting %s", name, s[1])
			}
		}
	}
	page, err := os.ReadFile("docs/operators/incidents.md")
	require.NoError(t, err)
	_, table, found := strings.Cut(string(page), "\n## Log messages\n")
	require.True(t, found)
	messages := regexp.MustCompile("(?m)^\\| `([^`]+)` \\|").FindAllStringSubmatch(table, -1)
	require.NotEmpty(t, messages)
	for _, m := range messages {
		require.Contains(t, sources.String(), m[1], "a log message")
	}
}

// TestManual_AnswersCommonQuestions checks that common questions are answered under a heading,
// and that searching the pages for common terms finds the answer.
func TestManual_AnswersCommonQuestions(t *testing.T) {
	t.Chdir(root)
	for _, q := range []struct{ question, search, page, heading, answer string }{
		{"How do I roll back?", "roll back", "deploys.md", "roll-back-a-deploy", "perigee rollback JOB"},
		{"How do I deploy to one instance first?", "canary", "deploys.md", "canary-deploys", "steps:"},
		{"Why did my deploy fail?", "deploy failed", "deploys.md", "find-out-why-a-deploy-failed", "update.retries"},
		{"What happens when ZooKeeper is away?", "ZooKeeper is unavailable", "incidents.md", "zookeeper-is-unavailable",
			"Tasks keep running"},
		{"Which ports do agents need?", "ports", "operations.md", "ports", "7300"},
		{"How much memory does a scheduler need?", "memory", "performance.md", "sizing", "2 GiB"},
		{"How large must ZooKeeper's heap be?", "heap", "performance.md", "sizing", "1 GiB"},
		{"Who may scale a job?", "scale", "access.md", "roles", "`deployer`"},
		{"How do I rotate a token?", "rotate", "access.md", "rotate-and-revoke-tokens", "perigee token"},
		{"How do I renew certificates?", "certificates", "access.md", "rotate-certificates", "restart"},
		{"How do I upgrade?", "upgrade", "upgrades.md", "upgrade", "one"},
		{"How do I restore a backup?", "restore", "operations.md", "restore", "perigee state restore"},
		{"Mesos has removed the framework: what now?", "framework was removed", "incidents.md",
			"the-framework-was-removed", "--new-framework"},
		{"How do I take a machine away?", "drain", "maintenance.md", "maintenance", "agent drain"},
		{"What should wake me up?", "alerts", "monitoring.md", "set-it-up", "severity: page"},
		{"Half the cluster is gone: what now?", "many agents are gone", "incidents.md", "many-agents-are-gone",
			"perigee hold remove replacements"},
		{"How do I stop all deploys?", "stop a mistaken deploy", "incidents.md", "stop-a-mistaken-deploy-everywhere",
			"perigee hold create deploys"},
		{"How do I get in without a token?", "admin token", "incidents.md", "the-admin-token-is-lost",
			"--access-mode open"},
		{"How do I install only the command line?", "command line", "install.md",
			"install-only-the-command-line", "macOS"},
		{"Why was my task killed?", "why a task ended", "failures.md", "find-out-why-a-task-ended", "perigee"},
		{"Does this end count as a failure?", "counts as a failure", "failures.md",
			"what-counts-as-a-failure", "`retries`"},
		{"How do I spread instances over racks?", "racks", "placement.md",
			"spread-instances-over-racks", "spread: rack"},
		{"How do I give a run parameters?", "parameters", "batch.md", "run-a-job-with-parameters", "--param"},
		{"Why did my task crash before it restarted?", "crashed", "logs.md", "read-logs", "--previous"},
		{"What if a cron job still runs when it is due?", "overlap", "crons.md", "overlapping-runs", "`forbid`"},
		{"What is a DaemonSet here?", "daemonset", "concepts.md", "terms-of-kubernetes-and-nomad", "`per_agent`"},
		{"How does my load balancer find instances?", "haproxy", "routing.md", "haproxy", "perigee endpoint list"},
		{"How do I retry a request safely?", "idempotency", "api.md", "idempotency-keys", "Idempotency-Key"},
		{"How do I check a webhook's signature?", "signature", "webhooks.md", "verify-deliveries", "HMAC"},
		{"How long is history kept?", "retention", "history.md", "retention", "history."},
		{"Which environment does a task get?", "environment", "executor.md", "environment", "PERIGEE_HOST"},
	} {
		section := sectionOf(page(t, strings.TrimSuffix(q.page, ".md")), q.heading)
		require.NotEmpty(t, section, "%s has no heading #%s: %s", q.page, q.heading, q.question)
		require.Contains(t, section, q.answer, q.question)
		require.Contains(t, strings.ToLower(section), strings.ToLower(q.search),
			"the search term misses the answer: %s", q.question)
	}
}

// sectionOf returns the section whose heading has the given anchor, up to the next heading of the same
// level.
func sectionOf(page, anchor string) string {
	places := slices.DeleteFunc(heading.FindAllStringIndex(page, -1), func(at []int) bool {
		return strings.Count(page[:at[0]], "```")%2 == 1 // a comment in a code block
	})
	for i, at := range places {
		line := page[at[0]:at[1]]
		if !anchors(line)[anchor] {
			continue
		}
		level := len(line) - len(strings.TrimLeft(line, "#"))
		for _, next := range places[i+1:] {
			if other := page[next[0]:next[1]]; len(other)-len(strings.TrimLeft(other, "#")) <= level {
				return page[at[0]:next[0]]
			}
		}
		return page[at[0]:]
	}
	return ""
}

// Code that a page quotes is in the file that it names.
func TestDocs_QuotedCode(t *testing.T) {
	t.Chdir(root)
	page, err := os.ReadFile("docs/code-tour.md")
	require.NoError(t, err)
	quotes := regexp.MustCompile("(?s)```go\n// (\\S+)\n(.+?)```").FindAllStringSubmatch(string(page), -1)
	require.Len(t, quotes, 2)
	for _, q := range quotes {
		source, err := os.ReadFile(q[1])
		require.NoError(t, err)
		require.Contains(t, string(source), q[2])
	}
}
