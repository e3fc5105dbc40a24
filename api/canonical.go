package api

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/api/strict"
)

// Canonical returns the canonical JSON encoding of s: the user's values without defaults, in the order of Spec's
// fields, with map keys sorted. Two specs are equal if their canonical forms are. Canonical fails for numbers that JSON
// cannot represent; Validate rejects them.
func (s Spec) Canonical() ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false) // commands often contain <, > and &
	if err := e.Encode(s); err != nil {
		return nil, fmt.Errorf("encode spec: %w", err)
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), nil
}

// ParseSpec parses the output of Canonical. It ignores unknown fields, since a newer version may have
// written it.
func ParseSpec(canonical []byte) (*Spec, error) {
	s := new(Spec)
	if err := json.Unmarshal(canonical, s); err != nil {
		return nil, fmt.Errorf("parse spec: %w", err)
	}
	return s, nil
}

// Digest returns the hexadecimal SHA-256 of a canonical form.
func Digest(canonical []byte) string {
	sum := sha256.Sum256(canonical)
	return hex.EncodeToString(sum[:])
}

// DecodeSpec parses and checks a request body. The caller must limit its size. The error is an Invalid
// that lists all problems: invalid JSON, unknown and repeated fields, wrong types, and everything that
// Validate reports.
func DecodeSpec(body []byte) (*Spec, error) {
	tree, err := strict.ParseJSON(body)
	if err != nil {
		return nil, Invalid{{Message: syntaxMessage(err)}}
	}
	s, found := SpecFromTree(tree)
	if len(found) == 0 {
		return s, nil
	}
	invalid := make(Invalid, len(found))
	for i, f := range found {
		invalid[i] = ProblemField{Location: f.Path, Message: f.Message, Value: f.Value, Unknown: f.Unknown}
	}
	return nil, invalid
}

func syntaxMessage(err error) string {
	var syntaxErr *strict.SyntaxError
	if errors.As(err, &syntaxErr) && syntaxErr.At.Line == 0 {
		return "the body " + syntaxErr.Message
	}
	return "the body at " + err.Error()
}

// SpecFromTree decodes and checks the spec in a tree. It returns either the spec or all problems, in source order,
// truncated by strict.Limit.
func SpecFromTree(tree *strict.Node) (*Spec, []strict.Problem) { return new(SpecDecoder).Decode(tree) }

// SpecDecoder decodes the specs of one request, which share the limit on regular expressions. The zero value is ready
// to use.
type SpecDecoder struct{ constraints constraint.Parser }

// Decode is like SpecFromTree.
func (d *SpecDecoder) Decode(tree *strict.Node) (*Spec, []strict.Problem) {
	if excess := checkTreeSize(tree); excess != "" {
		return nil, []strict.Problem{{Message: excess, At: tree.At}}
	}
	s := new(Spec)
	places, found := strict.Decode(expandShorthands(tree), s, "json")
	decodeErrs := found[:len(found):len(found)]
	if tree.Kind != strict.Map {
		return nil, strict.Limit(found)
	}
	for path, defaultValue := range s.nonZeroFields() {
		if place, given := places[path]; given && place.Zero && !isFollowOn(path, decodeErrs) {
			found = append(found, strict.Problem{Path: path, At: place.Value,
				Message: fmt.Sprintf("must be more than 0; leave it out for the default (%v)", defaultValue)})
		}
	}
	for _, f := range s.validate(&d.constraints) {
		followOn := isFollowOn(f.Location, decodeErrs) ||
			strings.HasSuffix(f.Location, ".port") && isFollowOn("ports", decodeErrs)
		if !followOn {
			found = append(found, strict.Problem{
				Path: f.Location, Message: f.Message, Value: f.Value, At: places.Lookup(f.Location),
			})
		}
	}
	if len(found) == 0 {
		return s, nil
	}
	for i := range found {
		found[i].Path = unexpandPortPath(found[i].Path, places)
	}
	slices.SortStableFunc(found, func(a, b strict.Problem) int {
		return cmp.Or(cmp.Compare(a.At.Line, b.At.Line), cmp.Compare(a.At.Column, b.At.Column))
	})
	return nil, strict.Limit(found)
}

// expandShorthands expands the shorthands that stand for several fields, in a spec and in its workflow tasks.
func expandShorthands(tree *strict.Node) *strict.Node {
	if tasks := tree.Field("tasks"); tasks != nil && tasks.Kind == strict.Map {
		expanded := *tasks
		expanded.Fields = slices.Clone(tasks.Fields)
		for i, f := range expanded.Fields {
			expanded.Fields[i].Value = expandShorthands(f.Value)
		}
		tree = tree.With("tasks", &expanded)
	}
	return expandCommands(expandPorts(expandAutoMemory(expandBefore(tree))))
}

// isFollowOn reports whether a problem at path is only a consequence of one in decodeErrs, because the value at path
// could not be decoded or its field name was misspelled.
func isFollowOn(path string, decodeErrs []strict.Problem) bool {
	return slices.ContainsFunc(decodeErrs, func(t strict.Problem) bool {
		return t.More == 0 && strict.Within(path, t.Path) ||
			strict.Within(t.Path, path) && t.Path != "" && path != "" ||
			t.Meant != "" && strict.Within(path, t.Meant)
	})
}

// Limits for the tree of a spec, far above what fits in MaxSpec. They bound the cost of finding out that it does not
// fit.
const (
	maxTreeValues = 100_000
	maxTreeText   = 4 << 20 // bytes of all names and scalars
	maxTreePaths  = 8 << 20 // bytes of the paths of all values, which decoding keeps
)

// checkTreeSize returns why a tree is too large to decode, or "". It stops at the first exceeded limit.
func checkTreeSize(tree *strict.Node) string {
	var values, text, paths int
	var fits func(n *strict.Node, path int) bool
	fits = func(n *strict.Node, path int) bool {
		values, text, paths = values+1, text+len(n.Text), paths+path
		if values > maxTreeValues || text > maxTreeText || paths > maxTreePaths {
			return false
		}
		for _, f := range n.Fields {
			if text += len(f.Name); !fits(f.Value, path+len(f.Name)+1) {
				return false
			}
		}
		return !slices.ContainsFunc(n.Items, func(item *strict.Node) bool { return !fits(item, path+len("[0]")) })
	}
	const advice = "the spec is too large: %s, and may have %d bytes as canonical JSON: " +
		"move large values into an artifact"
	switch {
	case fits(tree, 0):
		return ""
	case values > maxTreeValues:
		return fmt.Sprintf(advice, fmt.Sprintf("it has more than %d values", maxTreeValues), MaxSpec)
	case text > maxTreeText:
		return fmt.Sprintf(advice, fmt.Sprintf("it has more than %d MiB of text", maxTreeText>>20), MaxSpec)
	}
	return fmt.Sprintf(advice, "it has very many values below very long names", MaxSpec)
}
