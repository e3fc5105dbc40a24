// Package lastrelease has only tests. They compare the public names of this version with those of the last release,
// which scripts/keep-release lists in testdata/COMMIT.txt.
package lastrelease
