// Package userregexp compiles the regular expressions that users write, in bounded time and memory. Their length does
// not bound either: a{1000} compiles to 1,000 instructions, and a range in (?i)[…] is parsed character by character.
package userregexp

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"runtime"
	"sync"
	"weak"
)

// Regexp is a compiled expression. It is safe for concurrent use.
type Regexp struct {
	// Size counts characters and operators, with counted repetitions written out. The time of a match grows with it.
	Size int

	anchored *regexp.Regexp
	branches int          // see branchesOf
	results  *resultCache // nil unless IsSlow
}

// Match reports whether the expression matches the whole text.
func (r *Regexp) Match(text string) bool {
	if r.IsSlow() {
		return r.results.get(text, r.anchored.MatchString)
	}
	return r.anchored.MatchString(text)
}

// SizeError is the error for an expression whose Size exceeds a limit.
type SizeError struct{ Limit int }

func (e SizeError) Error() string {
	return fmt.Sprintf("the regular expression has more than %d characters and operators, "+
		"with counted repetitions written out", e.Limit)
}

// inUse has a weak pointer to each Regexp, by its text. So the tasks of a workflow, the deploys of a job and the stages
// of a request share one, and it is freed with the last of them.
var inUse sync.Map

// Compile compiles an expression that a Budget has accepted before.
func Compile(text string, maxSize int) (*Regexp, error) {
	entry, _ := inUse.Load(text)
	pointer, _ := entry.(weak.Pointer[Regexp])
	if r := pointer.Value(); r != nil && r.Size <= maxSize {
		return r, nil
	}
	r, err := compile(text, maxSize)
	if err != nil {
		return nil, err
	}
	pointer = weak.Make(r)
	inUse.Store(text, pointer)
	runtime.AddCleanup(r, func(text string) { inUse.CompareAndDelete(text, pointer) }, text)
	return r, nil
}

func compile(text string, maxSize int) (*Regexp, error) {
	tree, err := syntax.Parse(text, syntax.Perl)
	if e, ok := errors.AsType[*syntax.Error](err); ok && e.Code == syntax.ErrInvalidRepeatSize {
		return nil, fmt.Errorf("%w: the lower count comes first, and the limit is 1000, with nested counts multiplied", err)
	}
	if err != nil {
		return nil, err
	}
	r := &Regexp{Size: sizeOf(tree)}
	if r.Size > maxSize {
		return nil, SizeError{maxSize}
	}
	r.branches = branchesOf(tree)
	if r.branches >= slowBranches {
		r.results = &resultCache{matches: map[string]bool{}}
	}
	// Not tree.String(), which takes milliseconds for each class such as \S. The empty group keeps package regexp from
	// building a one-pass matcher, which copies a class for each repetition: megabytes for \pL{900}.
	r.anchored, err = regexp.Compile(`()^(?:` + text + `)$`)
	if err != nil { // an open \Q has quoted the end
		r.anchored, err = regexp.Compile(`()^(?:` + text + `\E)$`)
	}
	return r, err
}

func sizeOf(tree *syntax.Regexp) int {
	size := 1
	switch tree.Op {
	case syntax.OpLiteral:
		return len(tree.Rune)
	case syntax.OpRepeat:
		size = 0
	}
	for _, sub := range tree.Sub {
		size += sizeOf(sub)
	}
	return size * max(1, tree.Min, tree.Max)
}
