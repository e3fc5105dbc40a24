package api

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// unsupportedGlobs is syntax of other tools, which would match other files than its author expects, or none.
var unsupportedGlobs = []struct {
	syntax  func() *regexp.Regexp
	raw     bool // match the pattern itself, not its globSyntax
	message string
}{
	{lazyregexp.New(`\$([({]|[A-Z_][A-Z0-9_]+\b)`), false,
		`has a variable, which is not expanded: use *, or write \$ for the character itself`},
	{lazyregexp.New(`^~/`), false, "starts with ~, which is not expanded: paths are relative to the sandbox"},
	{lazyregexp.New(`[@+!]\(|\(.*\|.*\)|^\^`), false, "is an extended glob or a regular expression: " +
		"write {a,b} for alternatives and !pattern to exclude, or escape the character with a backslash"},
	{lazyregexp.New(`^!!`), false, "has two !: to include files again, list their pattern after the exclusion"},
	{lazyregexp.New(`\{[^}]*, `), false,
		"has a space after a comma in braces: remove it, or escape it with a backslash"},
	{lazyregexp.New(`\n`), false, "has a line break: write each pattern as an entry of the list"},
	{lazyregexp.New(`\[:[a-z]+:\]`), true, "has a named character class: write a range, such as [0-9]"},
	{lazyregexp.New(`(^|[^\\])\\[A-Za-z0-9]`), true,
		"has a backslash before a letter or digit: separate directories with /"},
}

func (p *problems) checkOutputs(patterns []string) {
	var checker outputChecker
	for i, text := range patterns[:p.checkCount("outputs", len(patterns), 100)] {
		at := strict.Index("outputs", i)
		if !p.checkText(at, text, 1024) {
			continue
		}
		err := checker.add(text)
		if err != nil {
			p.add(at, text, "%q %v", strict.Shorten(text), err)
		}
		if errors.Is(err, errTooManyGlobs) {
			return
		}
	}
}

// outputChecker validates the patterns of `outputs` in order.
type outputChecker struct {
	globs    []string
	included []globRoot
}

func (c *outputChecker) add(pattern string) error {
	syntax := globSyntax(pattern)
	for _, u := range unsupportedGlobs {
		if u.raw && u.syntax().MatchString(pattern) || u.syntax().MatchString(syntax) {
			return errors.New(u.message)
		}
	}
	pattern, exclude := strings.CutPrefix(pattern, "!")
	all, err := expandBraces(c.globs, pattern)
	if err != nil {
		return err
	}
	added, effective := all[len(c.globs):], !exclude
	c.globs = all
	for _, glob := range added {
		if err := checkGlob(glob); err != nil {
			return err
		}
		if exclude {
			effective = effective || slices.ContainsFunc(c.included, rootOfGlob(glob).mayOverlap)
		} else {
			c.included = append(c.included, rootOfGlob(glob))
		}
	}
	if !effective {
		return errors.New("excludes nothing that the patterns before it match: put it after them, " +
			"and write the whole path, as in !**/*.key")
	}
	return nil
}

func checkGlob(glob string) error {
	syntax := globSyntax(glob)
	beforeComma, afterComma, _ := strings.Cut(syntax, ",")
	switch clean := path.Clean("/" + glob); {
	case glob == "":
		return errors.New("is empty: write a path in the sandbox, such as junit.xml or shots/**")
	case strings.HasPrefix(glob, "/"):
		return errors.New("is absolute: paths are relative to the sandbox, as in shots/**")
	case clean != "/"+strings.TrimSuffix(glob, "/"):
		return fmt.Errorf("must not have . or .. or empty parts: write it as %q", strict.Shorten(clean[1:]))
	case strings.TrimSpace(syntax) != syntax:
		return errors.New("starts or ends with a space: remove it, or escape it with a backslash")
	case strings.Contains(beforeComma, "*") && strings.Contains(afterComma, "*"):
		return errors.New(
			`has a comma between patterns: write each as an entry of the list, or \, for the character itself`)
	}
	for _, part := range splitGlob(glob) {
		if _, err := path.Match(part, ""); err != nil {
			return errors.New("has a [ without its ], or ends with a backslash")
		}
		if part != "**" && strings.Contains(globSyntax(part), "**") {
			return errors.New(
				"has ** inside of a name: write **/*.log for files in all directories, or *.log for those in one")
		}
	}
	return nil
}

// globRoot has the literal start and end of a glob's first component.
type globRoot struct{ prefix, suffix string }

func rootOfGlob(glob string) globRoot {
	const special = `*?[]\`
	root, _, _ := strings.Cut(glob, "/")
	if first := strings.IndexAny(root, special); first >= 0 {
		return globRoot{root[:first], root[strings.LastIndexAny(root, special)+1:]}
	}
	return globRoot{root, root}
}

// mayOverlap is false only if no name matches both roots.
func (a globRoot) mayOverlap(b globRoot) bool {
	return (strings.HasPrefix(a.prefix, b.prefix) || strings.HasPrefix(b.prefix, a.prefix)) &&
		(strings.HasSuffix(a.suffix, b.suffix) || strings.HasSuffix(b.suffix, a.suffix))
}
