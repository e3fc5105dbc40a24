package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/nearest"
	"github.com/perigee-sched/perigee/api/strict"
)

// source is a parsed job file.
type source struct {
	file
	path string // absolute, with symbolic links resolved
	docs []*strict.Node
	err  *Error
	cost int // bytes charged to the budget
}

// read returns the file at path, from memory if it was read before.
func (s *session) read(path string) (*source, *Error) {
	abs, allowed := s.resolve(path)
	if !allowed {
		return nil, &Error{[]Problem{{Where: path, File: path, Message: msgOutsideRoot}}}
	}
	if src := s.sources[abs]; src != nil {
		return src, nil
	}
	if len(s.sources) >= maxFiles {
		return nil, &Error{
			[]Problem{
				{
					Where:   path,
					File:    path,
					Message: fmt.Sprintf("is one file too many: at most %d can be read together", maxFiles),
				},
			},
		}
	}
	if s.bytes <= maxBytes {
		data, err := readFile(path)
		if err != nil {
			return nil, readError(path, err)
		}
		s.bytes += len(data)
		if s.bytes <= maxBytes {
			return s.addSource(abs, newFile(path, data)), nil
		}
	}
	return nil, &Error{
		[]Problem{
			{
				Where:   path,
				File:    path,
				Message: fmt.Sprintf("is too large: files that are read together may have %d bytes", maxBytes),
			},
		},
	}
}

// evict drops a file from the cache, and releases its share of the budget.
func (s *session) evict(src *source) {
	delete(s.sources, src.path)
	delete(s.files, src.name)
	s.budget.retained -= src.cost
	s.bytes -= len(src.data)
}

// parse parses a file within the budget. Once that is exceeded, the error is a placeholder that finish replaces.
func (s *session) parse(f file) ([]*strict.Node, error) {
	defer s.budget.scope()()
	s.setCurrentFile(f.name)
	if s.budget.retain(3*len(f.data)+lineCost*len(f.lines)) && s.budget.charge(parseCost(f.data)) {
		return f.parseWhile(func(values int) bool { return s.budget.retain(nodeCost * values) })
	}
	return nil, f.budgetError()
}

// setCurrentFile records which file to blame if the budget is exceeded next.
func (s *session) setCurrentFile(name string) {
	if !s.budget.exceeded {
		s.current = name
	}
}

// addSource parses and checks a file, and caches it.
func (s *session) addSource(abs string, f file) *source {
	src := &source{file: f, path: abs}
	s.sources[abs], s.files[f.name] = src, f
	before := s.budget.retained
	defer func() { src.cost = s.budget.retained - before }()
	trees, err := s.parse(f)
	if configErr, ok := errors.AsType[*Error](err); ok {
		src.err = configErr
		return src
	}
	c := &shapeChecker{file: f, patterns: &s.patterns}
	for _, tree := range trees {
		c.checkDocument(tree)
	}
	src.docs = trees
	if len(c.problems) > 0 {
		src.err = &Error{c.problems}
	}
	for _, p := range c.problems {
		s.budget.retain(problemCost(p))
	}
	return src
}

// canonicalPath returns the canonical path that identifies a file. Symbolic links that cannot be resolved
// stay.
func canonicalPath(path string) string {
	abs, err := filepath.Abs(path)
	if err != nil {
		return path
	}
	if real, err := filepath.EvalSymlinks(abs); err == nil {
		return real
	}
	return abs
}

func readError(path string, err error) *Error {
	return &Error{[]Problem{{Where: path, File: path, Message: "cannot be read: " + fileErrorText(err), err: err}}}
}

// fileErrorText returns the message of a file error without the path.
func fileErrorText(err error) string {
	if inner, ok := errors.AsType[*fs.PathError](err); ok {
		err = inner.Err
	}
	return err.Error()
}

// link records how a file was referenced.
type link struct {
	verb string // extended or included
	at   strict.Position
}

func (l link) String() string {
	return fmt.Sprintf("%s by %s:%d", l.verb, l.at.File, l.at.Line)
}

// trail has the link to each referenced file, by file name. Files named on the command line have none.
type trail map[string]link

// chain returns the chain of references that led to a file, closest first.
func (t trail) chain(name string) []string {
	var lines []string
	for range maxNested {
		l, ok := t[name]
		if !ok {
			break
		}
		lines = append(lines, l.String())
		name = l.at.File
	}
	return lines
}

// openReference opens the file that n, a string in src, names. field is extends or include, and stack lists the files
// that led here. If there is a problem, openReference reports it and returns nil.
func (s *session) openReference(src *source, n *strict.Node, field string, stack []*source, t trail) *source {
	fail := func(format string, args ...any) *source {
		p := s.problem(strict.Problem{Path: field, Message: fmt.Sprintf(format, args...), At: n.At})
		p.Context = append(p.Context, t.chain(src.name)...)
		s.add(p)
		return nil
	}
	s.visits += fileCost
	if s.limitReached(n.At) {
		return nil
	}
	path := filepath.FromSlash(n.Text)
	if !filepath.IsAbs(path) {
		path = filepath.Join(filepath.Dir(src.name), path)
	}
	abs, allowed := s.resolve(path)
	if !allowed {
		return fail("%s %s", path, msgOutsideRoot)
	}
	if i := slices.IndexFunc(stack, func(o *source) bool { return o.path == abs }); i >= 0 {
		cycle := ""
		for _, o := range stack[i:] {
			cycle += o.name + " → "
		}
		return fail("refers to itself: %s%s", cycle, path)
	}
	if len(stack) >= maxNested {
		return fail("is nested too deeply: at most %d files may extend or include one another", maxNested)
	}
	if err := checkRegular(path); err != nil {
		return fail("%s cannot be read: %s%s", path, fileErrorText(err), s.suggestPath(path, src.name))
	}
	next, err := s.read(path)
	if err != nil {
		for _, p := range err.Problems {
			p.Context = append(p.Context, fmt.Sprintf("%s by %s:%d", pastTense[field], src.name, n.At.Line))
			s.add(p)
		}
		return nil
	}
	if _, ok := t[next.name]; !ok && next.name != stack[0].name {
		t[next.name] = link{pastTense[field], n.At}
	}
	if next.err != nil {
		for _, p := range next.err.Problems {
			p.Context = append(slices.Clone(p.Context), t.chain(next.name)...)
			s.add(p)
		}
		return nil
	}
	return next
}

// suggestPath returns the end of an error message: a file with a similar name, or the directory that paths
// are relative to.
func (s *session) suggestPath(path, from string) string {
	var entries []os.DirEntry
	if dir, allowed := s.resolve(filepath.Dir(path)); allowed && len(s.problems) < strict.MaxProblems {
		entries, _ = os.ReadDir(dir) // without them, there is no suggestion
	}
	if len(entries) > 10_000 {
		return "; the path is relative to the directory of " + from
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	stem := func(name string) string { return strings.TrimSuffix(name, filepath.Ext(name)) }
	near := nearest.Name(filepath.Base(path), names)
	if near != "" && near != filepath.Base(path) &&
		nearest.Name(stem(filepath.Base(path)), []string{stem(near)}) != "" {
		return fmt.Sprintf("; did you mean %s?", filepath.Join(filepath.Dir(path), near))
	}
	return "; the path is relative to the directory of " + from
}

var pastTense = map[string]string{"extends": "extended", "include": "included"}
