package compose

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

// compose-go decodes an unquoted 1.10 as a number, and then formats that as 1.1. This file quotes such values first.

// textFields are the paths of a service's fields that hold text. A * stands for each key or item.
var textFields = strings.Fields("environment.* labels.* deploy.labels.* command command.* entrypoint entrypoint.* " +
	"healthcheck.test healthcheck.test.* image user hostname container_name working_dir")

// unquoted is a value of a text field that YAML does not read as a string.
type unquoted struct {
	*yaml.Node
	service, at string
	decoded     string // as Compose formats it
}

// walk calls visit with each node at a path below n. It follows aliases and merge keys.
func walk(n *yaml.Node, path, at []string, visit func(at []string, n *yaml.Node)) {
	n = cmp.Or(n.Alias, n)
	var fields map[string]yaml.Node
	switch {
	case len(path) == 0:
		visit(at, n)
	case n.Kind == yaml.SequenceNode && path[0] == "*":
		for _, item := range n.Content {
			walk(item, path[1:], at, visit)
		}
	case n.Kind == yaml.MappingNode && n.Decode(&fields) == nil: // the loader reports errors
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			if path[0] == "*" || path[0] == name {
				walk(new(fields[name]), path[1:], append(slices.Clip(at), name), visit)
			}
		}
	}
}

// scan returns the unquoted values of a Compose file, and the files that it includes or extends. It also records which
// service each one extends.
func (p *project) scan(content []byte) (values []unquoted, refs references) {
	for decoder := yaml.NewDecoder(bytes.NewReader(content)); ; {
		var document yaml.Node
		if decoder.Decode(&document) != nil || len(document.Content) == 0 { // the loader reports errors
			return values, refs
		}
		root := document.Content[0]
		for _, section := range []string{"services.*.", "jobs.*."} {
			for _, field := range textFields {
				walk(root, strings.Split(section+field, "."), nil, func(at []string, n *yaml.Node) {
					var value any
					isPlain := n.Kind == yaml.ScalarNode && n.Style == 0 && len(at) > 2
					if isPlain && n.ShortTag() != "!!str" && n.Decode(&value) == nil && value != nil {
						values = append(values, unquoted{n, at[1], strings.Join(at[2:], "."), fmt.Sprint(value)})
					}
				})
			}
		}
		for _, path := range []string{"*.*.extends", "*.*.extends.service"} {
			walk(root, strings.Split(path, "."), nil, func(at []string, n *yaml.Node) {
				if n.Kind == yaml.ScalarNode && len(at) > 2 {
					migrate.Put(&p.bases, at[1], n.Value)
				}
			})
		}
		refs.add(root)
	}
}

var anchor = lazyregexp.New(`^&\S+\s+`)

// quote quotes a value in the lines of its file, and reports whether it has found it. Encoding the file again would
// change the line numbers in errors.
func (u unquoted) quote(lines []string) bool {
	if u.Line > len(lines) || u.Column > len([]rune(lines[u.Line-1])) {
		return false
	}
	line := lines[u.Line-1]
	rest := anchor().ReplaceAllString(string([]rune(line)[u.Column-1:]), "")
	if after, ok := strings.CutPrefix(rest, u.Value); ok {
		lines[u.Line-1] = line[:len(line)-len(rest)] + `"` + u.Value + `"` + after
		return true
	}
	return strings.HasPrefix(rest, `"`+u.Value+`"`) // several fields have an alias of it
}

// keepText returns a Compose file in which the values of all text fields are strings, and its references.
func (p *project) keepText(name string, content []byte) ([]byte, references) {
	values, refs := p.scan(content)
	slices.SortStableFunc(values, func(a, b unquoted) int { return b.Column - a.Column }) // quotes shift later ones
	lines := strings.Split(string(content), "\n")
	for _, u := range values {
		if !u.quote(lines) {
			p.reportConverted(name, u)
		} else if u.decoded != u.Value {
			migrate.Put(&p.quoted, u.service, append(p.quoted[u.service], u))
		}
	}
	return []byte(strings.Join(lines, "\n")), refs
}

func (p *project) reportConverted(file string, u unquoted) {
	if u.decoded != u.Value {
		p.shared.AddNote(migrate.Decide, u.at, "is not quoted in %s:%d, so it becomes %s, as in Docker Compose: "+
			"quote it to keep its text", filepath.Base(file), u.Line, u.describe(u.decoded))
	}
}

// describe returns a form of the value for the report, which pipelines log.
func (u unquoted) describe(value string) string {
	if migrate.LooksSecret(u.at[strings.LastIndex(u.at, ".")+1:], u.Value) {
		return "another value"
	}
	return "`" + value + "`"
}

// reportQuoted adds a note for each value that the program did not get as it is written.
func (s *service) reportQuoted() {
	for name, seen := s.From, map[string]bool{}; name != "" && !seen[name]; name = s.project.bases[name] {
		seen[name] = true
		for _, u := range s.project.quoted[name] {
			s.AddNote(migrate.Changed, u.at, "stays as it is written in line %d, but Docker Compose reads it as "+
				"%s, because it is not quoted", u.Line, u.describe(u.decoded))
		}
	}
}
