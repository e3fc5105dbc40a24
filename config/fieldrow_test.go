package config

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A field's comment is the only source of its description, so that the Go documentation, the JSON Schema and the
// reference agree. The reference has a column for defaults, which it takes out of the comments.

// statedDefault matches a default that is the same for all jobs, in the comment on a field.
var statedDefault = regexp.MustCompile(`; (\S+) by default`)

// defaultMarker ends the comment on the constant that is a field's default.
const defaultMarker = " (the default)"

var codeOrMarkup = regexp.MustCompile("`[^`]*`|[<*]")

// row returns a field's row of the reference. It fails if the field has no description.
func (w *schemaWriter) row(t *testing.T, f documentedField) []string {
	comment := w.words.Field(f.owner, f.Name)
	require.NotEmpty(t, comment, "%s needs a comment on %s.%s", f.path, f.owner.Name(), f.Name)
	meaning, defaultValue := w.splitDefault(t, f, comment)

	for _, v := range w.words.Values(f.Type) {
		text, isDefault := strings.CutSuffix(v.Meaning, defaultMarker)
		if isDefault {
			defaultValue = "`" + v.Text + "`"
		}
		if text != "" {
			meaning += fmt.Sprintf(" `%s`: %s.", v.Text, text)
		}
	}
	if f.Tag.Get("alone") != "" {
		meaning += " As a shorthand, write it in place of the map."
	}
	if f.inSpec {
		meaning += probeLimit(t, f) + probeKinds(f)
	}
	return []string{"`" + f.path + "`", f.typeName(), defaultValue, escapeMarkup(meaning)}
}

// splitDefault separates a field's default from its comment. It fails if the comment disagrees with WithDefaults.
func (w *schemaWriter) splitDefault(t *testing.T, f documentedField, comment string) (meaning, defaultValue string) {
	filled, isFilled := w.defaultOf(f.path)
	switch stated := statedDefault.FindStringSubmatch(comment); {
	case stated != nil:
		if isFilled {
			require.Equal(t, fmt.Sprint(filled), stated[1], "the default of %s", f.path)
		}
		return strings.Replace(comment, stated[0], "", 1), "`" + stated[1] + "`"
	case isFilled:
		require.Contains(t, comment, "default", "%s has the default %v", f.path, filled)
	case f.required:
		return comment, "required"
	case f.Type.Kind() == reflect.Bool && !strings.Contains(comment, "By default"):
		return comment, "`false`"
	}
	return comment, ""
}

// escapeMarkup escapes the characters outside code that Markdown would interpret.
func escapeMarkup(text string) string {
	return codeOrMarkup.ReplaceAllStringFunc(text, func(match string) string {
		if isCode := len(match) > 1; isCode {
			return match
		}
		return `\` + match
	})
}
