package config

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Print writes s as YAML, with the origin of each value.
func (s Server) Print(w io.Writer, o Origins) error {
	type line struct{ text, origin string }
	var lines []line
	widest := 0
	var enclosing []string // enclosing sections, outermost first
	for _, setting := range settings {
		parts := strings.Split(setting.path, ".")
		sections, name := parts[:len(parts)-1], parts[len(parts)-1]
		for i, s := range sections {
			if i < len(enclosing) && enclosing[i] == s {
				continue
			}
			enclosing = nil // subsections of another section need their own headings
			lines = append(lines, line{text: strings.Repeat("  ", i) + s + ":"})
		}
		enclosing = sections
		indent := strings.Repeat("  ", len(sections))
		value, origin := setting.format(&s), o.Of[setting.path]
		if v, ok := setting.valueIn(&s).Interface().(Variables); ok {
			value = v.masked().String()
		} else {
			value = setting.mask(value)
		}
		if value == "" && origin == "default" {
			origin += ": " + setting.unset()
		}
		l := line{indent + name + ": " + formatYAML(setting, value), origin}
		widest = max(widest, utf8.RuneCountInString(l.text))
		lines = append(lines, l)
	}
	var b strings.Builder
	for _, l := range lines {
		b.WriteString(l.text)
		if l.origin != "" {
			b.WriteString(strings.Repeat(" ", widest-utf8.RuneCountInString(l.text)+2) + "# " + l.origin)
		}
		b.WriteByte('\n')
	}
	if _, err := io.WriteString(w, b.String()); err != nil {
		return fmt.Errorf("print the configuration: %w", err)
	}
	return nil
}

var plainScalar = lazyregexp.New(`^[A-Za-z0-9/][A-Za-z0-9_./:@,-]*$`)

// formatYAML formats a value as YAML.
func formatYAML(s setting, text string) string {
	if s.kind() == "map" && text == "" {
		return "{}"
	}
	if s.kind() != "string" ||
		plainScalar().MatchString(text) && !strings.HasSuffix(text, ":") && !strings.EqualFold(text, "null") {
		return text
	}
	return strconv.Quote(text)
}
