package marathon

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// maxDocument is the maximum size of a file or a response, in bytes.
const maxDocument = 64 << 20

const splitAdvice = "import one group at a time, such as https://marathon.example.com/v2/groups/shop"

// Document is a file or an API response with definitions of apps or jobs.
type Document struct {
	name string
	root *strict.Node

	isLive bool // it is from a running scheduler
}

// ReadFile reads a JSON file, or one named .yaml or .yml, in UTF-8 or UTF-16. Errors begin with the file, and
// the line if there is one.
func ReadFile(path string) (Document, error) {
	f, err := os.Open(path)
	if err != nil {
		return Document{}, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxDocument+1))
	if err != nil {
		return Document{}, fmt.Errorf("%w: name JSON files, such as apps/*.json", err)
	}
	return parse(path, data)
}

func parse(name string, data []byte) (Document, error) {
	if len(data) > maxDocument {
		return Document{}, fmt.Errorf("%s: is larger than %d MiB: %s", name, maxDocument>>20, splitAdvice)
	}
	doc := Document{name: name}
	text, err := strict.ToUTF8(data)
	if extension := strings.ToLower(filepath.Ext(name)); err == nil && (extension == ".yaml" || extension == ".yml") {
		doc.root, err = parseYAML(name, text)
		return doc, err
	}
	if err == nil {
		text = toStrictJSON(text)
		doc.root, err = strict.ParseJSON(text)
	}
	if syntax, ok := errors.AsType[*strict.SyntaxError](err); ok {
		err = fmt.Errorf("%s: %s%s", location(name, syntax.At), syntax.Message, syntaxAdvice(syntax, text))
	}
	return doc, err
}

// parseYAML reads a definition as chronos-sync keeps it. Messages about its values have no line numbers, since those
// would be of the JSON.
func parseYAML(name string, text []byte) (*strict.Node, error) {
	converted, err := config.JSON(name, string(text))
	if err != nil {
		return nil, err
	}
	root, err := strict.ParseJSON(converted)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	clearPositions(root)
	return root, nil
}

func clearPositions(n *strict.Node) {
	n.At = strict.Position{}
	for _, item := range n.Items {
		clearPositions(item)
	}
	for i := range n.Fields {
		n.Fields[i].At = strict.Position{}
		clearPositions(n.Fields[i].Value)
	}
}

func location(name string, at strict.Position) string {
	if at.Line == 0 {
		return name
	}
	return fmt.Sprintf("%s:%d:%d", name, at.Line, at.Column)
}

// toStrictJSON replaces comments and trailing commas with spaces, so that the rest keeps its position.
func toStrictJSON(text []byte) []byte {
	out := make([]byte, 0, len(text))
	comma := -1 // in out, if only space has followed it
	for len(text) > 0 {
		token := text[:tokenLength(text)]
		text = text[len(token):]
		switch c := token[0]; {
		case c == '/' && len(token) > 1:
			token = bytes.Map(blank, token)
		case c == ',':
			comma = len(out)
		case (c == ']' || c == '}') && comma >= 0:
			out[comma], comma = ' ', -1
		case c > ' ':
			comma = -1
		}
		out = append(out, token...)
	}
	return out
}

// tokenLength returns the length of the string or comment that starts a text, and 1 for anything else.
func tokenLength(text []byte) int {
	switch {
	case text[0] == '"':
		for i := 1; i < len(text); i++ {
			if text[i] == '"' {
				return i + 1
			} else if text[i] == '\\' {
				i++
			}
		}
	case bytes.HasPrefix(text, []byte("//")):
		if end := bytes.IndexAny(text, "\r\n"); end >= 0 {
			return end
		}
	case bytes.HasPrefix(text, []byte("/*")):
		if end := bytes.Index(text[2:], []byte("*/")); end >= 0 {
			return end + len("/**/")
		}
	default:
		return 1
	}
	return len(text)
}

func blank(r rune) rune {
	if r == '\n' {
		return r
	}
	return ' '
}

// templateSyntax matches the placeholders that builds fill in before they send a file.
var templateSyntax = lazyregexp.New(`\$\{|\$[A-Z]|\{\{|\{%|<%`)

const templateAdvice = "if this is a template, import the file that your build makes from it"

func syntaxAdvice(err *strict.SyntaxError, text []byte) string {
	start := bytes.TrimSpace(text)
	switch {
	case text == nil: // errors of encodings have their own advice
		return ""
	case err.TooMany:
		return ": " + splitAdvice
	case len(start) == 0 || start[0] != '{' && start[0] != '[':
		return ": the file must have a JSON object or list, as the scheduler's API takes or returns it"
	case templateSyntax().Match(text):
		return ": check the commas, quotes and brackets before it; " + templateAdvice
	}
	return ": check the commas, quotes and brackets before it"
}
