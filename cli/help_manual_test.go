package cli

import (
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/docs"
)

func TestHelp_LinksToTheManual(t *testing.T) {
	t.Parallel()
	r, all := newSampleAPI(t), visibleCommands()
	for page, paths := range manualPages {
		for _, path := range paths {
			require.NotNil(t, all[path], "%s is the page of %s, which is no command", page, path)
		}
	}
	delete(all, "devcluster") // package main adds it
	link := regexp.MustCompile(`([^\s(]*)docs/(\S+\.md)(?:#([\w-]+))?`)
	for path := range all {
		_, out, _ := r.run(strings.Fields(path + " --help")...)
		require.Contains(t, out, "\nManual: "+r.url+"/docs/", path)
		for _, m := range link.FindAllStringSubmatch(out, -1) {
			require.Equal(t, r.url+"/", m[1], "%s: %s", path, m[0])
			requirePage(t, m[2], m[3], path)
		}
	}
	_, out, _ := r.run("--api", "https://ann:secret@example.com/perigee/", "secret", "--help")
	require.Contains(t, out, " https://example.com/perigee/docs/users/secrets.md\n")
}

func TestErrors_LinkToTheManual(t *testing.T) {
	t.Parallel()
	const others = " docs/mine.md my/docs/users/ci.md https://example.com/docs/users/ci.md"
	r := newFakeAPI(t, map[string]any{
		"GET /v1/jobs": &api.Problem{Status: http.StatusConflict, Detail: "see docs/users/ci.md#top." + others},
	})
	_, _, errs := r.run("job", "list")
	require.Contains(t, errs, "see "+r.url+"/docs/users/ci.md#top."+others)
}

// TestMessages_NamePagesThatExist covers the errors and advice that the command line prints.
func TestMessages_NamePagesThatExist(t *testing.T) {
	t.Parallel()
	mention, found := regexp.MustCompile(`docs/([\w/-]+\.md)(?:#([\w-]+))?`), 0
	for _, dir := range []string{".", "../api", "../config", "../executor", "../migrate", "../scheduler"} {
		require.NoError(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := os.ReadFile(path)
			for line := range strings.Lines(string(source)) {
				code, _, _ := strings.Cut(line, "//") // comments and URLs also cite other projects
				for _, m := range mention.FindAllStringSubmatch(code, -1) {
					requirePage(t, m[1], m[2], path)
					found++
				}
			}
			return err
		}))
	}
	require.Greater(t, found, len(manualPages))
}

// requirePage checks that the manual has a page and, unless the anchor is empty, a heading for it.
func requirePage(t *testing.T, name, anchor, mentionedIn string) {
	t.Helper()
	page, err := docs.Files.ReadFile(name)
	require.NoError(t, err, mentionedIn)
	heading := regexp.MustCompile(`(?mi)^#+ ` + strings.ReplaceAll(anchor, "-", ",?[ -]") + `$`)
	found := anchor == "" || heading.Match(page) || strings.Contains(string(page), `<a id="`+anchor+`">`)
	require.True(t, found, "%s: %s has no heading for #%s", mentionedIn, name, anchor)
}
