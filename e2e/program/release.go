package program

import (
	"fmt"
	"os"
	"path/filepath"
)

// LastRelease builds the commit that scripts/keep-release saved last in the repository at root. It writes the programs
// to dir, and returns the path of perigee.
func LastRelease(root, dir string) (string, error) {
	releases, err := os.ReadDir(filepath.Join(root, "compat/released"))
	if err != nil {
		return "", err
	}
	if len(releases) != 1 {
		return "", fmt.Errorf("compat/released has %d releases instead of one", len(releases))
	}
	return Release(root, releases[0].Name(), dir)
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
