package api

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
)

// maxOutputGlobs limits how many globs the braces in a job's `outputs` expand to.
const maxOutputGlobs = 256

var errTooManyGlobs = fmt.Errorf("expands the outputs to more than %d patterns: use * in place of some braces",
	maxOutputGlobs)

// OutputGlob is one alternative of a pattern in `outputs`.
type OutputGlob struct {
	Glob    string // see MatchOutput
	Exclude bool
}

// OutputGlobs select files. The last glob that matches a file decides.
type OutputGlobs []OutputGlob

// ExpandOutputs resolves the ! and the braces in patterns. Malformed braces, which specs stored by earlier versions can
// have, match themselves.
func ExpandOutputs(patterns []string) (globs OutputGlobs) {
	for _, pattern := range patterns {
		pattern, exclude := strings.CutPrefix(pattern, "!")
		expanded, err := expandBraces(nil, pattern)
		if err != nil {
			expanded = []string{pattern}
		}
		for _, glob := range expanded {
			globs = append(globs, OutputGlob{glob, exclude})
		}
	}
	return globs
}

// Match reports whether a path is selected, and whether files below it may be.
func (globs OutputGlobs) Match(file string) (matches, below bool) {
	for _, g := range globs {
		switch ok, descend := MatchOutput(g.Glob, file); {
		case !g.Exclude:
			matches, below = matches || ok, below || descend
		case ok:
			matches, below = false, false
		}
	}
	return matches, below
}

// globSyntax returns a pattern of the same length, with NUL in place of escaped characters and the contents of
// character classes.
func globSyntax(pattern string) string {
	syntax, inClass := []byte(pattern), false
	for i := 0; i < len(syntax); i++ {
		switch c := syntax[i]; {
		case c == '\\' && i+1 < len(syntax):
			i++
			syntax[i] = 0
		case inClass && c != ']':
			syntax[i] = 0
		default:
			inClass = c == '['
		}
	}
	return string(syntax)
}

// expandBraces appends the alternatives of a pattern to globs. Braces may be nested.
func expandBraces(globs []string, pattern string) ([]string, error) {
	var alternatives []string
	depth, open, start := 0, 0, 0
	for i, c := range []byte(globSyntax(pattern)) {
		switch {
		case c == '{':
			if depth++; depth == 1 {
				open, start = i, i+1
			}
		case c == ',' && depth == 1:
			alternatives, start = append(alternatives, pattern[start:i]), i+1
		case c != '}':
		case depth == 0:
			return nil, errors.New(`has a } without its {: write \} for the character itself`)
		case depth > 1:
			depth--
		case alternatives == nil:
			return nil,
				errors.New(`has braces without a comma: list the alternatives, as in {1,2,3}, or write \{ and \} for the characters themselves`)
		default:
			for _, alternative := range append(alternatives, pattern[start:i]) {
				var err error
				if globs, err = expandBraces(globs, pattern[:open]+alternative+pattern[i+1:]); err != nil {
					return nil, err
				}
			}
			return globs, nil
		}
	}
	switch {
	case depth > 0:
		return nil,
			errors.New(`has a { without its }: quote a pattern that has commas, or write \{ for the character itself`)
	case len(globs) == maxOutputGlobs:
		return nil, errTooManyGlobs
	}
	return append(globs, pattern), nil
}

// splitGlob returns the components of a glob in the syntax of path.Match, which has [^a] for the shell's [!a].
func splitGlob(glob string) []string {
	if strings.Contains(glob, "[!") {
		translated := []byte(glob)
		for i, c := range []byte(globSyntax(glob)) {
			if c == '[' && strings.HasPrefix(glob[i:], "[!") {
				translated[i+1] = '^'
			}
		}
		glob = string(translated)
	}
	return strings.Split(strings.TrimSuffix(glob, "/"), "/")
}

// MatchOutput reports whether a path in the sandbox matches a pattern of `outputs`, and whether files below the path
// may. In a pattern, * and ? match within a name, and ** matches any number of directories. A pattern that matches a
// directory includes all files below it. For ! and braces, see ExpandOutputs.
func MatchOutput(pattern, file string) (matches, below bool) {
	// reached[i] means that the first i segments of the pattern match the path so far.
	parts := splitGlob(pattern)
	reached := make([]bool, len(parts)+1)
	skip := func() { // ** also matches nothing
		for i, part := range parts {
			reached[i+1] = reached[i+1] || reached[i] && part == "**"
		}
	}
	reached[0] = true
	skip()
	for name := range strings.SplitSeq(file, "/") {
		for i := len(parts); i > 0; i-- {
			same, _ := path.Match(parts[i-1], name)
			reached[i] = reached[i-1] && same || reached[i] && parts[i-1] == "**"
		}
		reached[0] = false
		skip()
		if reached[len(parts)] {
			return true, true
		}
	}
	return false, slices.Contains(reached, true)
}
