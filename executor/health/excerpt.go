package health

import (
	"cmp"
	"html"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/perigee-sched/perigee/executor/process"
)

// maxErrorLen bounds the message of a failed check, and maxOutputLen the task's own output within it, in characters.
const (
	maxErrorLen  = 400
	maxOutputLen = 160
)

// excerpt returns the start of a text as a single line.
func excerpt(text string, limit int) string {
	text = process.StripEscapes(strings.ToValidUTF8(text, "?"))
	line := []rune(strings.Join(strings.FieldsFunc(text, func(r rune) bool {
		return unicode.IsSpace(r) || unicode.IsControl(r)
	}), " "))
	if len(line) > limit {
		return string(line[:limit]) + "…"
	}
	return string(line)
}

// formatOutput returns the start of a task's output in parentheses, since it often explains the failure.
func formatOutput(output string) string {
	text := excerpt(output, maxOutputLen)
	if text == "" {
		return ""
	}
	return " (" + text + ")"
}

// formatResponse is formatOutput for the body of a response, of which a part suffices.
func formatResponse(resp *http.Response) string {
	if !strings.Contains(strings.ToLower(resp.Header.Get("Content-Type")), "html") {
		body, _ := io.ReadAll(io.LimitReader(resp.Body, utf8.UTFMax*maxOutputLen))
		return formatOutput(string(body))
	}
	page, _ := io.ReadAll(resp.Body) // up to maxResponse, since styles may come before the text
	return formatOutput(pageText(string(page)))
}

// These patterns also match markup that is cut off. A real parser's tables would cost every executor memory.
var (
	titlePattern  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?is)<title\b.*?</title>`) })
	markupPattern = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(
			`(?is)<script\b.*?(</script>|$)|<style\b.*?(</style>|$)|<!--.*?(-->|$)|<[/!?]?[a-z][^<>]*(>|$)`)
	})
)

// pageText returns the visible text of an HTML page, or else its title, which usually repeats the heading.
func pageText(page string) string {
	stripTags := func(text string) string { return strings.TrimSpace(markupPattern().ReplaceAllString(text, " ")) }
	withoutTitle := titlePattern().ReplaceAllString(page, "")
	return html.UnescapeString(cmp.Or(stripTags(withoutTitle), stripTags(page)))
}
