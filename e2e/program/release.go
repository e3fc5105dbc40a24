package program

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// releaseLists matches the list of the last release's public names, which is named after its commit.
const releaseLists = "internal/repocheck/lastrelease/testdata/*.txt"

// LastRelease builds the commit that scripts/keep-release saved last in the repository at root. It writes the programs
// to dir, and returns the path of perigee.
func LastRelease(root, dir string) (string, error) {
	lists, err := filepath.Glob(filepath.Join(root, releaseLists))
	if err != nil {
		return "", err
	}
	if len(lists) != 1 {
		return "", fmt.Errorf("%s matches %d releases instead of one", releaseLists, len(lists))
	}
	return Release(root, strings.TrimSuffix(filepath.Base(lists[0]), ".txt"), dir)
}

// Release is LastRelease for any commit.
func Release(root, commit, dir string) (string, error) {
	source, err := os.MkdirTemp("", "perigee-release-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(source)
	if err := Command(root, nil, "git", "archive", "-o", source+"/source.tar", commit); err != nil {
		return "", fmt.Errorf("the test needs the Git history: run git fetch --unshallow: %w", err)
	}
	if err := Command(source, nil, "tar", "xf", "source.tar"); err != nil {
		return "", err
	}
	return filepath.Join(dir, "perigee"), Command(source, nil, "make", "build", "VERSION="+commit, "BIN="+dir)
}
