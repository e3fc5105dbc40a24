package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const module = "github.com/perigee-sched/perigee"

// testPackage is a package that has tests.
type testPackage struct {
	dir        string // relative to the repository
	concurrent bool   // its code or its tests use goroutines, channels or locks
}

// concurrency matches go statements, and the types and functions that only concurrent code uses. Each expression begins
// with a literal, which package regexp finds much faster than alternatives.
var concurrency = []*regexp.Regexp{
	regexp.MustCompile(`\tgo \S+\(`), regexp.MustCompile(`\.Go\(`), regexp.MustCompile(`\.AfterFunc\(`),
	regexp.MustCompile(`chan\b`), regexp.MustCompile(`sync\.(RW)?Mutex\b`), regexp.MustCompile(`atomic\.[A-Z]`),
}

// listPackages returns the packages with tests that match the patterns, or all of them without patterns.
func listPackages(patterns []string) ([]testPackage, error) {
	if len(patterns) == 0 {
		patterns = []string{"./..."}
	}
	output, err := goCommand(append([]string{"list", "-json=ImportPath,Dir,GoFiles,TestGoFiles,XTestGoFiles"},
		patterns...)...).Output()
	if err != nil {
		return nil, fmt.Errorf("list packages: %w", err)
	}
	var packages []testPackage
	for decoder := json.NewDecoder(bytes.NewReader(output)); decoder.More(); {
		var listed struct {
			ImportPath, Dir                    string
			GoFiles, TestGoFiles, XTestGoFiles []string
		}
		if err := decoder.Decode(&listed); err != nil {
			return nil, fmt.Errorf("list packages: %w", err)
		}
		tests := slices.Concat(listed.TestGoFiles, listed.XTestGoFiles)
		if len(tests) == 0 {
			continue
		}
		p := testPackage{dir: relative(listed.ImportPath)}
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
	return packages, nil
}

// relative returns the directory of a package of this module.
func relative(importPath string) string {
	if importPath == module {
		return "."
	}
	return strings.TrimPrefix(importPath, module+"/")
}
