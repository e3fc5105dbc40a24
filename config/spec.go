package config

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

// SpecOf reads the spec of a known job from YAML, in which `job` may be left out. It reads values as job files do, but
// no other file, and fills in no variables. Its errors are of type *Error.
func SpecOf(job, text string) (*api.Spec, error) {
	f := newFile("the spec", []byte(text))
	tree, err := f.parseOne()
	if err != nil {
		return nil, err
	}
	switch named := tree.Field("job"); {
	case named == nil && tree.Kind == strict.Map:
		tree = tree.With("job", &strict.Node{Kind: strict.String, Text: job})
	case named != nil && named.Text != job:
		message := fmt.Sprintf("must stay %s: a job cannot be renamed", job)
		return nil, &Error{[]Problem{f.problem(strict.Problem{Path: "job", Message: message, At: named.At})}}
	}
	spec, problems := api.SpecFromTree(tree)
	if len(problems) == 0 {
		return spec, nil
	}
	invalid := new(Error)
	for _, p := range problems {
		invalid.Problems = append(invalid.Problems, f.problem(p))
	}
	return nil, invalid
}

// parseOne returns the tree of a file that must have one document.
func (f file) parseOne() (*strict.Node, error) {
	trees, err := f.parse()
	switch {
	case err != nil:
		return nil, err
	case len(trees) == 0:
		return nil, f.fail(strict.Position{}, "is empty")
	case len(trees) > 1:
		return nil, f.fail(trees[1].At, "a second document: a spec is one")
	}
	return trees[0], nil
}
