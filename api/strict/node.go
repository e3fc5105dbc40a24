package strict

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/perigee-sched/perigee/internal/cut"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Kind is the kind of a node.
type Kind int

// The kinds of nodes.
const (
	Null Kind = iota
	Bool
	Number
	String
	List
	Map
)

// Position is a position in a source. Line and Column start at 1, and Column counts characters. The zero
// Position is unknown.
type Position struct {
	Line, Column int
	// File is the name of the source, for trees built from several.
	File string
}

// Node is a node of a tree. A tree may share nodes but has no cycles. Parsers limit its size, counting
// shared nodes once per use.
type Node struct {
	Kind Kind
	// Text of a scalar as written, without quotes and escapes.
	Text string
	// Plain is set for an unquoted scalar in a language where quotes are optional, so that a string may
	// look like a number.
	Plain  bool
	Items  []*Node // for a list
	Fields []Field // for a map, in the order of the source
	At     Position
}

// Field is one entry of a map.
type Field struct {
	Name  string
	At    Position
	Value *Node
	// Merged is set if the field came from a merge key. Fields that are given directly override it.
	Merged bool
	// Removed is set if a null removed the field. Decode checks its name but ignores the value.
	Removed bool
}

// Field returns the value of the last field called name, or nil.
func (n *Node) Field(name string) *Node {
	for i := len(n.Fields) - 1; i >= 0; i-- {
		if n.Fields[i].Name == name {
			return n.Fields[i].Value
		}
	}
	return nil
}

// With returns a copy of a map in which the field called name has another value.
func (n *Node) With(name string, value *Node) *Node {
	c := *n
	c.Fields = slices.Clone(n.Fields)
	for i := len(c.Fields) - 1; i >= 0; i-- {
		if c.Fields[i].Name == name {
			c.Fields[i].Value, c.Fields[i].Removed = value, false
			return &c
		}
	}
	c.Fields = append(c.Fields, Field{Name: name, At: value.At, Value: value})
	return &c
}

// joinItems returns a list of scalars as a single string, and any other node unchanged.
func (n *Node) joinItems(sep string) *Node {
	if n.Kind != List || len(n.Items) == 0 ||
		slices.ContainsFunc(n.Items, func(item *Node) bool { return !item.Scalar() }) {
		return n
	}
	texts := make([]string, len(n.Items))
	for i, item := range n.Items {
		texts[i] = item.Text
	}
	return &Node{Kind: String, Text: strings.Join(texts, sep), Plain: true, At: n.At}
}

// expandShorthand wraps a scalar or list in a map, as the value of the field tagged alone. It returns n if there is no
// such field.
func (n *Node) expandShorthand(fields map[string]structField) *Node {
	for name, k := range fields {
		if k.alone && k.list == (n.Kind == List) {
			return &Node{Kind: Map, At: n.At, Fields: []Field{{Name: name, At: n.At, Value: n}}}
		}
	}
	return n
}

// Scalar reports whether n is a boolean, number or string.
func (n *Node) Scalar() bool { return n.Kind == Bool || n.Kind == Number || n.Kind == String }

// Describe describes n in an error message.
func (n *Node) Describe() string {
	switch n.Kind {
	case Bool, Number:
		return n.Text
	case String:
		return fmt.Sprintf("the string %q", Shorten(n.Text))
	case List:
		return "a list"
	case Map:
		return "a map"
	case Null:
	}
	return "nothing"
}

// Shorten truncates s for use in a message.
func Shorten(s string) string {
	const limit = 80
	return cut.Ellipsis(s, limit)
}

// ShortenMessage shortens long words in a message, which are usually quoted from the input, and then truncates the
// middle of lines that are still long.
func ShortenMessage(message string) string {
	const longWord, longLine = 240, 2000 // characters
	message = wordPattern().ReplaceAllStringFunc(message, func(word string) string {
		if utf8.RuneCountInString(word) < longWord {
			return word
		}
		return elideMiddle(word, 80, 20)
	})
	lines := strings.Split(message, "\n")
	for i, line := range lines {
		if utf8.RuneCountInString(line) >= longLine {
			lines[i] = elideMiddle(line, 1500, 400)
		}
	}
	return strings.Join(lines, "\n")
}

// wordPattern has no counted repetition, which would multiply the cost of matching by the count.
var wordPattern = lazyregexp.New(`\S+`)

func elideMiddle(s string, begin, end int) string {
	return cut.Head(s, begin) + "…" + cut.Tail(s, end)
}

// isPlainName reports whether a name consists of letters, digits, _ and -.
func isPlainName(name string) bool {
	for _, c := range []byte(name) {
		if (c < '0' || c > '9') && (c|0x20 < 'a' || c|0x20 > 'z') && c != '_' && c != '-' {
			return false
		}
	}
	return name != ""
}

// Join returns the path of a field in the map at path, such as `health.http` or `labels["a.b"]`.
// It shortens names that are too long to be valid, since the path of each value below repeats them.
func Join(path, name string) string {
	const maxName = 1024
	if len(name) > maxName {
		name = elideMiddle(name, 60, 20)
	}
	switch {
	case !isPlainName(name):
		return path + "[" + strconv.Quote(name) + "]"
	case path == "":
		return name
	}
	return path + "." + name
}

// Index returns the path of item i in the list at path, such as `artifacts[0]`.
func Index(path string, i int) string { return path + "[" + strconv.Itoa(i) + "]" }

// Parent returns the path of the map or list that contains the value at path. "" is the root.
func Parent(path string) string {
	if strings.HasSuffix(path, `"]`) {
		return path[:max(0, strings.LastIndex(path, `["`))]
	}
	if strings.HasSuffix(path, "]") {
		return path[:max(0, strings.LastIndexByte(path, '['))]
	}
	return path[:max(0, strings.LastIndexByte(path, '.'))]
}

// Within reports whether path is outer or inside it.
func Within(path, outer string) bool {
	rest, ok := strings.CutPrefix(path, outer)
	return ok && (rest == "" || outer == "" || rest[0] == '.' || rest[0] == '[')
}
