package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

const module = "github.com/perigee-sched/perigee"

// testPackage is a package that has tests.
type testPackage struct {
	dir           string // relative to the repository
	concurrent    bool   // its code or its tests use goroutines, channels or locks
	endToEnd      bool   // it lists its servers, and watches other processes, in which the race detector finds nothing
	dependsOnTier bool   // a higher tier may have more of its tests
}

// concurrency matches go statements, and the types and functions that only concurrent code uses. Each expression begins
// with a literal, which package regexp finds much faster than alternatives.
var concurrency = []*regexp.Regexp{
	regexp.MustCompile(`\tgo \S+\(`), regexp.MustCompile(`\.Go\(`), regexp.MustCompile(`\.AfterFunc\(`),
	regexp.MustCompile(`chan\b`), regexp.MustCompile(`sync\.(RW)?Mutex\b`), regexp.MustCompile(`atomic\.[A-Z]`),
}

// listPackages returns the packages with tests that match the patterns, or all of them without patterns. Those with
// few dependencies come first, so that their results arrive while the others still compile.
func listPackages(patterns []string) ([]testPackage, error) {
	if len(patterns) == 0 {
		patterns = []string{"./..."}
	}
	const fields = "ImportPath,ForTest,Dir,Deps,GoFiles,TestGoFiles,XTestGoFiles"
	output, err := goCommand(append([]string{"list", "-test", "-json=" + fields}, patterns...)...).Output()
	if err != nil {
		return nil, fmt.Errorf("list packages: %w", err)
	}
	var packages []testPackage
	dependencies := map[string][]string{} // of test binaries, by directory
	for decoder := json.NewDecoder(bytes.NewReader(output)); decoder.More(); {
		var listed struct {
			ImportPath, ForTest, Dir                 string
			Deps, GoFiles, TestGoFiles, XTestGoFiles []string
		}
		if err := decoder.Decode(&listed); err != nil {
			return nil, fmt.Errorf("list packages: %w", err)
		}
		if tested, isBinary := strings.CutSuffix(listed.ImportPath, ".test"); isBinary {
			dependencies[relative(tested)] = listed.Deps
		}
		tests := slices.Concat(listed.TestGoFiles, listed.XTestGoFiles)
		if len(tests) == 0 || listed.ForTest != "" {
			continue
		}
		_, err := os.Stat(filepath.Join(listed.Dir, testenv.ServersFile))
		p := testPackage{dir: relative(listed.ImportPath), endToEnd: err == nil}
		for _, name := range slices.Concat(listed.GoFiles, tests) {
			source, err := os.ReadFile(filepath.Join(listed.Dir, name))
			if err != nil {
				return nil, err
			}
			p.concurrent = slices.ContainsFunc(concurrency, func(r *regexp.Regexp) bool { return r.Match(source) })
			if p.concurrent {
				break
			}
		}
		packages = append(packages, p)
	}
	for i, p := range packages {
		packages[i].dependsOnTier = slices.Contains(dependencies[p.dir], module+"/internal/testsupport/testtier")
	}
	slices.SortStableFunc(packages, func(a, b testPackage) int {
		return cmp.Compare(len(dependencies[a.dir]), len(dependencies[b.dir]))
	})
	return packages, nil
}

// relative returns the directory of a package of this module.
func relative(importPath string) string {
	if importPath == module {
		return "."
	}
	return strings.TrimPrefix(importPath, module+"/")
}
