package repocheck

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/docs"
)

// releaseHeading matches the changelog's heading of a release that is named after its commit. It captures the first
// seven digits of the hash, which every abbreviation contains.
var releaseHeading = regexp.MustCompile(`(?m)^## ([0-9a-f]{7})[0-9a-f]*\b`)

// pagesAboutReleases may name releases by their commits, as the changelog does.
var pagesAboutReleases = []string{"docs/compatibility.md"}

// The manual describes the current version. A reader cannot tell which release a commit hash means, or how old it is.
func TestManual_NamesNoReleaseByItsCommit(t *testing.T) {
	t.Chdir(root)
	changelog, err := os.ReadFile("CHANGELOG.md")
	require.NoError(t, err)
	releases := releaseHeading.FindAllStringSubmatch(string(changelog), -1)
	require.Len(t, releases, 7, "the releases that have no version number")

	paths := []string{"README.md"}
	for _, name := range docs.Pages() {
		paths = append(paths, "docs/"+name)
	}
	require.Subset(t, paths, pagesAboutReleases)
	for _, path := range paths {
		if slices.Contains(pagesAboutReleases, path) {
			continue
		}
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		for line := range strings.Lines(string(text)) {
			for _, release := range releases {
				hash := release[1]
				assert.NotContains(t, line, hash, "%s: say what holds today, and link the changelog", path)
			}
		}
	}
}
