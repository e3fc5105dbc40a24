package lastrelease

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const root = "../../.."

var listFile = flag.String("list-names", "", "list this version's public names in a file, and compare nothing")

// A route, field, event, command, flag, setting or metric of the last release may go only with an upgrade step.
func TestNames_RemainOrHaveAnUpgradeStep(t *testing.T) {
	if *listFile != "" {
		text := strings.Join(publicNames(t, withoutHidden), "\n") + "\n"
		require.NoError(t, os.WriteFile(*listFile, []byte(text), 0o644))
		return
	}
	lists, err := filepath.Glob("testdata/*.txt")
	require.NoError(t, err)
	require.Len(t, lists, 1, "scripts/keep-release leaves one list")
	released, err := os.ReadFile(lists[0])
	require.NoError(t, err)
	changelog, err := os.ReadFile(root + "/CHANGELOG.md")
	require.NoError(t, err)

	gone := unexplained(strings.Split(strings.TrimSpace(string(released)), "\n"), publicNames(t, withHidden),
		namesInUpgradeSteps(string(changelog)))
	if len(gone) > 0 {
		t.Errorf("These names of the last release are gone:\n\n  %s\n\nKeep them. If users gain from the change, "+
			"say in CHANGELOG.md what they must do, with each name in backticks, under \"Upgrade steps\" in "+
			"\"Unreleased\".", strings.Join(gone, "\n  "))
	}
}

// unexplained returns the released names that are neither current nor in an upgrade step. A missing route, type or
// command stands for its parameters, fields or flags.
func unexplained(released, current, inSteps []string) (gone []string) {
	var missing []string
	for _, name := range slices.Sorted(slices.Values(released)) {
		_, isCurrent := slices.BinarySearch(current, name)
		isPartOf := func(whole string) bool {
			rest, found := strings.CutPrefix(name, whole)
			return found && strings.IndexAny(rest, " .?{") == 0
		}
		if isCurrent || slices.ContainsFunc(missing, isPartOf) {
			continue
		}
		missing = append(missing, name)
		if !slices.Contains(inSteps, name) {
			gone = append(gone, name)
		}
	}
	return gone
}

var codeSpan = regexp.MustCompile("`([^`]+)`")

// namesInUpgradeSteps returns the code spans under the heading "Upgrade steps" of the next release.
func namesInUpgradeSteps(changelog string) (names []string) {
	steps := section(section(changelog, "## Unreleased"), "### Upgrade steps")
	for _, span := range codeSpan.FindAllStringSubmatch(strings.ReplaceAll(steps, "```", ""), -1) {
		names = append(names, strings.Join(strings.Fields(span[1]), " ")) // a span may be wrapped
	}
	return names
}

// section returns the text between a Markdown heading and the next one of its level.
func section(text, heading string) string {
	level, _, _ := strings.Cut(heading, " ")
	_, text, _ = strings.Cut(text, "\n"+heading)
	text, _, _ = strings.Cut(text, "\n"+level+" ")
	return text
}

func TestUnexplained(t *testing.T) {
	released := []string{"Job", "Job.kind", "Job.state", "perigee old", "perigee old --all", "perigee older"}
	current := []string{"Job", "Job.kind"}
	const changelog = "# Changelog\n\n## Unreleased\n\n### Features\n\n`Job.state`\n\n" +
		"### Upgrade steps\n\nReplace `perigee\nold`.\n\n### Fixes\n\n`Job.state`\n\n" +
		"## v1.0.0\n\n### Upgrade steps\n\n`perigee older`\n"
	require.Equal(t, []string{"Job.state", "perigee old", "perigee older"}, unexplained(released, current, nil))
	require.Equal(t, []string{"Job.state", "perigee older"},
		unexplained(released, current, namesInUpgradeSteps(changelog)))
}
