package config

import (
	"fmt"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// treeBuilder converts a YAML document to a tree. Aliases share the node that they refer to, but each use
// counts towards the size.
type treeBuilder struct {
	file    file
	anchors map[*yaml.Node]anchoredNode // nodes with an anchor
	merged  map[*strict.Node]bool       // maps with fields from merge keys
	problem string                      // the first problem
	at      strict.Position
}

type anchoredNode struct {
	node *strict.Node
	size int
}

func (b *treeBuilder) position(n *yaml.Node) strict.Position {
	return strict.Position{Line: n.Line, Column: n.Column, File: b.file.name}
}

func (b *treeBuilder) fail(n *yaml.Node, format string, args ...any) {
	if b.problem == "" {
		b.problem, b.at = fmt.Sprintf(format, args...), b.position(n)
	}
}

// convert converts n to a tree and returns its size in nodes.
func (b *treeBuilder) convert(n *yaml.Node, depth int) (*strict.Node, int) {
	out, size := &strict.Node{At: b.position(n)}, 1
	if depth > maxDepth {
		b.fail(n, "is nested more than %d levels deep", maxDepth)
	}
	if n.Tag == "!" || n.Style&yaml.TaggedStyle != 0 && n.Tag != "!!str" {
		b.fail(n, "the tag %s is not supported", strict.Shorten(unmask(n.Tag)))
	}
	if b.problem != "" {
		return out, size
	}
	switch n.Kind {
	case yaml.MappingNode:
		out.Kind = strict.Map
		for i := 0; i+1 < len(n.Content) && b.checkSize(n, size); i += 2 {
			size += b.addField(out, n.Content[i], n.Content[i+1], depth)
		}
	case yaml.SequenceNode:
		out.Kind = strict.List
		for _, item := range n.Content {
			if !b.checkSize(n, size) {
				break
			}
			child, s := b.convert(item, depth+1)
			out.Items, size = append(out.Items, child), size+s
		}
	case yaml.AliasNode:
		known, ok := b.anchors[n.Alias]
		if !ok { // the alias is inside the node that it refers to
			b.fail(n, "no anchor &%s before this alias", strict.Shorten(n.Value))
			break
		}
		out, size = known.node, known.size
	default:
		b.convertScalar(out, n)
	}
	b.checkSize(n, size)
	if n.Anchor != "" {
		b.anchors[n] = anchoredNode{out, size}
	}
	return out, size
}

// checkSize fails if n, which has size nodes so far, is too large. It reports whether to continue.
func (b *treeBuilder) checkSize(n *yaml.Node, size int) bool {
	if size > maxNodes {
		b.fail(n, "has more than %d values once aliases are expanded", maxNodes)
	}
	return b.problem == ""
}

// Types of unquoted scalars in YAML 1.2's core schema. In it, no, on, 1:30 and 2026-01-31 are strings.
var (
	nulls   = []string{"", "~", "null", "Null", "NULL"}
	bools   = []string{"true", "True", "TRUE", "false", "False", "FALSE"}
	numbers = lazyregexp.New(`^([-+]?(\.[0-9]+|[0-9][0-9_]*(\.[0-9]*)?)([eE][-+]?[0-9]+)?|0o[0-7]+|0x[0-9a-fA-F]+|[-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN))$`)
)

func (b *treeBuilder) convertScalar(out *strict.Node, n *yaml.Node) {
	const quoted = yaml.DoubleQuotedStyle | yaml.SingleQuotedStyle | yaml.LiteralStyle | yaml.FoldedStyle
	out.Kind, out.Text, out.Plain = strict.String, unmask(n.Value), n.Style&quoted == 0
	switch {
	case !out.Plain || n.Style&yaml.TaggedStyle != 0:
		return
	case slices.Contains(nulls, out.Text):
		out.Kind = strict.Null
	case slices.Contains(bools, out.Text):
		out.Kind = strict.Bool
	case numbers().MatchString(out.Text):
		out.Kind = strict.Number
	default:
		b.checkInvisible(n, out.Text)
	}
}

// checkInvisible rejects characters that look like a space but are not, where a real space would have ended the value.
func (b *treeBuilder) checkInvisible(n *yaml.Node, plain string) {
	for i, r := range plain {
		after := i + len(string(r))
		if r < 0x80 || strict.DescribeInvisible(r) == "" || i > 0 && after < len(plain) && plain[after] != '#' {
			continue
		}
		b.fail(n, "has %s, which is part of the value in YAML: write a space, or put the value in quotes",
			strict.DescribeInvisible(r))
		b.at = b.file.locate(b.at, string(r), 0)
		return
	}
}

// addField adds one entry of a YAML map to out, and returns its size in nodes.
func (b *treeBuilder) addField(out *strict.Node, key, from *yaml.Node, depth int) int {
	value, size := b.convert(from, depth+1)
	if b.problem != "" {
		return size
	}
	if key.Kind != yaml.ScalarNode || key.Style&yaml.TaggedStyle != 0 {
		b.fail(key, "a field's name must be a word")
		return size
	}
	name := unmask(key.Value)
	if key.Style == 0 && name == "<<" {
		b.merge(out, from, value)
		return size
	}
	switch {
	case key.Style == 0 && name == "":
		b.fail(key, "a field's name is missing before the colon")
	case key.Style == 0:
		b.checkInvisible(key, name)
	}
	// Explicit fields override merged ones.
	if b.merged[out] {
		out.Fields = slices.DeleteFunc(out.Fields, func(f strict.Field) bool { return f.Merged && f.Name == name })
	}
	out.Fields = append(out.Fields, strict.Field{Name: name, At: b.position(key), Value: value})
	return size
}

// merge adds the fields that out lacks from a map, or from each map in a list.
func (b *treeBuilder) merge(out *strict.Node, at *yaml.Node, from *strict.Node) {
	sources := []*strict.Node{from}
	if from.Kind == strict.List {
		sources = from.Items
	}
	b.merged[out] = true
	for _, source := range sources {
		if source.Kind != strict.Map {
			b.fail(at, "only a map can be merged with <<")
			return
		}
		for _, f := range source.Fields {
			if out.Field(f.Name) == nil {
				f.Merged = true
				out.Fields = append(out.Fields, f)
			}
		}
	}
}
