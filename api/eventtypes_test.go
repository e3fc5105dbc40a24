package api_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/eventtest"
	"github.com/perigee-sched/perigee/internal/testsupport/generated"
)

var _ = flag.Bool("update", false, "rewrite the catalogue in docs/reference/events.md")

func TestEventTypes_ExamplesConform(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	name := regexp.MustCompile(`^[a-z_]+\.[a-z_]+$`)
	for _, kind := range api.EventKinds() {
		require.NotEmpty(t, kind.About)
		for _, et := range kind.Types {
			require.Regexp(t, name, et.Type)
			require.True(t, strings.HasPrefix(et.Type, kind.Name+"."), et.Type)
			require.False(t, seen[et.Type], "%s is there twice", et.Type)
			seen[et.Type] = true
			require.True(t, strings.HasSuffix(et.Means, "."), "%s: a sentence, as any", et.Type)
			b, err := json.Marshal(et.Example)
			require.NoError(t, err)
			require.NoError(t, eventtest.Check(b))
			require.NotEmpty(t, et.Example.Subject, "%s is about something", et.Type)
		}
	}
	require.Len(t, api.EventTypes(), len(seen))
}

func TestEventTest_FindsViolations(t *testing.T) {
	t.Parallel()
	b, err := json.Marshal(api.EventTypes()["agent.joined"].Example)
	require.NoError(t, err)
	for _, c := range []struct{ old, new, want string }{
		{`"id":"yqly-1041-3"`, `"id":""`, "attribute id is missing"},
		{`"source":"/perigee/main",`, ``, "attribute source is missing"},
		{`"/perigee/main"`, `"::"`, "not a URI reference"},
		{`2026-11-21T`, `21.11.2026 `, "RFC 3339"},
		{`"specversion":"1.0"`, `"specversion":"0.3"`, "specversion"},
		{`"subject":"`, `"Sub_ject":"`, "lower-case"},
		{`agent.joined"`, `agent.vanished"`, "not in the catalogue"},
		{`"host":`, `"hostname":`, "must always have host"},
		{`"host":`, `"task":"x","host":`, "does not list"},
	} {
		require.Contains(t, string(b), c.old)
		require.ErrorContains(t, eventtest.Check([]byte(strings.Replace(string(b), c.old, c.new, 1))), c.want)
	}
}

// TestDocs_HaveEveryEventType checks that the documentation has the same catalogue as the code.
func TestDocs_HaveEveryEventType(t *testing.T) {
	t.Parallel()
	generated.Block(t, "../docs/reference/events.md", "event types", catalogue())
}

// exampleTypes lists the types whose events the page shows, one of each kind.
var exampleTypes = []string{"task.failed", "run.started", "deploy.rolled_back", "deploy_group.started",
	"job.paused", "agent.joined",
	"scheduler.elected", "webhook.disabled", "audit.write"}

func catalogue() string {
	var out strings.Builder
	for _, kind := range api.EventKinds() {
		all := requiredFields(kind)
		fields := quoteFields(all) + "; sometimes " + quoteFields(optionalFields(kind, all))
		fmt.Fprintf(&out, "\n### %s\n\n%s\n\n%s\n", kind.Name, wrapText(kind.About),
			wrapText("Fields: "+strings.TrimPrefix(strings.TrimSuffix(fields, "; sometimes "), "; ")+"."))
		fmt.Fprint(&out, "\n| Type | Published when | Always has |\n| --- | --- | --- |\n")
		for _, et := range kind.Types {
			fmt.Fprintf(&out, "| `%s` | %s | %s |\n", et.Type, et.Means, quoteFields(without(et.Always, all)))
		}
		for _, et := range kind.Types {
			if slices.Contains(exampleTypes, et.Type) {
				fmt.Fprintf(&out, "\n```json\n%s\n```\n", formatEvent(et.Example))
			}
		}
	}
	return out.String()
}

// optionalFields returns the fields that only some events of a kind have. Fields that events of any kind may
// have are explained once for all.
func optionalFields(kind api.EventKind, always []string) []string {
	var some []string
	for _, et := range kind.Types {
		for _, field := range without(append(slices.Clone(et.Always), et.Sometimes...),
			append([]string{"actor", "audit"}, always...)) {
			if !slices.Contains(some, field) {
				some = append(some, field)
			}
		}
	}
	return some
}

// requiredFields returns the fields that all types of a kind have.
func requiredFields(kind api.EventKind) []string {
	all := slices.Clone(kind.Types[0].Always)
	for _, et := range kind.Types[1:] {
		all = slices.DeleteFunc(all, func(field string) bool { return !slices.Contains(et.Always, field) })
	}
	return all
}

func without(fields, others []string) []string {
	return slices.DeleteFunc(slices.Clone(fields), func(field string) bool { return slices.Contains(others, field) })
}

func quoteFields(fields []string) string {
	if len(fields) == 0 {
		return ""
	}
	return "`" + strings.Join(fields, "`, `") + "`"
}

const pageWidth = 110

// wrapText breaks a paragraph into lines.
func wrapText(text string) string {
	var lines []string
	line := ""
	for _, word := range strings.Fields(text) {
		if line != "" && utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) > pageWidth {
			lines, line = append(lines, line), ""
		}
		line = strings.TrimPrefix(line+" "+word, " ")
	}
	return strings.Join(append(lines, line), "\n")
}

// formatEvent formats an event as JSON, with its data on separate lines of limited length.
func formatEvent(e api.Event) string {
	b, err := json.Marshal(e)
	if err != nil {
		panic(err)
	}
	var lines []string
	line, text := "", false
	for i, c := range b {
		line += string(rune(c))
		switch {
		case c == '"' && b[i-1] != '\\':
			text = !text
		case text:
		case c == ',' || c == ':':
			line += " "
			if c == ',' && (bytes.HasPrefix(b[i+1:], []byte(`"data"`)) || len(line)+nextFieldLen(b[i+1:]) > pageWidth) {
				lines = append(lines, strings.TrimSuffix(line, " "))
				line = " "
				if bytes.Contains(b[:i], []byte(`"data"`)) {
					line = "          "
				}
			}
		}
	}
	return strings.Join(append(lines, line), "\n")
}

// nextFieldLen returns the length of the next field.
func nextFieldLen(b []byte) int {
	text := false
	for i, c := range b {
		switch {
		case c == '"' && (i == 0 || b[i-1] != '\\'):
			text = !text
		case !text && (c == ',' || c == '}'):
			return i + 2
		}
	}
	return len(b)
}
